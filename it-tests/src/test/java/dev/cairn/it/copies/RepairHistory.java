package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import com.google.protobuf.TextFormat;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DiskStamp;
import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.IntSupplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/// A whole cluster whose faults overlap, with commands between them. Nothing waits for a repair, most clusters have no spare disk, and
/// each seed plays only some kinds of [Event]. [Redundancy] checks each drop and each overwrite.
final class RepairHistory extends ClusterHistory {
    private static final int DISK_BYTES = 96 << 20;
    private static final List<Code> CODES =
            List.of(new Code(4, 2), Code.replicas(2), new Code(2, 1), new Code(4, 2), Code.replicas(3), new Code(2, 2), new Code(2, 2));

    private enum Event {
        MACHINE_LEAVES, DISK_LEAVES, ALL_RETURN, ROT, DISK_DIES, OLD_IMAGE, SERVER_DIES, GRACE_PERIOD_ENDS,
        SCRUB, JOIN, ADD_DISK, REMOVE_DISK, CONVERT
    }

    private final Redundancy redundancy = new Redundancy(this);
    private final ChunkMap map = redundancy.map;
    private final Code firstCode;
    private final boolean mayHaveSpare;
    private final Consumer<RepairHistory> faults;
    private final List<Event> events = new ArrayList<>(List.of(any(List.of(Event.MACHINE_LEAVES, Event.DISK_LEAVES)), Event.ROT));
    private final List<OwnedDisk> pulled = new ArrayList<>();
    private Machine absent;
    private OwnedDisk imaged;
    private int[] image;

    RepairHistory(long seed, Omission omission, Consumer<String> log) {
        this(seed, omission, log, CODES.get(Math.floorMod(seed, CODES.size())), true, RepairHistory::playRandomEvents);
    }

    RepairHistory(long seed, Omission omission, Consumer<String> log, Code code, boolean mayHaveSpare, Consumer<RepairHistory> faults) {
        super(seed, omission, log);
        this.faults = faults;
        this.mayHaveSpare = mayHaveSpare;
        firstCode = code;
        int rarity = 2 + random.nextInt(2);
        for (var event : Event.values()) {
            events.addAll(Collections.nCopies(oneIn(rarity) ? 1 + random.nextInt(2) : 0, event));
        }
    }

    @Override
    boolean playsParity() {
        return true;
    }

    @Override
    void installDisks(List<Machine> members) {
        int count = members.size() * Math.ceilDiv(firstCode.width(), members.size()) + (mayHaveSpare && oneIn(3) ? 1 : 0);
        for (int i = 0; i < count; i++) {
            install(new OwnedDisk(this, members.get(i % members.size()), DISK_BYTES));
        }
    }

    @Override
    void journalled(List<ServerEvent> batch, ServerState state) {
        if (map.version() == 0) {
            map.apply(state.chunks().toMessage());
        } else {
            batch.stream().filter(ServerEvent::hasChunkMapChanged).map(ServerEvent::getChunkMapChanged).forEach(redundancy::follow);
        }
    }

    @Override
    boolean wasCommitted(int stamp) {
        return Cells.isOfData(stamp);
    }

    @Override
    void overwritten(int firstCell, int endCell) {
        redundancy.requireYield();
    }

    @Override
    void happen() {
        found();
        order(ManageCopies.newBuilder().setPolicy(firstCode.applyTo(map.policy().toBuilder())));
        within(60 * SECOND, () -> isAtRest() && !watchArchive().isEmpty());
        awaitRepair("the first conversion does not end", this::isAtRest);
        imaged = any(ownedDisks());
        image = imaged.durable.clone();
        time.sleep(7 * SECOND);
        faults.accept(this);
        endTheFaults();
        redundancy.requireNoSpread();
        new StoredFiles(this, original.replay(original.log)).requireSnapshots();
        checkTheEnd(original);
    }

