package dev.cairn.maintenance.scrub;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.FencedException;
import dev.cairn.block.IoPriority;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.client.WriteCaller;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.Damage;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.io.Route;
import dev.cairn.replication.io.Waiting;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import dev.cairn.replication.planner.Spread;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.MountStatus;
import dev.cairn.transaction.mount.Operation;
import dev.cairn.transaction.mount.Operation.Hold;
import dev.cairn.transaction.mount.Submitter;
import dev.cairn.transaction.run.KeySearch;
import dev.cairn.util.Threads;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What the scrub and compaction look at: the live volume, or one snapshot ([#inOrNull]). `cairn status` names its waits "scrub".
public final class ScrubView {
    private static final Logger LOG = LoggerFactory.getLogger(ScrubView.class);
    private static final String NAME = "scrub";
    private static final Duration LOOK_AGAIN = Duration.ofMillis(10);

    private record ReaderKey(int device, IoPriority priority) {}

    public final BooleanSupplier readOnly;
    /// 0: the live volume.
    final int snapshotNr;
    /// Common to all views of a mount.
    public final KeySearch files;
    private final VolumeClient client;
    private final Submitter mount;
    private final Supplier<MountStatus> status;
    private final ChunkIo reading;
    private final Waiting time;
    private final Function<ReaderKey, DiskReader> readers;
    private final AtomicBoolean closed;
    private final ReadTx snapshot;
    private final long openedByRid;

    public ScrubView(MountClient mount, BooleanSupplier readOnly) {
        this(mount, mount::status, mount.reading(), Waiting.SYSTEM, readOnly, threadForEachDevice());
    }

    /// A view that reads on its caller's thread.
    ///
    /// @param reading see [MountClient#reading]
    public ScrubView(Submitter mount, Supplier<MountStatus> status, ChunkIo reading, Waiting time, BooleanSupplier readOnly) {
        this(mount, status, reading, time, readOnly, _ -> new DiskReader(Runnable::run));
    }

    private ScrubView(Submitter mount, Supplier<MountStatus> status, ChunkIo reading, Waiting time, BooleanSupplier readOnly,
            Function<ReaderKey, DiskReader> readers) {
        this.readers = readers;
        this.mount = mount;
        this.status = status;
        this.reading = reading;
        this.time = time;
        this.readOnly = readOnly;
        closed = new AtomicBoolean();
        client = new VolumeClient(event -> {
            if (closed.get() && !(event instanceof Operation operation && operation.pin() != null)) {
                throw new CancellationException("the mount has ended");
            }
            mount.submit(event);
        });
        files = Scrubbing.filesWithBlocks();
        snapshotNr = 0;
        snapshot = null;
        openedByRid = 0;
    }

    private ScrubView(ScrubView live, int nr) {
        mount = live.mount;
        status = live.status;
        reading = live.reading;
        time = live.time;
        readers = live.readers;
        readOnly = () -> true;
        closed = live.closed;
        client = live.client;
        files = live.files;
        snapshotNr = nr;
        openedByRid = rid();
        snapshot = client.snapshots.open(nr);
    }

    /// The numbers of all snapshots, the oldest first.
    List<Integer> snapshotNrs() {
        return client.snapshots.all().stream().map(SnapshotInfo::getNr).toList();
    }

    /// The numbers of the snapshots that may have changes after this seq. A snapshot can have later changes than its own seq says.
    List<Integer> snapshotNrsAfter(long seq) {
        var all = client.snapshots.all();
        long older = all.stream().filter(snapshot -> snapshot.getSeq() < seq).count();
        return all.stream().skip(Math.max(0, older - 1)).map(SnapshotInfo::getNr).toList();
    }

    /// Those of the data blocks that only snapshots have. A server that cannot say grants no restores either.
    List<Extent> keptAmong(List<Extent> blocks) {
        return client.snapshots.describe(blocks).map(states -> Extent.of(states.getKeptList())).orElse(blocks);
    }

    /// It changes when the mount has been given up and has registered again. Reads that were planned before fail on sound blocks.
    long rid() {
        return status.get().rid();
    }

    /// Whether this snapshot has to be opened again, because its device belongs to a mount that was given up.
    boolean isOutdated() {
        return snapshotNr != 0 && openedByRid != rid();
    }

    /// A snapshot, or for 0 the live volume. Null when the snapshot has been deleted.
    ScrubView inOrNull(int nr) {
        try {
            return nr == 0 ? this : new ScrubView(this, nr);
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ESTALE) throw e;
            return null;
        }
    }

    /// Whether this is a snapshot that has been deleted. Its blocks are then not damaged, they are another file's.
    boolean isDeleted() {
        return snapshotNr != 0 && snapshotName().isEmpty();
    }

    private String snapshotName() {
        return snapshotNr == 0 ? "" : client.snapshots.list(GetSnapshots.newBuilder().setNr(snapshotNr)).getSnapshotsList()
                .stream().map(SnapshotInfo::getName).findFirst().orElse("");
    }

    /// From now on only a write that has begun may finish. Other operations throw [CancellationException].
    public void close() {
        closed.set(true);
    }

    /// Throws unless the mount works. Otherwise an error says nothing about the volume.
    void requireWorking() {
        var failure = status.get().failure();
        if (failure != null) throw new IllegalStateException(failure);
    }

    public <T> T get(Function<ReadTx, T> body) {
        try {
            return snapshot == null ? client.run(NAME, Hold.READ, null, body) : body.apply(snapshot);
        } catch (CommittedItems.Unreadable e) {
            // The block cache has logged which block it is.
            throw Errno.EIO.failure();
        }
    }

    /// What is committed, for a long look without locks.
    ///
    /// @param newest on all mounts; a block that cannot be read is damaged then, and not freed by a merge
    public ReadTx committed(boolean newest) {
        return snapshot != null ? snapshot : get(tx -> new SnapshotTx(newest ? tx.committed().salvaging() : tx.committed(),
                newest ? tx.horizon() : 0, null, tx.space(), 0, tx.format()));
    }

    long nowNanos() {
        return time.nowNanos();
    }

    void pause(Duration pause) {
        time.park(pause.toNanos());
    }

    public MountChunks chunks() {
        return mount.chunks();
    }

    /// Looks at the map. A mount that has just registered has none yet, so this may wait.
    <T> T map(Function<ChunkMap, T> question) {
        return await(chunks -> chunks.isBehind() ? null : chunks).look(question);
    }

    Route route(Role space, Extent blocks) {
        return await(chunks -> chunks.route(space, blocks));
    }

    private <T> T await(Function<MountChunks, T> answerOrNull) {
        while (!closed.get()) {
            var answer = answerOrNull.apply(chunks());
            if (answer != null) return answer;
            requireWorking();
            time.park(LOOK_AGAIN.toNanos());
        }
        throw new CancellationException("the mount has ended");
    }

    private static Function<ReaderKey, DiskReader> threadForEachDevice() {
        var threads = new ConcurrentHashMap<ReaderKey, DiskReader>();
        return key -> threads.computeIfAbsent(key, _ -> new DiskReader(Threads.pool("cairn-scrub-read-" + key.device, 1)));
    }

    /// Carries out the reads of all sweeps at a device one after the other, so that its head does not move back and forth among them.
    /// Each class has its own reader, or a verification would wait behind a scrub that the throttle holds.
    DiskReader readerOf(int device, IoPriority priority) {
        return readers.apply(new ReaderKey(device, priority));
    }

    /// False while the copy's device is out.
    boolean readCopy(Copy copy, long firstBlock, MemorySegment into, IoPriority priority) throws DeviceException {
        return reading.device(copy.space()).readCopy(copy, firstBlock, into, priority);
    }

    /// Runs an operation on the live volume. False when the file has changed, or the volume is full or read-only.
    boolean tryChange(Consumer<Tx> body) {
        return tryChange(Hold.ALLOCATE, body);
    }

    /// As [#tryChange], for what takes no room or a bounded amount, and has to work on a full volume too.
    boolean tryTidy(Consumer<Tx> body) {
        return tryChange(Hold.MODIFY, body);
    }

    private boolean tryChange(Hold hold, Consumer<Tx> body) {
        if (readOnly.getAsBoolean()) return false;
        try {
            return client.run(NAME, hold, null, tx -> {
                body.accept(tx);
                return true;
            });
        } catch (Errno.Failure e) {
            return declined(e);
        }
    }

    private static boolean declined(Errno.Failure failure) {
        if (failure.errno() != Errno.ESTALE && failure.errno() != Errno.ENOSPC) throw failure;
        return false;
    }

    /// Carries out and releases a plan of [Scrubbing#planRead] in a class of background work. Each commit waits for a plan's pin, so
    /// the read waits for the throttle without it. Only bytes that their checksums do not prove are read again in the usual way.
    public String read(DataPlan plan, MemorySegment into, IoPriority priority) {
        var part = Scrubbing.part(plan).orElse(null);
        if (part == null) return read(plan, into);
        plan.release();
        try {
            var blocks = into.asSlice(0, part.count() * Sizes.BLOCK_BYTES);
            reading.device(Role.DATA).readUncached(part.place() * Sizes.BLOCK_BYTES, blocks, priority);
            if (Scrubbing.areContents(plan, blocks)) return null;
        } catch (DeviceException e) {
            LOG.debug("a read without a pin has failed, and is repeated with one", e);
        }
        return read(get(tx -> {
            Scrubbing.planRead(tx, plan.ino(), part, plan);
            return plan;
        }), into);
    }

    /// Carries out and releases a read. Returns what is wrong with the blocks, or null.
    String read(DataPlan plan, MemorySegment into) {
        try {
            client.read(plan, into);
            return null;
        } catch (FencedException e) {
            throw new IllegalStateException(e.getMessage(), e);
        } catch (DeviceException e) {
            return e.getMessage();
        }
    }

    /// Writes `contents` to a fresh block in place of the damaged one of `read`.
    boolean replace(DataPlan read, MemorySegment contents) throws DeviceException {
        return rewrite(read, new DataPlan(), contents, _ -> true);
    }

    /// Gives sound blocks another place. The file stays where it was unless the new blocks are written, and as well protected as the old
    /// ones. Nothing moves while commits fail, because other mounts could not get the file's lock back.
    ///
    /// @param write a new plan, which may come to cover only the beginning of the range of `read`
    public boolean move(DataPlan read, DataPlan write, MemorySegment contents, Predicate<DataPlan> acceptable)
            throws DeviceException {
        return commits() && rewrite(read, write, contents, plan -> acceptable.test(plan) && keepsProtection(read, plan));
    }

    private boolean commits() {
        return status.get().commitFailure() == null;
    }

    private boolean keepsProtection(DataPlan read, DataPlan write) {
        int needed = Math.min(fatalLosses(read).max().orElse(0), chunks().look(map -> Spread.code(map.policy()).m() + 1));
        return fatalLosses(write).allMatch(losses -> losses >= needed);
    }

    private IntStream fatalLosses(DataPlan plan) {
        return Scrubbing.places(plan).stream().flatMap(place -> chunks().holders(Role.DATA, place).stream())
                .mapToInt(copies -> Losses.fatal(copies, Copy::device));
    }

    private boolean rewrite(DataPlan read, DataPlan write, MemorySegment contents, Predicate<DataPlan> acceptable) throws DeviceException {
        try {
            return !readOnly.getAsBoolean() && client.write(OperationKind.REWRITE, write, tx -> Scrubbing.planRewrite(tx, read, write),
                    null, new Rewrite(client, contents, acceptable)) == VolumeClient.Written.DONE;
        } catch (Errno.Failure e) {
            return declined(e);
        }
    }

    /// See [Scrubbing#moveUnwritten]. Returns how many blocks have moved, or have to stay as in [#move].
    public long moveUnwritten(long ino, Mapping part) {
        if (!commits()) return part.count();
        return client.run(NAME, OperationKind.REWRITE.hold(), null, tx -> Scrubbing.moveUnwritten(tx, ino, part));
    }

    private record Rewrite(VolumeClient client, MemorySegment from, Predicate<DataPlan> acceptable) implements WriteCaller {
        @Override
        public Outcome run(OperationKind kind, DataPlan plan, Function<Tx, Outcome> attempt) {
            return client.run(NAME, kind.hold(), plan.pin(), attempt);
        }

        @Override
        public boolean accepts(DataPlan plan) {
            return acceptable.test(plan);
        }

        /// A disk may have refused the write, which counts as done if any copy has taken it.
        @Override
        public boolean keeps(DataPlan plan) {
            return acceptable.test(plan);
        }

        @Override
        public MemorySegment contents(DataPlan plan) {
            return from;
        }
    }

    /// Begins the report of damage here. The path is empty when the file has no name, or its directories cannot be read.
    ///
    /// @param ino 0: no file in particular
    Damage.Builder damage(Damage.Kind kind, long ino, String what) {
        var name = snapshotName();
        var damage = Damage.newBuilder().setKind(kind).setIno(ino).setWhat(what).setSnapshot(snapshotNr).setSnapshotName(name);
        try {
            var below = ino == 0 ? null : get(tx -> Indexes.path(tx, ino, 0, 0));
            if (below == null) return damage;
            var path = ByteString.copyFromUtf8(name.isEmpty() ? "" : ".snapshots/" + name + "/").concat(ByteString.copyFrom(below.bytes()));
            if (!path.isValidUtf8()) damage.setPathBase64(path);
            return damage.setPath(path.toStringUtf8());
        } catch (Errno.Failure e) {
            return damage;
        }
    }
}
