package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.Extent;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.map.Code;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/// Some or all disks refuse writes, as sparse images in a full pool do. No program writes, but compaction tries to move every file, and
/// in some histories a conversion begins. Each file has to stay readable on every machine, and its data as well protected as it was.
/// A commit's metadata can lack the replicas of disks that refuse it, because only the attempt shows which disks those are.
final class FullPoolHistory extends ClusterHistory {
    private static final int DISKS = 6;
    private static final int DISK_BYTES = 48 << 20;
    private static final List<Code> CODES = List.of(Code.parse("2"), Code.parse("2+1"), Code.parse("4+2"));

    private final Code code;
    private final boolean refusesAll;
    /// Far from the ids of the server's rounds.
    private long lastRoundId = 1 << 20;

    FullPoolHistory(long seed, Omission omission, Consumer<String> log) {
        super(seed, omission, log);
        code = CODES.get(Math.floorMod(seed, CODES.size()));
        refusesAll = seed % 2 != 0;
    }

    @Override
    void installDisks(List<Machine> members) {
        IntStream.range(0, DISKS).forEach(i -> install(new OwnedDisk(this, members.get(i % members.size()), DISK_BYTES)));
    }

    @Override
    BlockDevice dataOfAMount(BlockDevice data) {
        return new DeferredFailures(data, omits(Omission.MOVE_IS_WRITTEN_FIRST));
    }

    @Override
    void happen() {
        found();
        convertTo(code);
        await("the policy does not take effect", this::isSettled);
        await("no file is archived", () -> archivedStamps().size() > 20);
        stopPrograms();
        var full = disks.stream().filter(_ -> refusesAll || oneIn(2)).toList();
        say(() -> full + " refuse writes");
        full.forEach(disk -> disk.writesToFail = Integer.MAX_VALUE);
        moveAllFiles();
        requireReadable();
        if (oneIn(2)) {
            convertTo(any(CODES));
            time.sleep(10 * SECOND);
            requireReadable();
            convertTo(code);
        }
        full.forEach(Disk::calm);
        awaitRepair("repair does not end", this::isSettled);
        moveAllFiles();
        requireReadable();
        original.running().forEach(machine -> machine.program = new FileProgram(this, machine.mount));
        checkTheEnd(original);
    }

    private void convertTo(Code next) {
        commands.manage(machines.getFirst(), ManageCopies.newBuilder().setPolicy(next.applyTo(CopyPolicy.newBuilder())));
    }

    private boolean isSettled() {
        return isRepaired(original) && commands.manage(machines.getFirst(), ManageCopies.newBuilder())
                .filter(report -> report.getUnderprotectedBytes() == 0 && !report.hasUnconvertedBytes()).isPresent();
    }

    private void stopPrograms() {
        original.running().forEach(machine -> machine.program.stopping = true);
        await("a program does not stop", () -> original.running().stream().allMatch(machine -> machine.program.hasStopped));
        original.running().forEach(machine -> run(machine, machine.program::fsync));
    }

    private StoredFiles committed(List<Disk> lost) {
        return new StoredFiles(this, original.replay(original.log), List.of(), lost);
    }

    private void moveAllFiles() {
        var used = new ExtentSet();
        committed(List.of()).blocks().forEach(block -> used.include(new Extent(block.nr(), 1)));
        var round = CompactionRound.newBuilder().setId(++lastRoundId).addAllBlocks(Extent.messages(used.toList())).build();
        var worker = any(original.running());
        run(worker, () -> {
            for (int failed = worker.mount.compactor.carryOut(round); failed > 0; failed--) {
                count("failed moves");
            }
            worker.program.readAll();
            worker.program.fsync();
        });
    }

    private void requireReadable() {
        original.running().forEach(machine -> run(machine, machine.program::readAll));
        disks.forEach(disk -> committed(List.of(disk)).requireReadable(Kind.FEWER_COPIES, _ -> false));
    }

    private void run(Machine machine, Runnable task) {
        var done = new AtomicBoolean();
        machine.mount.spawn(() -> {
            task.run();
            done.set(true);
        });
        await("a program does not get on", done::get);
    }
}
