package dev.cairn.node.scrub;

import com.google.protobuf.ByteString;
import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.feed.Indexes;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.calls.Snapshots;
import dev.cairn.proto.Damage;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.Operation.Hold;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;

/// A mount for a thread that waits for each operation. `cairn status` shows such a wait under the name "scrub".
/// It shows the live volume, or one snapshot ([#in]).
final class BlockingMount {
    final BooleanSupplier readOnly;
    /// 0: the live volume.
    final int snapshotNr;
    final Snapshots snapshots;
    private final MountClient mount;
    private final AtomicBoolean closed;
    private final ReadTx snapshot;
    private final long openedByRid;

    BlockingMount(MountClient mount, BooleanSupplier readOnly) {
        this.mount = mount;
        this.readOnly = readOnly;
        closed = new AtomicBoolean();
        snapshots = new Snapshots(command -> {
            requireOpen();
            mount.submit(command);
        });
        snapshotNr = 0;
        snapshot = null;
        openedByRid = 0;
    }

    private BlockingMount(BlockingMount live, int nr) {
        mount = live.mount;
        readOnly = () -> true;
        closed = live.closed;
        snapshots = live.snapshots;
        snapshotNr = nr;
        openedByRid = rid();
        snapshot = snapshots.open(nr);
    }

    /// A snapshot, or for 0 the live volume. ESTALE when the snapshot has been deleted.
    BlockingMount in(int nr) {
        return nr == 0 ? this : new BlockingMount(this, nr);
    }

    /// The numbers of all snapshots, the oldest first.
    List<Integer> snapshotNrs() {
        return snapshots.all().stream().map(SnapshotInfo::getNr).toList();
    }

    /// It changes when the mount has been given up and has registered again. Reads that were planned before fail on sound blocks.
    long rid() {
        return mount.status().rid();
    }

    /// Whether this snapshot has to be opened again, because its device belongs to a mount that was given up.
    boolean isOutdated() {
        return snapshotNr != 0 && openedByRid != rid();
    }

    /// As [#in], but null when the snapshot has been deleted.
    BlockingMount inOrNull(int nr) {
        try {
            return in(nr);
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
        return snapshotNr == 0 ? "" : snapshots.list(GetSnapshots.newBuilder().setNr(snapshotNr)).getSnapshotsList().stream()
                .map(SnapshotInfo::getName).findFirst().orElse("");
    }

    private void requireOpen() {
        if (closed.get()) throw new CancellationException("the mount has ended");
    }

    /// From now on only a write that has begun may finish. Other operations throw [CancellationException].
    void close() {
        closed.set(true);
    }

    /// Throws unless the mount works. Otherwise an error says nothing about the volume.
    void requireWorking() {
        var failure = mount.status().failure();
        if (failure != null) throw new IllegalStateException(failure);
    }

    <T> T get(Function<ReadTx, T> body) {
        try {
            return snapshot == null ? call(Hold.READ, null, body::apply) : body.apply(snapshot);
        } catch (CommittedItems.Unreadable e) {
            // The block cache has logged which block it is.
            throw Errno.EIO.failure();
        }
    }

    void run(Hold hold, Consumer<Tx> body) {
        call(hold, null, tx -> {
            body.accept(tx);
            return null;
        });
    }

    /// As [#run]. False when the file has changed, or the volume is full or read-only.
    boolean tryChange(Consumer<Tx> body) {
        if (readOnly.getAsBoolean()) return false;
        try {
            run(Hold.ALLOCATE, body);
            return true;
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.ESTALE && e.errno() != Errno.ENOSPC) throw e;
            return false;
        }
    }

    /// Carries out and releases a read. Returns what is wrong with the blocks, or null.
    String read(DataPlan plan, MemorySegment into) {
        try {
            DataIo.read(plan, into);
            return null;
        } catch (FencedException e) {
            throw new IllegalStateException(e.getMessage(), e);
        } catch (DeviceException e) {
            return e.getMessage();
        } finally {
            plan.release();
        }
    }

    /// Writes `contents` to fresh blocks in place of the range of `read`, if they fit into so many extents.
    boolean rewrite(DataPlan read, MemorySegment contents, int extentsMax) throws DeviceException {
        var write = new DataPlan();
        if (!tryChange(tx -> Scrubbing.planRewrite(tx, read, write))) return false;
        Outcome outcome = null;
        try {
            if (write.bytes() < read.bytes() || write.segments() > extentsMax) return false;
            DataIo.write(write, contents);
            outcome = call(Hold.MODIFY, write.pin(), tx -> Writes.finish(tx, write, Time.ZERO, null));
            return outcome == Outcome.DONE;
        } finally {
            end(write, outcome != null);
        }
    }

    private void end(DataPlan write, boolean finished) {
        try {
            if (finished) return;
            call(Hold.MODIFY, write.pin(), tx -> {
                Writes.abandon(tx, write);
                return null;
            });
        } finally {
            write.release();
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

    private <T> T call(Hold hold, DataPin pin, Function<Tx, T> body) {
        if (pin == null) requireOpen();
        // No deadline: a plan that ended after it would keep its pin, and no commit would pass again.
        return mount.run("scrub", hold, pin, tx -> {
            try {
                return body.apply(tx);
            } catch (Offline e) {
                throw Errno.ENODATA.failure();
            }
        });
    }
}
