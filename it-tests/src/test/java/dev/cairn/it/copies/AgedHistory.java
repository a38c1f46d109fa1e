package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.it.Ageing;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.RebuildForecast.Verdict;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.Spread;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/// A whole cluster that was filled to ENOSPC and has lost files at random. Then programs work, a machine fails during the compaction,
/// and a disk dies. Disks and files are so small that the gaps are too short to give up their places, as on a large volume.
/// The seed chooses between no snapshot, one that stays while the metadata has to grow, and rolling ones.
final class AgedHistory extends ClusterHistory {
    private static final int DISK_BYTES = 40 << 20;
    private static final int DISKS = 9;
    private static final int ROLLS_MAX = 20;

    private final Set<String> agedPaths = new TreeSet<>();
    private List<String> attributes = List.of();
    private final Code code;
    private final boolean reserves;
    private final boolean keepsSnapshot;
    private final boolean rollsSnapshots;
    private final boolean fillsMetadata;

    AgedHistory(long seed, Omission omission, Consumer<String> log) {
        super(seed, omission, log);
        code = Code.parse(seed % 2 == 0 ? "2" : "4+2");
        reserves = seed % 5 == 4;
        rollsSnapshots = seed % 5 == 1 || seed % 5 == 3;
        fillsMetadata = seed % 5 == 0;
        keepsSnapshot = seed % 5 != 2;
    }

    @Override
    void installDisks(List<Machine> members) {
        IntStream.range(0, DISKS).forEach(i -> install(new OwnedDisk(this, members.get(i % members.size()), DISK_BYTES)));
    }

    @Override
    VolumeGeometry firstSizes() {
        return VolumeGeometry.newBuilder().setMetadataBlocks(512).setDataBlocks(256).build();
    }

    private Optional<CopiesReport> report() {
        return commands.manage(machines.getFirst(), ManageCopies.newBuilder());
    }

    private boolean isProtected() {
        return report().filter(now -> now.getUnderprotectedBytes() == 0 && !now.hasUnconvertedBytes()).isPresent();
    }

    @Override
    void happen() {
        found();
        var policy = code.applyTo(CopyPolicy.newBuilder()).setRebuildAfterSeconds(15).setReservedDisks(reserves ? 1 : 0);
        commands.manage(machines.getFirst(), ManageCopies.newBuilder().setPolicy(policy));
        await("the policy does not take effect", () -> isProtected() && isRepaired(original)
                && Spread.code(original.term.state.chunks().policy()).equals(code));
        age();
        if (rollsSnapshots) {
            rollSnapshots();
            reserveLate();
        }
        time.sleep(upTo(10 * SECOND));
        failOneMachine();
        time.sleep(3 * SECOND);
        if (rollsSnapshots) {
            rollUntilCompacted();
        }
        var verdict = report().orElseThrow().getForecast().getVerdict();
        count("forecast " + verdict);
        var dead = any(ownedDisks());
        say(() -> "%s dies, after the forecast %s".formatted(dead, verdict));
        ((Machine) dead.node).unplug(dead);
        time.sleep(20 * SECOND);
        if (reserves || verdict == Verdict.FITS || verdict == Verdict.AFTER_COMPACTION) {
            awaitRepair("the rebuild does not end after the forecast " + verdict, this::isProtected);
            count("rebuilds");
        }
        new StoredFiles(this, original.replay(original.log), List.of(dead)).requireReadable(Kind.SILENT_LOSS, _ -> false);
        ((Machine) dead.node).plugIn(dead);
        awaitRepair("the disk that has returned does not catch up", () -> isRepaired(original));
        checkTheEnd(original);
        var files = new StoredFiles(this, original.replay(original.log));
        files.requireSnapshots();
        if (!files.attributes(agedPaths).equals(attributes)) {
            throw new Violation(Kind.STALE_READ, "compaction has changed the attributes of files");
        }
    }

