package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SweepStep;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.persistence.DiskEvidence;
import dev.cairn.quorum.server.persistence.FirstState;
import dev.cairn.quorum.server.persistence.RecoveryChoice;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/// One history of a whole cluster: three machines with two disks each, or an only machine with three, and spare machines. Programs work
/// throughout. First one machine at a time fails, in some histories a disk rots while another is removed, and then an [Operator] errs.
/// docs/design/simulation.md says what is real, and what is checked.
///
/// Just after blocks were reused, a recovery without the machine that has the newest journal must find every file whole. It may lack
/// ten seconds of fsyncs, and none with one slot. A read may fail only after the operator has given up changes that touched its file or
/// moved chunks.
class ClusterHistory extends World {
    private static final int DRILLS = 6;
    /// Mounts keep a quarantine only while 256 MiB are free.
    private static final int DISK_BYTES = 256 << 20;
    /// Without a quarantine, only the barrier keeps freed blocks from being reused too early.
    private static final int SMALL_DISK_BYTES = 96 << 20;
    private static final long SETTLES_WITHIN_NANOS = 120 * SECOND;

    final Ledger ledger = new Ledger();
    final List<Machine> machines = IntStream.range(0, ADDRESSES).mapToObj(nr -> new Machine(this, nr)).toList();
    /// Programs change nothing that needs a disk.
    boolean onlyEmptyFiles;
    /// As many copies have rotted as the code bears, and machines fail as well. So a read may fail while another copy is out.
    boolean exceedsRedundancy;
    boolean inProduction;
    Quorum original;
    final Commands commands = new Commands(this);
    private final Operator operator = new Operator(this, commands);
    private final boolean onlyMachine;
    private final boolean rots;
    private final boolean playsProduction;
    private final boolean practisesARestore;
    private final int diskBytes;
    /// The next write of each of these stamps is garbled on its way.
    private final Set<Integer> toGarble = new HashSet<>();
    private long lastRid = 0x1000;
    private long lastEpochId;
    private int drillsLeft;
    private long drillAtNanos;

    ClusterHistory(long seed, Omission omission, Consumer<String> log) {
        super(seed, omission, 20, log);
        onlyMachine = seed % 3 == 0;
        practisesARestore = seed % 5 == 3;
        rots = seed % 4 == 2;
        playsProduction = seed % 7 % 2 == 1 && omission == Omission.NONE;
        diskBytes = seed % 4 == 1 && !onlyMachine ? SMALL_DISK_BYTES : DISK_BYTES;
    }

    boolean playsParity() {
        return false;
    }

    void installDisks(List<Machine> members) {
        for (var machine : members) {
            IntStream.range(0, onlyMachine ? 3 : 2).forEach(_ -> install(new OwnedDisk(this, machine, diskBytes)));
        }
    }

    BlockDevice dataOfAMount(BlockDevice data) {
        return data;
    }

    /// The slots have the batch, which has led to this state.
    void journalled(List<ServerEvent> batch, ServerState state) {}

    Decision decide(ServerCore core, ServerState state, ServerRequest request) {
        return core.decide(request, time.nowNanos());
    }

    /// Returns whether the program has spent its turn on a step of this kind of history.
    boolean playsOwnStep(Machine machine, String path) throws DeviceException {
        return false;
    }

    /// A scrub or a verification is about to make this step, and waits for the return.
    void beforeSweep(SweepStep step) {}

    long newRid() {
        return ++lastRid;
    }

    long newEpochId() {
        return ++lastEpochId;
    }

    List<OwnedDisk> ownedDisks() {
        return disks.stream().map(OwnedDisk.class::cast).toList();
    }

    boolean connects(Machine one, Machine other) {
        return cutUntil[one.nr][other.nr] <= time.nowNanos();
    }

    @Override
    void toServer(int from, ServerRequest request) {
        machines.get(from).report(request);
    }

    @Override
    VolumeDevice device(Disk disk) {
        return ((Machine) disk.node).directory.quorum.term.state.chunks().devices().stream()
                .filter(device -> device.getUuid().equals(disk.uuid)).findFirst().orElse(null);
    }

