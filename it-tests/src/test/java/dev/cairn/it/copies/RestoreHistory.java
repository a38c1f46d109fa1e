package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Keys;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.BlocksClaimed;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SweepStep;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/// A whole cluster whose programs take blocks back from snapshots, beside crashes, evictions, deleted snapshots, compaction, rebuilds
/// and verification. docs/design/restore.md numbers the six invariants.
final class RestoreHistory extends ClusterHistory {
    private static final int DISK_BYTES = 96 << 20;
    private static final int SNAPSHOTS_MAX = 5;
    private static final int AT_END = 48;

    private interface Task {
        void run(Machine machine) throws DeviceException;
    }

    private final boolean hasParity;
    private final Map<Long, List<ServerRequest>> claimsByRid = new HashMap<>();
    /// The journalled state. It has passed through a checkpoint at every open claim.
    private ServerState checkpointed;
    private boolean restoresAtRandom;
    private boolean failsAtNextClaim;
    private boolean holdsPasses;
    private int heldPasses;

    RestoreHistory(long seed, Omission omission, Consumer<String> log) {
        super(seed, omission, log);
        hasParity = seed % 2 == 0;
    }

    @Override
    boolean playsParity() {
        return true;
    }

    @Override
    void installDisks(List<Machine> members) {
        IntStream.range(0, members.size() == 1 ? 4 : 6)
                .forEach(nr -> install(new OwnedDisk(this, members.get(nr % members.size()), DISK_BYTES)));
    }

    @Override
    void happen() {
        found();
        if (hasParity) {
            order(ManageCopies.newBuilder().setPolicy(new Code(2, 1).applyTo(checkpointed.chunks().policy().toBuilder())));
            awaitRepair("the conversion does not end", this::isAtRest);
        }
        if (omission == Omission.NONE) {
            playFaults();
        }
        original.running().forEach(machine -> machine.program.stopping = true);
        await("a program does not stop", () -> original.running().stream().allMatch(machine -> machine.program.hasStopped));
        run(this::restoreAndChange);
        requireInvariants();
        if (!hasParity) {
            restoreBehindAVerification();
        }
        original.running().stream().filter(machine -> machine.program.hasStopped)
                .forEach(machine -> machine.program = new FileProgram(this, machine.mount));
        checkTheEnd(original);
        requireAllSpaceBack();
    }

    private void order(ManageCopies.Builder order) {
        commands.manage(any(original.running()), order);
    }

    private boolean isAtRest() {
        var map = checkpointed.chunks();
        return isRepaired(original) && map.chunksWithLeavingCopies().isEmpty()
                && map.devices().stream().noneMatch(device -> device.getVerifyAll() || device.getRemoving())
                && map.chunks(Role.DATA).stream().noneMatch(chunk -> chunk.hasOtherCodeThan(Spread.code(map.policy()).k()));
    }

    /// For a machine whose own program has stopped.
    private void run(Task task) {
        var machine = any(original.running());
        var done = new AtomicBoolean();
        machine.mount.spawn(() -> {
            try {
                task.run(machine);
            } catch (DeviceException e) {
                throw new AssertionError("a call fails without a fault", e);
            }
            machine.program.fsync();
            done.set(true);
        });
        await("a restore does not get on", done::get);
    }

    // ---- snapshots

    ReadTx open(SnapshotInfo snapshot) {
        return new StoredFiles(this, checkpointed).open(checkpointed.snapshots().manifest(snapshot.getNr()));
    }

