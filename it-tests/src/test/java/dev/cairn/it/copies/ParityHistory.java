package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ChunkCopies;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// A whole cluster that is converted to parity under its programs, fails, rots and is scrubbed. Then it has one of the [Ending]s.
/// Until an [Operator] errs, [Fragments] checks each commit, each change of the map and each overwrite.
///
/// These histories and the scripted ones with parity hold seven invariants:
///
/// 1. At least k fragments count for a committed block, and every k of them decode to its bytes, also through a power cut.
/// 2. No write, discard or job changes such a fragment.
/// 3. With up to m fragments bad or absent, a read gives the right bytes.
/// 4. What `survives` allows loses nothing, also in a conversion and in a recovery from the disks.
/// 5. After a scrub or a verification all fragments agree, and no drop lowers the protection.
/// 6. A full volume with m disks out takes exactly as many blocks as were freed.
/// 7. When the faults stop, every mount commits, repair and conversion end, and the planner rests.
final class ParityHistory extends ClusterHistory {
    private static final int DISK_BYTES = 128 << 20;

    private enum Ending { OPERATOR_ERRS, FILL, BACK_TO_REPLICAS, DEAD_DISK, ANOTHER_CODE }

    private final ChunkMap map = new ChunkMap();
    private final Fragments fragments = new Fragments(this, map);
    private final Code firstCode;
    private final Ending ending;
    /// Mounts do not keep off the sectors of committed blocks, as on a volume that is nearly full.
    private final boolean sharesSectors = oneIn(2);
    private Code code = Code.replicas(2);
    /// Of the files and the snapshots. Null once the operator has come.
    private List<Block> committed = List.of();

    ParityHistory(long seed, Omission omission, Consumer<String> log) {
        super(seed, omission, log);
        firstCode = Fragments.CODES.get(Math.floorMod(seed, Fragments.CODES.size()));
        ending = Ending.values()[Math.floorMod(seed, Ending.values().length)];
    }

    @Override
    boolean playsParity() {
        return true;
    }

    @Override
    void installDisks(List<Machine> members) {
        int count = members.size() * Math.ceilDiv(firstCode.width(), members.size()) + random.nextInt(2);
        for (int i = 0; i < count; i++) {
            install(new OwnedDisk(this, members.get(i % members.size()), DISK_BYTES));
        }
    }