    private void playRandomEvents() {
        perhapsEnterProduction();
        if (oneIn(2)) {
            play(events.getFirst());
        }
        for (int left = 5 + random.nextInt(6); left > 0; left--) {
            var event = any(events);
            say(() -> "next: " + event);
            await("no server is elected", original::serves);
            watchArchive();
            play(event);
            time.sleep(upTo(oneIn(2) ? 2 * SECOND : 20 * SECOND));
        }
    }

    private List<Block> watchArchive() {
        var archived = archivedStamps();
        redundancy.blocks = new StoredFiles(this, original.replay(original.log)).blocks().stream()
                .filter(block -> block.stamps().length == Block.DATA_CELLS && archived.contains(block.stamps()[0])).toList();
        return redundancy.blocks;
    }

    private void play(Event event) {
        var disk = any(ownedDisks());
        switch (event) {
            case MACHINE_LEAVES -> switchOff((Machine) disk.node);
            case DISK_LEAVES -> pull(disk);
            case ALL_RETURN -> bringAllBack();
            case ROT -> redundancy.rot(disk);
            case DISK_DIES -> destroy(disk);
            case OLD_IMAGE -> restoreImage();
            case SERVER_DIES -> original.term.end();
            case GRACE_PERIOD_ENDS -> order(ManageCopies.newBuilder().setPolicy(map.policy().toBuilder().setRebuildAfterSeconds(5)));
            case SCRUB -> scrub();
            case JOIN -> join(() -> oneIn(3) ? 2 : 1);
            case ADD_DISK -> addDisk(any(original.running()));
            case REMOVE_DISK -> remove(disk);
            case CONVERT -> convert(any(CODES));
        }
    }

    private void order(ManageCopies.Builder order) {
        commands.manage(any(original.running()), order);
    }

    private boolean works(Disk disk) {
        return disk.node.isUp() && disk.node.disks.contains(disk) && device(disk) != null && !device(disk).getOut();
    }

    private boolean isAtRest() {
        return isRepaired(original) && map.chunksWithLeavingCopies().isEmpty()
                && map.devices().stream().noneMatch(device -> device.getVerifyAll() || device.getVerifyAgain() || device.getRemoving())
                && map.chunks(Role.DATA).stream().noneMatch(chunk -> chunk.hasOtherCodeThan(Spread.code(map.policy()).k()));
    }

    // ---- faults

    private void switchOff(Machine machine) {
        if (absent == null && original.running().size() > 2) {
            boolean bearable = isAtRest() && disks.stream().allMatch(this::works)
                    && !map.areNeeded(machine.disks.stream().map(disk -> device(disk).getNr()).collect(Collectors.toSet()));
            absent = machine;
            machine.stop(oneIn(2));
            if (bearable) {
                awaitFsyncs(original);
                count("fsyncs without a machine");
            }
        }
    }

    private void pull(OwnedDisk disk) {
        if (works(disk) && pulled.size() < Spread.code(map.policy()).m()) {
            ((Machine) disk.node).unplug(disk);
            pulled.add(disk);
        }
    }

    private void bringAllBack() {
        if (absent != null && !commands.up(absent)) {
            throw new Violation(Kind.STUCK, absent + " cannot return");
        }
        absent = null;
        pulled.forEach(disk -> ((Machine) disk.node).plugIn(disk));
        pulled.clear();
    }

    /// A write that is not reported yet may be on this disk alone.
    private boolean bears(OwnedDisk disk, int[] cells) {
        return works(disk) && original.running().stream().map(machine -> machine.mount.chunks())
                .allMatch(chunks -> chunks.reports().isEmpty() && chunks.settledVersion() == original.term.state.chunks().version())
                && redundancy.bears(disk, cells, this::works);
    }

    private void destroy(OwnedDisk disk) {
        if (bears(disk, new int[disk.cached.length])) {
            say(() -> disk + " is destroyed");
            count("dead disks");
            var machine = (Machine) disk.node;
            machine.unplug(disk);
            machine.directory.disks.remove(disk);
            disk.destroyed = true;
            await("a dead disk does not go out", () -> device(disk) == null || device(disk).getOut());
        }
    }