    /// Makes a snapshot, and then deletes all earlier ones.
    private void rollSnapshots() {
        var mount = original.running().getFirst().mount;
        var changes = new ArrayList<ChangeSnapshots.Builder>();
        changes.add(ChangeSnapshots.newBuilder().setCut(ChangeSnapshots.Create.newBuilder().setName("s" + ledger.newStamp())));
        original.replay(original.log).snapshots().all().forEach(old ->
                changes.add(ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(old.getName()))));
        mount.spawn(() -> changes.forEach(change ->
                mount.run(Hold.READ, null, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)), () -> {})));
    }

    /// Compaction may store blocks twice only from now on. The order is refused if the files are too large for the reserve.
    private void reserveLate() {
        time.sleep(4 * SECOND);
        var report = report().orElseThrow();
        if (!report.getAwaitedSnapshot().isEmpty()) {
            throw new Violation(Kind.SPACE, "compaction drains chunks without a reserve or a rebuild");
        }
        commands.manage(machines.getFirst(), ManageCopies.newBuilder().setPolicy(report.getPolicy().toBuilder().setReservedDisks(1)));
    }

    private void rollUntilCompacted() {
        for (int rolls = 0; report().filter(now -> now.getAwaitedSnapshot().isEmpty() && now.getBlockingSnapshotsCount() == 0).isEmpty();
                rolls++) {
            if (rolls == ROLLS_MAX) {
                throw new Violation(Kind.STUCK, "compaction does not end beside rolling snapshots: " + report());
            }
            count("snapshots that compaction awaits");
            rollSnapshots();
            time.sleep(15 * SECOND);
        }
    }

    private void age() {
        var members = original.running();
        members.forEach(machine -> machine.program.stopping = true);
        await("a program does not stop", () -> members.stream().allMatch(machine -> machine.program.hasStopped));
        var files = new AgedFiles(members.getFirst().mount, members.getFirst().program, 40_960L * code.k());
        var done = new AtomicBoolean();
        files.mount.spawn(() -> {
            try {
                var ageing = new Ageing(files, random, 32_768L * code.k(), List.of());
                if (fillsMetadata) {
                    ageing.fill();
                    agedPaths.stream().map(path -> Long.parseLong(path.substring("aged/".length()))).filter(nr -> nr % 2 == 1).toList()
                            .forEach(files::delete);
                } else {
                    ageing.age(1);
                    // With 4+2, a machine that has two disks left holds only about half of the volume.
                    ageing.delete(random.nextDouble(0.35, 0.65) + (rollsSnapshots && code.hasParity() ? 0.2 : 0));
                }
            } catch (IOException e) {
                throw new Violation(Kind.LOST_WRITE, e.getMessage());
            }
            files.program.fsync();
            attributes = new StoredFiles(this, original.replay(original.log)).attributes(agedPaths);
            if (keepsSnapshot) {
                files.toggleSnapshot();
            }
            if (fillsMetadata) {
                files.fillMetadata();
            }
            done.set(true);
        });
        if (!within(600 * SECOND, done::get)) {
            throw new Violation(Kind.STUCK, "the ageing waits for " + files.mount.status().waits());
        }
        time.sleep(5 * SECOND);
        members.forEach(machine -> machine.program = new FileProgram(this, machine.mount));
    }

    /// Some files have contents, which the [Ledger] checks. The others are only preallocated, which is far quicker.
    private final class AgedFiles implements Ageing.Volume {
        private static final int WRITTEN_EVERY = 32;

        final RealMount mount;
        final FileProgram program;
        private final long bytesMax;
        private long ino;
        private long allocatedBytes;

        AgedFiles(RealMount mount, FileProgram program, long bytesMax) {
            this.bytesMax = bytesMax;
            this.mount = mount;
            this.program = program;
        }

        private void run(Hold hold, Consumer<Tx> attempt) {
            var error = mount.run(hold, null, attempt, () -> {});
            if (error != null) {
                throw error.failure();
            }
        }

        /// Writes more metadata than the first size holds, and pauses whenever the planner has to make room. Ends when packing begins.
        void fillMetadata() {
            var state = original.term.state;
            long blocksBefore = state.pools().policy().metadataBlocks();
            for (long nr = 0; nr < blocksBefore * 3 / 8; nr++) {
                var name = name(nr);
                var value = new byte[60_000];
                random.nextBytes(value);
                run(Hold.ALLOCATE, tx -> {
                    long note = Namespace.create(tx, program.directory(tx, "notes/"), name, 0100644, Creator.ROOT, program.now()).ino;
                    Xattrs.set(tx, note, "user.note".getBytes(StandardCharsets.UTF_8), value, 0, false, program.now());
                });
                program.fsync();
                await("the metadata does not grow", () -> isPacking() || !Placement.isMetadataTight(state.pools()));
                if (isPacking()) {
                    count("packed chunks");
                    return;
                }
            }
        }

        private boolean isPacking() {
            return original.term.state.chunks().chunksWithLeavingCopies().stream()
                    .anyMatch(chunk -> chunk.leaving().size() == code.width());
        }

        private static byte[] name(long nr) {
            return Long.toString(nr).getBytes(StandardCharsets.UTF_8);
        }

        @Override
        public boolean create(long nr, long bytes) throws DeviceException {
            agedPaths.add("aged/" + nr);
            try {
                if (nr % WRITTEN_EVERY == 0) {
                    program.create("aged/" + nr);
                    program.write("aged/" + nr, 0, 1 + (int) (bytes % 32));
                    return true;
                }
                run(Hold.ALLOCATE, tx ->
                        ino = Namespace.create(tx, program.directory(tx, "aged/"), name(nr), 0100644, Creator.ROOT, program.now()).ino);
                long cutBytes = Math.min(bytes, bytesMax);
                for (long at = 0; at < cutBytes; at += allocatedBytes) {
                    long from = at;
                    run(Hold.ALLOCATE, tx -> allocatedBytes = Allocation.fallocate(tx, ino, 0, from, cutBytes - from, program.now(), null));
                }
                return true;
            } catch (Errno.Failure e) {
                if (e.errno() != Errno.ENOSPC) {
                    throw e;
                }
                delete(nr);
                return false;
            }
        }

        @Override
        public void delete(long nr) {
            agedPaths.remove("aged/" + nr);
            if (nr % WRITTEN_EVERY == 0) {
                await("the metadata stays full", () -> mount.status().space().getMetadata().getFree() > 0);
                program.delete("aged/" + nr);
                return;
            }
            run(Hold.MODIFY, tx -> {
                long unlinked = Namespace.unlink(tx, program.directory(tx, "aged/"), name(nr), program.now()).ino;
                for (long from = 0; from != Outcome.STEPS_DONE; ) {
                    from = Orphans.deleteStep(tx, unlinked, from);
                }
            });
        }

        @Override
        public void toggleSnapshot() {
            program.toggleSnapshot();
        }
    }
}