    @Override
    boolean wasCommitted(int stamp) {
        return ledger.isOfAFile(stamp);
    }

    /// The worst moment for a recovery is when the other replica of the block has just gone too.
    @Override
    void overwritten(int firstCell, int endCell) {
        if (drillsLeft > 0 && time.nowNanos() > drillAtNanos + SECOND) {
            drillsLeft--;
            drillAtNanos = time.nowNanos() + 2 * latencyNanos;
            // An event borrows the thread of some fiber, whose buffers may be in use.
            time.at(drillAtNanos, time.always, () -> time.spawn(time.always, this::drill));
        }
    }

    void sending(Link.Transfer transfer) {
        if (!toGarble.isEmpty()) {
            Arrays.setAll(transfer.stamps, i -> toGarble.remove(transfer.stamps[i]) ? cells.newDamage() : transfer.stamps[i]);
        }
    }

    void await(String what, BooleanSupplier condition) {
        if (!within(SETTLES_WITHIN_NANOS, condition)) {
            throw new Violation(Kind.STUCK, what + ". " + describeWaits());
        }
    }

    void awaitRepair(String failure, BooleanSupplier ended) {
        awaitRepair(failure, original.replay(original.log), ended);
    }

    @Override
    String describeWaits() {
        return "The mounts wait for " + machines.stream().filter(Machine::isUp).map(machine -> machine.mount.status().waits()).toList();
    }

    /// In three of seven histories, the first machine runs a light program and rolls snapshots from now on, as a site in production does.
    void perhapsEnterProduction() {
        inProduction = playsProduction;
    }

    boolean hasAllDisksIn(Quorum quorum) {
        return quorum.serves() && quorum.term.state.chunks().devices().stream()
                .allMatch(device -> !device.getOut() && device.getOpening() == disk(device.getUuid()).opening);
    }

    boolean isRepaired(Quorum quorum) {
        return hasAllDisksIn(quorum) && quorum.term.state.chunks().missing().isEmpty();
    }

    void awaitFsyncs(Quorum quorum) {
        quorum.running().forEach(machine -> machine.program.fsyncs = 0);
        await("a program does not get on", () -> quorum.running().stream().allMatch(machine -> machine.program.fsyncs > 0));
    }

    @Override
    void happen() {
        found();
        perhapsEnterProduction();
        drillsLeft = DRILLS;
        time.sleep(upTo(3 * SECOND));
        operator.backUp();
        failOneMachine();
        if (rots) {
            removeThePartnerOfARottenDisk();
        }
        drillsLeft = 0;
        time.sleep(3 * latencyNanos);
        drill();
        letTheOperatorErr();
    }

    void letTheOperatorErr() {
        if (practisesARestore) {
            operator.practiseARestore();
        }
        if (oneIn(4)) {
            operator.retireTheWrongMachine();
        } else if (!oneIn(3)) {
            operator.recoverFromSomeDisks();
            if (oneIn(2)) {
                letProgramsWork();
                operator.startForgottenMachines();
            }
        }
        for (int left = 2 + random.nextInt(3); left > 0; left--) {
            letProgramsWork();
            if (oneIn(3)) {
                operator.backUp();
            }
            operator.err();
        }
        letProgramsWork();
        checkTheEnd(operator.gatherAllDisks());
    }

    /// Mostly until each has something to lose. A program that lacks a majority or a disk never gets there.
    void letProgramsWork() {
        var running = machines.stream().filter(Machine::isUp).toList();
        within(oneIn(4) ? 0 : 12 * SECOND, () -> running.stream().allMatch(machine -> machine.program.fsyncs > 0));
        time.sleep(upTo(4 * SECOND));
    }

