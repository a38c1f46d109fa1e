package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.MILLI;

import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.DiskScrub;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/// A machine of a [ClusterHistory]: a state directory, the disks that are plugged in, and while its node runs, a mount with a program.
final class Machine extends Node {
    static final class Directory {
        final String nodeId;
        final Quorum quorum;
        /// Each with whether the volume has had it.
        final Map<OwnedDisk, Boolean> disks = new LinkedHashMap<>();
        /// What its slot has; null before the slot has heard a leader.
        Quorum.Log log;
        List<DiskScrub> verifications = List.of();

        Directory(String nodeId, Quorum quorum, Quorum.Log log, List<OwnedDisk> given) {
            this.nodeId = nodeId;
            this.quorum = quorum;
            this.log = log;
            given.forEach(disk -> disks.put(disk, false));
        }

        Directory backup() {
            var copy = new Directory(nodeId, quorum, log, List.of());
            copy.disks.putAll(disks);
            copy.verifications = verifications;
            return copy;
        }

        Optional<ServerState> journal() {
            return Optional.ofNullable(log).map(quorum::replay);
        }
    }

    final List<Directory> backups = new ArrayList<>();
    /// Null on a spare machine.
    Directory directory;
    RealMount mount;
    FileProgram program;
    private final ClusterHistory world;

    Machine(ClusterHistory world, int nr) {
        super(world, nr);
        this.world = world;
    }

    @Override
    public String toString() {
        return "machine " + nr;
    }

    List<OwnedDisk> pluggedIn() {
        return world.ownedDisks().stream().filter(disk -> disk.node == this).toList();
    }

    /// Those that a start would open.
    List<OwnedDisk> namedDisks() {
        return pluggedIn().stream().filter(directory.disks::containsKey).toList();
    }

    boolean isServed() {
        return isUp() && directory.quorum.serves();
    }

    boolean isBehindItsMarks() {
        return namedDisks().stream().map(disk -> disk.mark).anyMatch(mark -> mark != null && mark.quorum() == directory.quorum
                && mark.slot().equals(directory.nodeId) && mark.length() > directory.log.length());
    }

    @Override
    void start() {
        id = directory.nodeId;
        disks.clear();
        disks.addAll(namedDisks());
        world.say(() -> "%s starts as %s of history %s, with %s".formatted(this, id, directory.quorum.history, disks));
        super.start();
    }

    @Override
    void started() {
        mount = new RealMount(world, this);
        program = new FileProgram(world, mount);
        world.time.after(500 * MILLI, process, this::reconcileDisks);
    }

    @Override
    void stopped() {
        mount.dead = true;
        if (directory.quorum.serves() && directory.quorum.term.node() == this) {
            directory.quorum.term.end();
        }
    }

    /// As `OwnDisks`: has new disks added, forgets removed ones, and marks the slot's progress.
    private void reconcileDisks() {
        for (var disk : isServed() ? namedDisks() : List.<OwnedDisk>of()) {
            if (world.device(disk) != null) {
                directory.disks.put(disk, true);
            } else if (directory.disks.get(disk)) {
                directory.disks.remove(disk);
                unplug(disk);
            } else {
                order(ManageCopies.newBuilder().addAdd(disk.describe().clearOpening().clearGeneration()), _ -> {});
            }
            if (directory.log != null && disk.isAdmitted()) {
                disk.mark = new OwnedDisk.Mark(directory.quorum, id, directory.log.length());
            }
        }
        world.time.after(500 * MILLI, process, this::reconcileDisks);
    }

    void unplug(OwnedDisk disk) {
        disks.remove(disk);
        disk.close(true);
    }

    /// A running node finds a disk that it has missed.
    void plugIn(OwnedDisk disk) {
        disk.node = this;
        if (isUp() && directory.disks.containsKey(disk) && !disks.contains(disk)) {
            disks.add(disk);
            disk.open();
        }
    }

    void ask(Scheduler.Life asker, ServerRequest request, Consumer<ServerMessage> answers) {
        if (directory.quorum.serves()) {
            directory.quorum.term.ask(this, asker, request, answers);
        }
    }

    void order(ManageCopies.Builder order, Consumer<ServerReply> answer) {
        ask(process, Server.request().setRid(world.newRid()).setRequestNr(1).setManageCopies(order).build(),
                message -> answer.accept(message.getReply()));
    }

    /// Each report has a name of its own, because an answer counts only for what was reported.
    void report(ServerRequest request) {
        ask(process, request.toBuilder().setRid(world.newRid()).build(), message -> {
            for (var gate : message.getReply().getGatesWanted().getGatesList()) {
                var disk = (OwnedDisk) world.disk(gate.getUuid());
                request.getDevicesHeard().getDevicesList().stream().map(DevicesHeard.Device::getDevice)
                        .filter(reported -> reported.getUuid().equals(disk.uuid) && disks.contains(disk))
                        .forEach(reported -> disk.follow(reported, gate));
            }
        });
    }
}