    private static void change(Machine machine, ChangeSnapshots.Builder change) {
        machine.program.run(Hold.READ, null, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(change)), () -> {});
    }

    private static void createSnapshot(Machine machine, String name) {
        change(machine, ChangeSnapshots.newBuilder().setCut(ChangeSnapshots.Create.newBuilder().setName(name)));
    }

    private static void deleteSnapshot(Machine machine, String name) {
        change(machine, ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(name)));
    }

    private SimulatedRestore restore(Machine machine, String snapshot, String path) {
        return new SimulatedRestore(this, machine, checkpointed.snapshots().named(snapshot).orElseThrow(), path);
    }

    // ---- at random

    @Override
    boolean playsOwnStep(Machine machine, String path) throws DeviceException {
        if (!restoresAtRandom || oneIn(2)) {
            return false;
        }
        var names = checkpointed.snapshots().all().map(SnapshotInfo::getName).toList();
        if (names.isEmpty() || oneIn(5)) {
            if (random.nextInt(SNAPSHOTS_MAX) >= names.size()) {
                machine.program.create(path);
                machine.program.write(path, 0, 1 + random.nextInt(AT_END));
                createSnapshot(machine, "r" + ledger.newStamp());
            } else {
                deleteSnapshot(machine, any(names));
            }
        } else {
            restoreAnyFile(machine, any(names), path);
        }
        return true;
    }

    private void restoreAnyFile(Machine machine, String snapshot, String otherPath) throws DeviceException {
        var paths = List.copyOf(ledger.snapshots.get(snapshot).keySet());
        if (paths.isEmpty()) {
            return;
        }
        var path = any(paths);
        var restore = restore(machine, snapshot, path);
        if (!oneIn(4)) {
            machine.program.delete(path);
            machine.program.fsync();
        }
        if (oneIn(6)) {
            var other = any(original.running()).mount;
            var delete = ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName(snapshot));
            other.spawn(() -> {
                time.sleep(upTo(8 * latencyNanos));
                other.run(Hold.READ, null, tx -> tx.ask(ServerRequest.newBuilder().setChangeSnapshots(delete)), () -> {});
            });
        }
        if (oneIn(5)) {
            restore.abandon();
        } else {
            restore.restoreAs(oneIn(4) ? otherPath : path);
        }
    }

    private void playFaults() {
        restoresAtRandom = true;
        for (int left = 3; left > 0; left--) {
            time.sleep(upTo(10 * SECOND));
            switch (random.nextInt(4)) {
                case 0 -> failOneMachine();
                case 1 -> compact();
                default -> {
                    failsAtNextClaim = true;
                    within(20 * SECOND, () -> !failsAtNextClaim);
                    failsAtNextClaim = false;
                    time.sleep(16 * SECOND);
                }
            }
            awaitRepair("repair does not end", this::isAtRest);
            awaitFsyncs(original);
            requireInvariants();
        }
        if (hasParity) {
            rebuildADeadDisk();
        }
        restoresAtRandom = false;
    }

    private void compact() {
        var round = CompactionRound.newBuilder().setId(newEpochId()).addAllBlocks(Extent.messages(liveBlocks().toList())).build();
        var worker = any(original.running()).mount;
        var done = new AtomicBoolean();
        worker.spawn(() -> {
            worker.compactor.carryOut(round);
            done.set(true);
        });
        await("compaction does not end", done::get);
    }

    private void rebuildADeadDisk() {
        // A call that a disk has held since the last fault may have put that disk out, and 2+1 does not survive a second one.
        awaitRepair("repair does not end", this::isAtRest);
        var disk = any(ownedDisks());
        var machine = (Machine) disk.node;
        machine.unplug(disk);
        machine.directory.disks.remove(disk);
        await("a dead disk does not go out", () -> device(disk).getOut());
        order(ManageCopies.newBuilder().addRemove(device(disk).getNr()));
        awaitRepair("the rebuild does not end", () -> device(disk) == null);
        restoresAtRandom = false;
        awaitRepair("the verification does not end", this::isAtRest);
        count("rebuilds");
    }

    /// The claim is journalled, and its answer or its commit is still to come.
    private void failBeside(long rid) {
        original.running().stream().filter(machine -> machine.mount.rid() == rid).findAny().ifPresent(machine -> {
            switch (random.nextInt(3)) {
                case 0 -> machine.die(oneIn(2), upTo(8 * SECOND));
                case 1 -> isolate(machine.nr, time.nowNanos() + 14 * SECOND);
                default -> original.term.end();
            }
        });
    }

    // ---- scripts

    /// Monday's file ends in the block that Tuesday's goes on in.
    private void restoreAndChange(Machine machine) throws DeviceException {
        var program = machine.program;
        var path = "d0/diary";
        program.create(path);
        program.write(path, 0, (1 + random.nextInt(4)) * Block.DATA_CELLS + 1 + random.nextInt(4));
        createSnapshot(machine, "monday");
        program.write(path, AT_END, 2);
        createSnapshot(machine, "tuesday");
        program.delete(path);
        if (!omits(Omission.RESTORE_COMMITS_THE_REMOVAL)) {
            program.fsync();
        }
        long copied = restore(machine, "monday", path).restoreAs(path);
        if (copied > 0) {
            throw new Violation(Kind.NEEDLESS_COPY, "the restore of a deleted file has copied %d whole blocks".formatted(copied));
        }
        program.write(path, AT_END, 2);
        restore(machine, "monday", path).restoreAs("d0/twin");
        program.fsync();
        requireInvariants();
        program.delete(path);
        program.fsync();
        restore(machine, "tuesday", path).abandon();
    }

    /// The passes have left the live files when a file comes back, and have not reached its snapshot when that goes.
    private void restoreBehindAVerification() {
        var path = "d0/hidden";
        run(machine -> {
            machine.program.create(path);
            machine.program.write(path, 0, 2 * Block.DATA_CELLS);
            createSnapshot(machine, "source");
            machine.program.delete(path);
            createSnapshot(machine, "between");
            restore(machine, "source", path).restoreAs(path);
            machine.program.delete(path);
        });
        // A disk may have been out during the write, and nothing saves a block whose only replica rots.
        awaitRepair("repair does not end", this::isAtRest);
        holdsPasses = true;
        removeThePartnerOfARottenDisk(new TreeSet<>(ledger.snapshots.get("source").get(path)), () -> {
            awaitRepair("no verification begins", () -> heldPasses > 0);
            time.sleep(5 * SECOND);
            run(machine -> {
                restore(machine, "source", path).restoreAs(path);
                if (oneIn(2)) {
                    machine.program.fsync();
                }
                deleteSnapshot(machine, "source");
            });
            holdsPasses = false;
        });
    }

    @Override
    void beforeSweep(SweepStep step) {
        if (holdsPasses && step.getDisk().getResume().getSnapshot() != 0) {
            heldPasses++;
            while (holdsPasses) {
                time.sleep(SECOND);
            }
        }
    }

    // ---- the server's side

    /// Every claim arrives twice, and again after later commits of its mount.
    @Override
    Decision decide(ServerCore core, ServerState state, ServerRequest sent) {
        var request = altered(state, sent.toBuilder());
        var first = core.decide(request, time.nowNanos());
        var earlier = claimsByRid.getOrDefault(request.getRid(), List.of());
        if (!request.hasClaimBlocks()) {
            return request.hasCommitLog() && !earlier.isEmpty() ? first.then(core.decide(any(earlier), time.nowNanos())) : first;
        }
        claimsByRid.computeIfAbsent(request.getRid(), _ -> new ArrayList<>()).add(request);
        long repeatNr = request.getRequestNr() + (omits(Omission.RESTORE_REPEAT_GETS_FIRST_ANSWER) ? 1 : 0);
        var second = core.decide(request.toBuilder().setRequestNr(repeatNr).build(), time.nowNanos());
        if (!grants(first).equals(grants(second))) {
            throw new Violation(Kind.REPLAY, "a repeated claim gets %s after %s".formatted(grants(second), grants(first)));
        }
        var both = first.then(second);
        var all = BlocksClaimed.newBuilder().addAllBlocks(request.getClaimBlocks().getBlocksList());
        return !omits(Omission.RESTORE_TAKES_ONLY_KEPT_BLOCKS) ? both : new Decision(both.fences(), both.events(), both.sends().stream()
                .map(one -> !one.getReply().hasBlocksClaimed() ? one
                        : one.toBuilder().setReply(one.getReply().toBuilder().setBlocksClaimed(all)).build()).toList());
    }

    private static List<Extent> grants(Decision decision) {
        return decision.sends().stream().flatMap(one -> Extent.of(one.getReply().getBlocksClaimed().getBlocksList()).stream()).toList();
    }

    private ServerRequest altered(ServerState state, ServerRequest.Builder request) {
        var ended = request.getCommitLog().getEndedClaimsList();
        if (omits(Omission.RESTORE_TAKES_ONLY_KEPT_BLOCKS) && !ended.isEmpty()) {
            request.getCommitLogBuilder().clearEndedClaims()
                    .addAllEndedClaims(ended.stream().filter(nr -> state.claims().find(request.getRid(), nr).isPresent()).toList());
        }
        if (omits(Omission.RESTORE_ABANDONED_CLAIM_IS_FREED) && !ended.isEmpty()) {
            request.getCommitLogBuilder().clearDataFreed();
        }
        if (omits(Omission.RESTORE_RESTARTS_VERIFICATION) && request.hasClaimBlocks() && holdsPasses) {
            request.getClaimBlocksBuilder().setSnapshotNr(state.snapshots().lastNr());
        }
        return request.build();
    }

    @Override
    void journalled(List<ServerEvent> batch, ServerState state) {
        if (checkpointed == null) {
            checkpointed = original.replay(original.log);
        }
        boolean hasMetClaim = false;
        for (var event : batch) {
            hasMetClaim |= event.hasBlocksClaimed() || checkpointed.claims().all().findAny().isPresent();
            note(event);
            checkpointed.apply(event);
        }
        if (hasMetClaim) {
            var checkpoint = checkpointed.snapshot().toBuilder();
            checkpointed = ServerState.restore((omits(Omission.RESTORE_CHECKPOINT_HAS_CLAIMS) ? checkpoint.clearBlockClaims() : checkpoint)
                    .build());
            checkpointed.verify();
            if (!checkpointed.snapshot().equals(state.snapshot())) {
                throw new Violation(Kind.REPLAY, "checkpoints and a replay give another state at event " + state.eventNr());
            }
        }
    }

    private void note(ServerEvent event) {
        if (checkpointed.claims().all().anyMatch(claim -> claim.getRid() == event.getMountGone().getRid())) {
            count("claims of departed mounts");
        }
        if (checkpointed.claims().all().anyMatch(claim -> claim.getSnapshotNr() == event.getSnapshotDeleted())) {
            count("claims on deleted snapshots");
        }
        if (failsAtNextClaim && event.getBlocksClaimed().getBlocksCount() > 0) {
            failsAtNextClaim = false;
            time.after(upTo(2 * latencyNanos), time.always, () -> failBeside(event.getBlocksClaimed().getRid()));
        }
    }

    // ---- the oracle

    /// Of all committed files, the temporary ones too.
    private ExtentSet liveBlocks() {
        var live = new ExtentSet();
        var items = new StoredFiles(this, checkpointed).open(checkpointed.manifest()).scan(Key.MIN, Key.MAX);
        while (items.next()) {
            if (items.key().equals(Keys.extent(items.key().first(), items.key().second()))) {
                place(live, "live", Extents.decode(items.key(), items.value()).blocks());
            }
        }
        return live;
    }

    private static void place(ExtentSet placed, String state, Extent blocks) {
        if (placed.overlaps(blocks)) {
            throw new Violation(Kind.OVERLAP, "blocks %s are %s, and have another place as well".formatted(blocks, state));
        }
        placed.add(blocks);
    }

    private void requireInvariants() {
        var placed = liveBlocks();
        checkpointed.unusedData((state, blocks) -> place(placed, state, blocks));
        long first = checkpointed.geometry().getDataFirst();
        var lost = placed.outside(new Extent(first, checkpointed.pools().end(Role.DATA) - first));
        if (!lost.isEmpty()) {
            throw new Violation(Kind.SPACE, "nobody has blocks " + lost);
        }
        new StoredFiles(this, checkpointed).requireSnapshots();
    }

    private void requireAllSpaceBack() {
        original.running().forEach(machine -> machine.program.stopping = true);
        await("a program does not stop", () -> original.running().stream().allMatch(machine -> machine.program.hasStopped));
        requireInvariants();
        run(machine -> some(checkpointed.snapshots().count(), checkpointed.snapshots().all().toList())
                .forEach(snapshot -> deleteSnapshot(machine, snapshot.getName())));
        await("a claim does not end", () -> checkpointed.claims().all().findAny().isEmpty());
        long used = checkpointed.report().getData().getUsed() - checkpointed.geometry().getDataFirst();
        if (used != liveBlocks().blocks()) {
            throw new Violation(Kind.SPACE, "%d blocks are used without snapshots, and files have %s".formatted(used, liveBlocks()));
        }
    }
}