    private boolean restoreImage() {
        boolean possible = bears(imaged, image) && DiskStamp.read(imaged.direct(image), FSID).generation() < device(imaged).getGeneration();
        if (possible) {
            say(() -> imaged + " is replaced by an old image");
            count("old images");
            var machine = (Machine) imaged.node;
            machine.unplug(imaged);
            List.of(imaged.cached, imaged.durable).forEach(cells -> System.arraycopy(image, 0, cells, 0, image.length));
            machine.plugIn(imaged);
            await("an old image does not come in",
                    () -> device(imaged) == null || (works(imaged) && device(imaged).getOpening() == imaged.opening));
        }
        return possible;
    }

    // ---- scripts of known faults

    void joinWhileAMachineIsOff() {
        switchOff(machines.get(2));
        time.sleep(12 * SECOND);
        join(() -> 1);
        time.sleep(30 * SECOND);
    }

    void loseADiskDuringARemoval() {
        addDisk(machines.getFirst());
        order(ManageCopies.newBuilder().addRemove(device(disks.getFirst()).getNr())
                .setPolicy(map.policy().toBuilder().setRebuildAfterSeconds(5)));
        pull(ownedDisks().get(1));
        time.sleep(60 * SECOND);
    }

    void rotDuringAnAbsence() {
        pull(ownedDisks().getFirst());
        int before = watchArchive().size();
        await("nothing is archived", () -> watchArchive().size() > before + 3);
        disks.subList(1, disks.size()).forEach(redundancy::rot);
    }

    void scrubWithoutEachDisk() {
        await("nothing is archived", () -> watchArchive().size() > 2);
        for (var disk : ownedDisks()) {
            pull(disk);
            disks.stream().filter(this::works).limit(1).forEach(redundancy::rot);
            scrub();
            bringAllBack();
            awaitRepair("repair does not end", this::isAtRest);
        }
    }

    void scrubWithoutALostDisk() {
        var lost = ownedDisks().getLast();
        pull(lost);
        await("the disk does not go out", () -> device(lost).getOut());
        order(ManageCopies.newBuilder().addReplaced(device(lost).getNr()));
        await("the disk is not declared lost", () -> Availability.isDeclaredLost(device(lost)));
        var mount = original.running().getFirst().mount;
        for (var disk : disks.stream().filter(this::works).toList()) {
            var isComplete = new CompletableFuture<Boolean>();
            mount.spawn(() -> isComplete.complete(mount.scrubber.scrub(device(disk).getNr())));
            if (!within(20 * SECOND, isComplete::isDone)) {
                throw new Violation(Kind.STUCK, "the scrub of " + disk + " waits for a lost disk");
            }
            count(isComplete.join() ? "complete passes" : "incomplete passes");
        }
    }

    void restoreAnImageBesideRot() {
        await("nothing is archived", () -> watchArchive().size() > 2);
        imaged = (OwnedDisk) disk(map.device(redundancy.chunk(redundancy.blocks.getFirst()).copies().getFirst().device()).getUuid());
        image = imaged.durable.clone();
        await("nothing rots", () -> {
            disks.stream().filter(disk -> disk != imaged).forEach(redundancy::rot);
            return redundancy.damage().size() >= redundancy.blocks.size();
        });
        await("the image cannot be restored", this::restoreImage);
    }

    // ---- commands

