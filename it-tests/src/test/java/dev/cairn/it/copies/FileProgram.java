package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;
import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.DeviceException;
import dev.cairn.block.UnreachableException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Preallocation;
import dev.cairn.filesystem.data.ScratchWrites;
import dev.cairn.filesystem.data.Tails;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Operation.Hold;
import java.lang.foreign.Arena;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// A program on the real file system. It archives files that never change again, and rewrites, reads and deletes a few others, mostly in
/// its machine's directory. The [Ledger] hears of each change, and checks each read. With parity it also appends, preallocates, takes
/// snapshots, and overwrites as on a full volume.
final class FileProgram {
    static final String ARCHIVED = "archived";
    private static final String ROLLING = "rolling";
    private static final int ROLLING_KEPT = 2;
    private static final int LINES_PER_SNAPSHOT = 4;
    private static final int FILE_CELLS_MAX = 48;
    /// More than a commit carries inline, so that there are runs on the disks, and merges.
    private static final int XATTR_BYTES = 36_000;

    boolean stopping;
    boolean hasStopped;
    int fsyncs;
    private final ClusterHistory world;
    private final Ledger ledger;
    private final RealMount mount;
    private final Tails tails = new Tails();
    /// What the last attempt of an operation has found.
    private long seq;
    private long ino;
    private Outcome outcome;
    private List<Integer> expected;
    private Mapping parked;
    /// The name of this program's snapshot, or null.
    private String snapshot;

    FileProgram(ClusterHistory world, RealMount mount) {
        this.world = world;
        this.mount = mount;
        ledger = world.ledger;
        mount.spawn(this::work);
    }

    private void work() {
        while (!stopping) {
            if (world.inProduction && mount.node().nr == 0) {
                workLightly();
                continue;
            }
            long rid = mount.rid();
            var directory = "d" + (world.oneIn(6) ? world.random.nextInt(World.ADDRESSES) : mount.node().nr) + "/";
            var path = directory + "f" + world.random.nextInt(2);
            try {
                if (world.playsOwnStep((Machine) mount.node(), path)) {
                    continue;
                }
                switch (world.onlyEmptyFiles ? 0 : world.random.nextInt(world.playsParity() ? 18 : 10)) {
                    case 0, 1 -> write(directory + ARCHIVED + ledger.newStamp());
                    case 2 -> read(path);
                    case 3 -> delete(path);
                    case 4 -> run(Hold.ALLOCATE, null, tx ->
                            Xattrs.set(tx, directory(tx, path), bytes("user.tag"), new byte[XATTR_BYTES], 0, false, now()), () -> {});
                    case 10, 11, 12, 13 -> write(path, FILE_CELLS_MAX, 1 + world.random.nextInt(3));
                    case 14 -> fallocate(path, 0, (long) FILE_CELLS_MAX * CELL_BYTES);
                    case 15 -> toggleSnapshot();
                    case 16, 17 -> writeThroughScratchBlock(path);
                    default -> write(path);
                }
                if (!world.oneIn(4)) {
                    fsync(rid);
                }
            } catch (DeviceException | Errno.Failure e) {
                failed(rid, path, e);
            }
            world.time.sleep(world.upTo(world.playsParity() ? 3 * SECOND : SECOND));
        }
        hasStopped = true;
    }

    /// Reads and extends a log each second, without fsync. Then it archives a file, and the snapshots roll on.
    private void workLightly() {
        long rid = mount.rid();
        var path = "d0/log";
        try {
            create(path);
            for (int line = 0; line < LINES_PER_SNAPSHOT; line++) {
                read(path);
                write(path, FILE_CELLS_MAX, 1);
                world.time.sleep(SECOND);
            }
            path = "d0/" + ARCHIVED + ledger.newStamp();
            write(path);
            fsync(rid);
            rollSnapshots();
        } catch (DeviceException | Errno.Failure e) {
            failed(rid, path, e);
            world.time.sleep(SECOND);
        }
    }