    /// The old machines start after all their disks have been recovered in a spare one.
    void startMachinesWithoutDisks() {
        onlyEmptyFiles = true;
        found();
        commands.down(original.running());
        ownedDisks().forEach(machines.getLast()::plugIn);
        commands.recover(machines.getLast(), ownedDisks(), false);
        machines.forEach(commands::up);
        time.sleep(6 * SECOND);
        commands.down(original.running());
        checkTheEnd(machines.getLast().directory.quorum);
    }

    /// An only machine loses all its disks while it runs. They come back, or a spare machine recovers them.
    void pullAllDisks(boolean comeBack) {
        onlyEmptyFiles = true;
        found();
        var machine = machines.getFirst();
        ownedDisks().forEach(machine::unplug);
        time.sleep(20 * SECOND);
        if (commands.manage(machine, ManageCopies.newBuilder().setSyncJournal(true)).isEmpty()) {
            throw new Violation(Kind.STUCK, "a server without disks takes no order");
        }
        var next = comeBack ? machine : machines.getLast();
        ownedDisks().forEach(next::plugIn);
        if (!comeBack) {
            original.term.end();
            time.sleep(10 * SECOND);
            commands.down(original.running());
            commands.recover(next, ownedDisks(), false);
            commands.up(next);
        }
        checkTheEnd(next.directory.quorum);
    }

    /// Both spaces begin on the first disk.
    VolumeGeometry firstSizes() {
        return VolumeGeometry.newBuilder().setMetadataBlocks(512).setDataBlocks(16_384).build();
    }

    void found() {
        var members = machines.subList(0, onlyMachine ? 1 : 3);
        installDisks(members);
        var geometry = VolumeGeometry.newBuilder().setFormat(Formats.NEWEST).setFsid(FSID).setMetadataFirst(4).setDataFirst(64)
                .mergeFrom(firstSizes()).build();
        original = new Quorum(this, FirstState.onDisks(geometry, disks.stream().map(disk -> disk.describe().clearGeneration().build())
                .toList()));
        for (var machine : members) {
            original.slots.add(machine.id);
            machine.directory = new Machine.Directory(machine.id, original, original.log, machine.pluggedIn());
            machine.start();
        }
        await("the disks do not come in", () -> isRepaired(original));
        awaitFsyncs(original);
    }

    void failOneMachine() {
        var machine = any(original.running());
        var disk = any(machine.disks);
        long nanos = upTo(8 * SECOND);
        switch (random.nextInt(7)) {
            case 0, 1 -> machine.die(oneIn(2), nanos);
            case 2 -> isolate(machine.nr, time.nowNanos() + nanos);
            case 3 -> original.term.end();
            case 4 -> disk.stallsUntil = time.nowNanos() + nanos;
            case 5 -> disk.callsToHold = 2;
            default -> disk.writesToFail = 3;
        }
        time.sleep(nanos + SECOND);
        disk.calm();
        awaitRepair("repair does not end", () -> isRepaired(original));
    }

    /// What a recovery would find if all power failed now, and the machine with the newest journal never came back.
    private void drill() {
        var evidence = new ArrayList<>(ownedDisks().stream().map(disk -> disk.evidence(disk.durable)).toList());
        var newest = disk(Collections.max(evidence,
                Comparator.comparing(one -> one.replica().map(replica -> replica.state().eventNr()).orElse(0L))).uuid());
        evidence.removeIf(one -> onlyMachine ? newest.equals(disk(one.uuid())) : newest.node.equals(disk(one.uuid()).node));
        recover(evidence, List.of());
    }

    /// What a recovery would find if all power failed now, and these disks never came back.
    void recoverWithout(List<Disk> lost) {
        say(() -> "a drill without " + lost);
        recover(ownedDisks().stream().filter(disk -> !lost.contains(disk)).map(disk -> disk.evidence(disk.durable)).toList(), lost);
    }

    private void recover(List<DiskEvidence> evidence, List<Disk> lost) {
        var choice = new RecoveryChoice(evidence, Optional.empty(), Set.of());
        if (!choice.hasJournal() || !choice.rivals().isEmpty() || choice.chosen().damaged()) {
            throw new Violation(Kind.UNRECOVERABLE, "the disks that are left have no sound journal, or several");
        }
        var state = choice.chosen().state();
        new StoredFiles(this, state, lost).requireReadable(Kind.UNRECOVERABLE, _ -> false);
        ledger.requirePromised(Kind.UNRECOVERABLE, ledger.contents(state), time.nowNanos() - (onlyMachine ? 0 : 10 * SECOND));
        count("drills");
    }