    private void scrub() {
        time.sleep(8 * SECOND);
        if (redundancy.damage().isEmpty()) {
            redundancy.rot(any(disks));
        }
        var damage = redundancy.damage().stream().filter(bad -> redundancy.isHealable(bad.block())).toList();
        var chunks = List.copyOf(map.chunks(Role.DATA));
        var out = map.devices().stream().filter(VolumeDevice::getOut).map(VolumeDevice::getNr).collect(Collectors.toSet());
        // Before a commit only its mount knows that an absent disk is needed, and a scrub waits for the commits of all mounts.
        boolean awaitsDisk = original.running().stream().flatMap(machine -> machine.mount.status().waits().stream())
                .anyMatch(wait -> wait.what().contains("has a needed fragment or replica"));
        if (damage.isEmpty() || map.areNeeded(out) || awaitsDisk) {
            return;
        }
        var mount = any(original.running()).mount;
        var passes = new AtomicInteger(map.devices().size());
        for (var device : map.devices()) {
            mount.spawn(() -> {
                mount.scrubber.scrub(device.getNr());
                passes.decrementAndGet();
            });
        }
        awaitRepair("the scrub does not end", () -> passes.get() == 0);
        time.sleep(3 * SECOND);
        for (var bad : redundancy.damage()) {
            // A chunk that moves meanwhile is left to its verification.
            if (damage.contains(bad) && chunks.contains(redundancy.chunk(bad.block()))) {
                throw new Violation(Kind.UNHEALED, "a scrub has not reported " + bad);
            }
        }
        count(out.isEmpty() ? "scrubs" : "degraded scrubs");
    }

    /// As a real join, it takes a machine that is off for dead.
    private void join(IntSupplier diskCount) {
        var machine = machines.getLast();
        if (machine.directory != null || original.slots.size() == 1) {
            return;
        }
        IntStream.range(0, diskCount.getAsInt()).forEach(_ -> install(new OwnedDisk(this, machine, DISK_BYTES)));
        commands.join(machine, original, false);
        await("the new machine's disks are not added", () -> machine.disks.stream().allMatch(disk -> device(disk) != null));
        if (absent != null) {
            count("joins during an absence");
            order(ManageCopies.newBuilder().addAllReplaced(map.devices().stream().filter(device -> device.getNodeId().equals(absent.id))
                    .map(VolumeDevice::getNr).toList()));
        }
    }

    private void addDisk(Machine machine) {
        await("no server is elected", original::serves);
        var disk = install(new OwnedDisk(this, machine, DISK_BYTES));
        machine.unplug(disk);
        commands.addDevice(machine, disk, false);
        await("a new disk is not added", () -> device(disk) != null);
    }

    /// Replicas follow the number of machines, so no machine loses its last disk.
    private void remove(OwnedDisk disk) {
        if (works(disk) || (disk.destroyed && device(disk) != null && disk.node.isUp())) {
            if (stayingDisks(disk.node) <= (original.slots.size() == 1 ? 3 : 1) || oneIn(2)) {
                addDisk((Machine) disk.node);
            }
            if (device(disk) != null) {
                order(ManageCopies.newBuilder().addRemove(device(disk).getNr()));
            }
        }
    }

    private long stayingDisks(Node node) {
        return map.devices().stream().filter(device -> device.getNodeId().equals(node.id) && !device.getRemoving()).count();
    }

    private void convert(Code code) {
        if (map.devices().stream().filter(device -> !device.getRemoving()).count() >= code.width()) {
            order(ManageCopies.newBuilder().setPolicy(code.applyTo(map.policy().toBuilder())));
        }
    }

    private void endTheFaults() {
        say(() -> "next: the end");
        bringAllBack();
        var dead = ownedDisks().stream().filter(disk -> disk.destroyed).toList();
        dead.forEach(disk -> addDisk((Machine) disk.node));
        await("a disk does not return", () -> disks.stream().allMatch(disk -> disk.destroyed || device(disk) == null || works(disk)));
        order(ManageCopies.newBuilder().addAllRemove(dead.stream().map(this::device).filter(Objects::nonNull).map(VolumeDevice::getNr)
                .toList()));
        awaitRepair("repair does not end", this::isAtRest);
    }

    @Override
    String describeWaits() {
        return super.describeWaits() + map.devices().stream().map(TextFormat.printer().emittingSingleLine(true)::printToString).toList()
                + map.chunksWithLeavingCopies();
    }
}