    /// The names come from the server, because the snapshots outlive a program.
    private void rollSnapshots() {
        var cut = ChangeSnapshots.newBuilder();
        cut.getCutBuilder().setName(ROLLING + ledger.newStamp());
        run(Hold.READ, null, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(cut)), () -> {});
        var names = mount.quorum.term.state.snapshots().all().map(SnapshotInfo::getName).filter(name -> name.startsWith(ROLLING))
                .toList();
        for (var name : names.subList(0, Math.max(0, names.size() - ROLLING_KEPT))) {
            var delete = ChangeSnapshots.newBuilder();
            delete.getDeleteBuilder().setName(name);
            run(Hold.READ, null, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(delete)),
                    () -> world.count("expired snapshots"));
        }
    }

    private void failed(long rid, String path, Exception why) {
        world.say(() -> "mount %x fails at %s: %s".formatted(rid, path, why));
        boolean isGivenUp = rid != mount.rid() || !mount.status().serving();
        var contents = mount.quorum.log.contents();
        boolean excused = (why instanceof ChecksumException || why instanceof UnreachableException) ? ledger.excuses(contents, path)
                : (why instanceof DeviceException || ledger.excusesMetadata(contents));
        world.count("failed calls");
        if (!isGivenUp && !excused && !(why instanceof UnreachableException && world.exceedsRedundancy)) {
            throw new Violation(Kind.SILENT_LOSS, "mount %x fails at %s: %s".formatted(rid, path, why));
        }
    }

    Time now() {
        return new Time(world.time.nowNanos() / SECOND, 0);
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static byte[] directoryName(String path) {
        return bytes(path.substring(0, path.indexOf('/')));
    }

    static byte[] name(String path) {
        return bytes(path.substring(path.indexOf('/') + 1));
    }

    /// 0 if there is no such file.
    static long find(ReadTx tx, String path) {
        var directory = Namespace.find(tx, Inode.ROOT_INO, directoryName(path));
        var file = directory == null ? null : Namespace.find(tx, directory.ino, name(path));
        return file == null ? 0 : file.ino;
    }

    long directory(Tx tx, String path) {
        tx.lockToRead(Inode.ROOT_INO);
        if (Inodes.loadOrNull(tx, Inode.ROOT_INO) == null) {
            Namespace.makeRoot(tx, now(), 0, 0);
        }
        var found = Namespace.find(tx, Inode.ROOT_INO, directoryName(path));
        return (found != null ? found : Namespace.mkdir(tx, Inode.ROOT_INO, directoryName(path), 0755, Creator.ROOT, now())).ino;
    }

    void run(Hold hold, DataPin pin, Consumer<Tx> attempt, Runnable effect) {
        var error = mount.run(hold, pin, tx -> {
            attempt.accept(tx);
            seq = tx.seq();
        }, effect);
        if (error != null) {
            throw error.failure();
        }
    }

    /// Runs an operation on the file with the number [#ino], which is 0 if there is none.
    void onFile(String path, Consumer<Tx> attempt, Runnable effect) {
        run(Hold.ALLOCATE, null, tx -> {
            directory(tx, path);
            ino = find(tx, path);
            expected = ledger.expected(mount.rid(), mount.quorum.log.contents(), path);
            attempt.accept(tx);
        }, effect);
        if ((ino == 0) != (expected == null)) {
            throw new Violation(Kind.STALE_READ, "%s is inode %d, and should hold %s".formatted(path, ino, expected));
        }
    }

    void changed(String path, List<Integer> stamps) {
        world.say(() -> "mount %x of %s in transaction %d: %s is %s".formatted(mount.rid(), mount.node().id, seq, path, stamps));
        ledger.changed(mount.rid(), seq, path, stamps);
    }

    void create(String path) {
        onFile(path, tx -> {
            if (ino == 0) {
                Namespace.create(tx, directory(tx, path), name(path), 0100644, Creator.ROOT, now());
            }
        }, () -> {
            if (ino == 0) {
                changed(path, List.of());
            }
        });
    }

    private void write(String path) throws DeviceException {
        create(path);
        if (!world.onlyEmptyFiles) {
            write(path, world.random.nextInt(FILE_CELLS_MAX), 1 + world.random.nextInt(16));
        }
    }

    /// Appends if the file ends before the wanted cell.
    void write(String path, int wantedCell, int cells) throws DeviceException {
        var plan = new DataPlan();
        long bytes = (long) cells * CELL_BYTES;
        try {
            onFile(path, tx -> outcome = ino == 0 ? Outcome.AGAIN : Writes.plan(tx, ino,
                    Math.min((long) wantedCell * CELL_BYTES, Attributes.get(tx, ino).size), bytes, plan, Preallocation.DEFAULT), () -> {});
            if (outcome == Outcome.DONE) {
                transfer(path, plan, Math.min(wantedCell, expected.size()));
            }
        } finally {
            plan.release();
        }
    }

    private void transfer(String path, DataPlan plan, int firstCell) throws DeviceException {
        int[] stamps = IntStream.generate(ledger::newStamp).limit(plan.bytes() / CELL_BYTES).toArray();
        var after = Stream.of(expected.stream().limit(firstCell), IntStream.of(stamps).boxed(),
                expected.stream().skip((long) firstCell + stamps.length)).flatMap(part -> part).toList();
        var memory = Arena.ofAuto().allocate(plan.bytes(), Sizes.BLOCK_BYTES);
        world.cells.fill(memory, stamps, 0);
        try {
            tails.recall(plan);
            DataIo.write(plan, memory);
        } catch (DeviceException e) {
            run(Hold.MODIFY, plan.pin(), tx -> Writes.abandon(tx, plan), () -> {});
            throw e;
        }
        run(Hold.MODIFY, plan.pin(), tx -> outcome = Writes.finish(tx, plan, now(), null), () -> {
            if (outcome == Outcome.DONE) {
                tails.finished(plan);
                changed(path, after);
            }
        });
    }

    /// Keeps the size. Returns how many bytes are done.
    long fallocate(String path, long offset, long bytes) {
        var done = new AtomicLong();
        onFile(path, tx -> done.set(ino == 0 ? 0 : Allocation.fallocate(tx, ino, Flags.FALLOC_KEEP_SIZE, offset, bytes, now(), null)),
                () -> {});
        return done.get();
    }

    void toggleSnapshot() {
        var change = ChangeSnapshots.newBuilder();
        if (snapshot == null) {
            snapshot = "s" + ledger.newStamp();
            change.getCutBuilder().setName(snapshot);
        } else {
            change.getDeleteBuilder().setName(snapshot);
            snapshot = null;
        }
        run(Hold.READ, null, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)), () -> {});
    }

    /// Overwrites the first cell by the steps of the bridge's `ScratchWrite`.
    private void writeThroughScratchBlock(String path) throws DeviceException {
        long rid = mount.rid();
        var plan = new DataPlan();
        try {
            onFile(path, tx -> {
                parked = ino == 0 ? null : ScratchWrites.onlineBlock(tx, ino, 0);
                outcome = parked == null ? Outcome.AGAIN : ScratchWrites.plan(tx, ino, 0, CELL_BYTES, parked, true, plan);
            }, () -> {});
            if (outcome != Outcome.DONE) {
                return;
            }
            transfer(path, plan, 0);
        } finally {
            plan.release();
        }
        if (fsync(rid) && ledger.snapshots.values().stream()
                .flatMap(files -> files.values().stream()).noneMatch(stamps -> stamps.contains(expected.getFirst()))) {
            returnToParkedBlock();
        }
        run(Hold.MODIFY, null, tx -> ScratchWrites.abandon(tx, ino, parked), () -> {});
    }

    private void returnToParkedBlock() throws DeviceException {
        var plan = new DataPlan();
        try {
            run(Hold.MODIFY, null, tx -> outcome = ScratchWrites.planReturn(tx, ino, parked, plan) ? Outcome.DONE : Outcome.AGAIN,
                    () -> {});
            if (outcome == Outcome.DONE) {
                ScratchWrites.copyBack(plan, parked);
                run(Hold.MODIFY, plan.pin(), tx -> ScratchWrites.finishReturn(tx, plan, parked),
                        () -> world.count("returns from scratch blocks"));
            }
        } finally {
            plan.release();
        }
    }

    void delete(String path) {
        onFile(path, tx -> {
            if (ino != 0) {
                Namespace.unlink(tx, directory(tx, path), name(path), now());
                for (long from = 0; from != Outcome.STEPS_DONE; ) {
                    from = Orphans.deleteStep(tx, ino, from);
                }
            }
        }, () -> {
            if (ino != 0) {
                changed(path, null);
            }
        });
    }

    private void read(String path) throws DeviceException {
        var plan = new DataPlan();
        onFile(path, tx -> {
            if (ino != 0) {
                planRead(tx, ino, plan);
            }
        }, () -> {});
        if (ino != 0) {
            requireContents(world, path, plan, expected);
        }
    }

    /// Reads every committed file. None of them may be damaged.
    void readAll() {
        for (var path : List.copyOf(mount.quorum.log.contents().files().keySet())) {
            try {
                read(path);
            } catch (DeviceException | Errno.Failure e) {
                throw new Violation(Kind.UNREADABLE, "mount %x cannot read %s: %s".formatted(mount.rid(), path, e));
            }
        }
    }

    static void planRead(ReadTx tx, long ino, DataPlan plan) {
        FileData.planRead(tx, ino, 0, 2L * FILE_CELLS_MAX * CELL_BYTES, plan);
    }

    /// Carries out and releases the read of a whole file.
    static void requireContents(World world, String path, DataPlan plan, List<Integer> stamps) throws DeviceException {
        var memory = Arena.ofAuto().allocate(plan.bytes(), Sizes.BLOCK_BYTES);
        try {
            DataIo.read(plan, memory);
        } finally {
            plan.release();
        }
        var found = IntStream.of(world.cells.stamps(memory)).boxed().toList();
        if (!found.equals(stamps)) {
            throw new Violation(Kind.STALE_READ, "%s holds %s instead of %s".formatted(path, found, stamps));
        }
    }

    void fsync() {
        fsync(mount.rid());
    }

    /// A program whose mount was given up since its write gets EIO from the bridge, so nothing is promised then.
    private boolean fsync(long rid) {
        tails.synced(ino);
        boolean succeeded = mount.await(MountEvent.Commit::new) == null && rid == mount.rid();
        if (succeeded) {
            ledger.fsynced(rid, mount.quorum.log.contents(), world.time.nowNanos());
            world.count("fsyncs");
            fsyncs++;
        }
        return succeeded;
    }
}