    /// The new replica of one block is bad as well. Repair has no checksums, so only the verification saves the last good one.
    private void removeThePartnerOfARottenDisk() {
        await("no file is archived", () -> isRepaired(original) && !archivedStamps().isEmpty());
        removeThePartnerOfARottenDisk(archivedStamps(), () -> {});
    }

    /// @param archived the stamps that rot
    /// @param meanwhile runs when the removal has begun
    void removeThePartnerOfARottenDisk(Set<Integer> archived, Runnable meanwhile) {
        int chosen = any(List.copyOf(archived));
        var holders = new ArrayList<>(disks.stream().filter(disk -> IntStream.of(disk.cached).anyMatch(cell -> cell == chosen)).toList());
        if (holders.size() < 2) {
            throw new AssertionError("only %s has the block that is to rot".formatted(holders));
        }
        Collections.shuffle(holders, random);
        var rotten = holders.getFirst();
        var partner = holders.getLast();
        say(() -> "%s rots, and %s is removed".formatted(rotten, partner));
        drillsLeft = 0;
        // A cell of the journal may look like a stamp, and no scrub heals it.
        IntStream.range(0, (int) (device(rotten).getEndByte() / Block.CELL_BYTES))
                .filter(cell -> rotten.cached[cell] != 0 && archived.contains(rotten.cached[cell])).forEach(rotten::rot);
        toGarble.add(chosen);
        var removal = ManageCopies.newBuilder().addRemove(device(partner).getNr());
        // The server refuses the order while a slow disk is out, and the operator then repeats it.
        await("the removal is refused", () -> device(partner) == null || commands.manage(machines.getFirst(), removal).isPresent());
        meanwhile.run();
        if (oneIn(2)) {
            time.sleep(upTo(5 * SECOND));
            rotten.node.die(true, upTo(3 * SECOND));
        }
        awaitRepair("the removal does not end", () -> rotten.node.isUp() && isRepaired(original) && device(partner) == null);
        new StoredFiles(this, original.replay(original.log)).requireReadable(Kind.GOOD_COPY_DROPPED, _ -> false);
        var mount = any(original.running()).mount;
        var complete = new AtomicBoolean();
        mount.spawn(() -> complete.set(mount.scrubber.scrub(device(rotten).getNr())));
        awaitRepair("the scrub does not heal the rest", () -> complete.get() && isRepaired(original)
                && IntStream.of(rotten.cached).noneMatch(cell -> cell < 0));
        count("healed disks");
    }

    Set<Integer> archivedStamps() {
        return original.log.contents().files().entrySet().stream().filter(file -> file.getKey().contains(FileProgram.ARCHIVED))
                .flatMap(file -> file.getValue().stream()).collect(Collectors.toCollection(TreeSet::new));
    }

    void checkTheEnd(Quorum last) {
        ledger.requirePromised(Kind.SILENT_LOSS, last.log.contents(), time.nowNanos());
        await("the disks do not come in", () -> hasAllDisksIn(last));
        if (ledger.excusesMetadata(last.log.contents()) && !new StoredFiles(this, last.replay(last.log)).problems().isEmpty()) {
            count("volumes that need a repair after a warning");
            return;
        }
        awaitFsyncs(last);
        awaitRepair("repair does not end", last.replay(last.log), () -> isRepaired(last));
        var files = new StoredFiles(this, last.replay(last.log));
        files.requireReadable(Kind.SILENT_LOSS, path -> ledger.excuses(last.log.contents(), path));
        if (!files.problems().isEmpty()) {
            throw new Violation(Kind.SILENT_LOSS, "the check finds " + files.problems());
        }
        count("clean checks");
    }
}