    @Override
    BlockDevice dataOfAMount(BlockDevice data) {
        return new ForwardingDevice(data) {
            @Override
            public int sectorBlocks(long byteOffset) {
                return sharesSectors ? 1 : data.sectorBlocks(byteOffset);
            }

            @Override
            public boolean acceptsPartialWrite(long byteOffset) {
                return omits(Omission.PARITY_BLOCK_NEVER_CHANGES) || data.acceptsPartialWrite(byteOffset);
            }

            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                long keptBytes = omits(Omission.PARITY_BLOCK_NEVER_CHANGES) ? byteOffset % blockBytes() : 0;
                var whole = keptBytes == 0 ? from : Arena.ofAuto().allocate(blockBytes(), blockBytes());
                if (keptBytes > 0) {
                    data.read(byteOffset - keptBytes, whole);
                    whole.asSlice(keptBytes).copyFrom(from);
                }
                data.write(byteOffset - keptBytes, whole);
            }
        };
    }

    @Override
    void journalled(List<ServerEvent> batch, ServerState state) {
        if (committed == null) {
            return;
        }
        var deltas = batch.stream().filter(ServerEvent::hasChunkMapChanged).map(ServerEvent::getChunkMapChanged).toList();
        (map.version() == 0 ? List.of(state.chunks().toMessage()) : deltas).forEach(map::apply);
        var changed = deltas.stream().flatMap(ParityHistory::blocksIn).map(Extent::of).toList();
        var before = Set.copyOf(committed);
        if (batch.stream().anyMatch(event -> event.getLogRecorded().hasRun() || event.hasSnapshotDeleted())) {
            committed = new StoredFiles(this, state).blocks();
        }
        committed.stream().filter(block -> !before.contains(block)
                || changed.stream().anyMatch(blocks -> blocks.start() <= block.nr() && block.nr() < blocks.end()))
                .forEach(fragments::requireCommitted);
    }

    private static Stream<dev.cairn.proto.Extent> blocksIn(ChunkMapDelta delta) {
        return Stream.concat(delta.getChunksList().stream().map(ChunkCopies::getBlocks),
                Stream.of(delta.getMissedList(), delta.getClearedList()).flatMap(List::stream)
                        .flatMap(one -> one.getBlocksList().stream()));
    }

    /// Parity may look like any stamp.
    @Override
    boolean wasCommitted(int stamp) {
        return Cells.isOfData(stamp);
    }

    @Override
    void overwritten(int firstCell, int endCell) {
        if (committed != null) {
            committed.stream().filter(block -> map.chunkAt(Role.DATA, block.nr()).copies().stream().anyMatch(copy ->
                    Oracle.cell(copy, block.nr()) < endCell && Oracle.cell(copy, block.nr() + 1) > firstCell))
                    .forEach(fragments::requireCommitted);
        }
    }

    @Override
    void happen() {
        found();
        perhapsEnterProduction();
        time.sleep(upTo(6 * SECOND));
        if (!convert(firstCode)) {
            throw new Violation(Kind.STUCK, "%d disks do not get the code %s".formatted(disks.size(), firstCode));
        }
        failOneMachine();
        loseAllPower();
        drill();
        scrub();
        switch (ending) {
            case OPERATOR_ERRS -> {
                committed = null;
                letTheOperatorErr();
                return;
            }
            case FILL -> fill();
            case BACK_TO_REPLICAS -> convert(Code.replicas(2));
            case DEAD_DISK -> replaceADeadDisk();
            case ANOTHER_CODE -> convert(any(Fragments.CODES));
        }
        new StoredFiles(this, original.replay(original.log)).requireSnapshots();
        checkTheEnd(original);
    }

    /// Returns false if the server refuses.
    private boolean convert(Code wanted) {
        say(() -> "the operator converts from %s to %s".formatted(code, wanted));
        boolean rots = wanted.k() != code.k() && oneIn(2);
        if (rots) {
            fragments.spoil(committed, some(code.m(), disks), true);
        }
        var policy = wanted.applyTo(map.policy().toBuilder());
        if (commands.manage(machines.getFirst(), ManageCopies.newBuilder().setPolicy(policy)).isEmpty()) {
            return false;
        }
        time.sleep(upTo(4 * SECOND));
        exceedsRedundancy = rots;
        switch (random.nextInt(rots ? 2 : 3)) {
            case 0 -> failOneMachine();
            case 1 -> loseAllPower();
            default -> recoverWithout(some(Math.min(code.m(), wanted.m()), disks));
        }
        awaitRepair("the conversion to %s does not end".formatted(wanted), () -> isRepaired(original)
                && map.chunks(Role.DATA).stream().allMatch(chunk -> hasForm(chunk, wanted)));
        exceedsRedundancy = false;
        committed.forEach(fragments::requireHealed);
        new StoredFiles(this, original.replay(original.log)).requireReadable(Kind.GOOD_COPY_DROPPED, _ -> false);
        disks.forEach(Disk::calm);
        code = wanted;
        count(wanted.hasParity() ? "conversions to parity" : "conversions to replicas");
        return true;
    }

    private static boolean hasForm(Chunk chunk, Code form) {
        return chunk.copies().size() == form.width() && chunk.copies().stream().allMatch(copy -> copy.k() == form.k())
                && chunk.copies().stream().map(Copy::device).distinct().count() == form.width();
    }

    private void loseAllPower() {
        var members = original.running();
        members.forEach(machine -> machine.die(true, upTo(2 * SECOND)));
        awaitRepair("repair does not end", () -> members.stream().allMatch(Machine::isUp) && isRepaired(original));
        awaitFsyncs(original);
    }

    /// Any m disks may go, or a machine if the code allows that. The disks' journal first has to learn that the repair has ended.
    private void drill() {
        awaitRepair("repair does not end", () -> isRepaired(original));
        commands.manage(machines.getFirst(), ManageCopies.newBuilder().setSyncJournal(true));
        for (int left = 3; left > 0; left--) {
            time.sleep(upTo(2 * SECOND));
            var members = original.running();
            recoverWithout(members.size() * code.m() >= code.width() && oneIn(2) ? any(members).disks : some(code.m(), disks));
        }
    }

    /// Rot behind a file's end passes the checksum, so a scrub has to compare the fragments.
    private void scrub() {
        var blocks = committed;
        fragments.spoil(blocks, some(code.m(), disks), true);
        new StoredFiles(this, original.replay(original.log)).requireReadable(Kind.UNREADABLE, _ -> false);
        var mount = any(original.running()).mount;
        var complete = new AtomicBoolean();
        mount.spawn(() -> complete.set(disks.stream().allMatch(disk -> mount.scrubber.scrub(device(disk).getNr()))));
        awaitRepair("the scrub does not end", complete::get);
        time.sleep(3 * SECOND);
        awaitRepair("the scrub's repair does not end", () -> isRepaired(original));
        blocks.stream().filter(committed::contains).forEach(fragments::requireHealed);
        count("scrubs");
        // Bad sectors may be left under blocks that were freed meanwhile, and the next stage counts its own losses.
        disks.forEach(Disk::calm);
        drill();
    }

    /// Other disks have rotted, so the rebuild computes wrong fragments, which its verification has to find.
    private void replaceADeadDisk() {
        var victims = some(code.m(), ownedDisks());
        var dead = victims.getFirst();
        var machine = (Machine) dead.node;
        var blocks = committed.stream().filter(block -> map.chunkAt(Role.DATA, block.nr()).isOn(device(dead).getNr())).toList();
        fragments.spoil(blocks, victims, false);
        machine.unplug(dead);
        var spare = install(new OwnedDisk(this, machine, DISK_BYTES));
        machine.unplug(spare);
        commands.addDevice(machine, spare, false);
        await("the disks do not change places", () -> device(dead).getOut() && device(spare) != null);
        commands.manage(machine, ManageCopies.newBuilder().addRemove(device(dead).getNr()));
        awaitRepair("the rebuild does not end",
                () -> device(dead) == null && isRepaired(original) && map.devices().stream().noneMatch(VolumeDevice::getVerifyAll));
        blocks.stream().filter(committed::contains).forEach(fragments::requireHealed);
        count("rebuilds");
    }

    private void fill() {
        var members = original.running();
        members.forEach(machine -> machine.program.stopping = true);
        await("a program does not stop", () -> members.stream().allMatch(machine -> machine.program.hasStopped));
        var filler = new Filler(this, members.getFirst().program);
        onTheFirstMount("the fill does not end", filler::fill);
        var pulled = some(code.m(), ownedDisks());
        pulled.forEach(disk -> ((Machine) disk.node).unplug(disk));
        onTheFirstMount("a full volume takes no deletion or write without " + pulled, filler::reuseEveryOtherBlock);
        pulled.forEach(disk -> ((Machine) disk.node).plugIn(disk));
        onTheFirstMount("the filling cannot be deleted", filler::empty);
        time.sleep(3 * SECOND);
        members.forEach(machine -> machine.program = new FileProgram(this, machine.mount));
        count("fills");
    }

    private void onTheFirstMount(String failure, Runnable work) {
        var done = new AtomicBoolean();
        machines.getFirst().mount.spawn(() -> {
            work.run();
            done.set(true);
        });
        await(failure, done::get);
    }
}
