package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.it.copies.Violation.Kind;
import java.util.Collection;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// A tired operator, who makes mistakes in any order and at last gathers all disks in one volume.
final class Operator {
    private final ClusterHistory world;
    private final Commands commands;

    Operator(ClusterHistory world, Commands commands) {
        this.world = world;
        this.commands = commands;
    }

    private List<Machine> machines(Predicate<Machine> which) {
        return world.machines.stream().filter(which).toList();
    }

    private void onAny(Predicate<Machine> which, String what, Consumer<Machine> action) {
        if (!machines(which).isEmpty()) {
            var machine = world.any(machines(which));
            world.say(() -> "the operator %s %s".formatted(what, machine));
            action.accept(machine);
        }
    }

    private boolean insists() {
        return !world.oneIn(3);
    }

    void backUp() {
        machines(Machine::isUp).forEach(machine -> machine.backups.add(machine.directory.backup()));
    }

    void err() {
        switch (world.random.nextInt(10)) {
            case 0, 1, 2 -> recoverFromSomeDisks();
            case 3, 4 -> onAny(machine -> !machine.backups.isEmpty(), "restores a state directory of", this::restore);
            case 5 -> onAny(Machine::isServed, "moves a disk to", machine -> {
                var disk = world.any(world.ownedDisks());
                move(List.of(disk), machine);
                commands.addDevice(machine, disk, insists());
            });
            case 6, 7 -> startForgottenMachines();
            case 8 -> onAny(Machine::isServed, "takes a token from", inviter ->
                    onAny(machine -> !isOf(machine, inviter.directory.quorum), "joins", machine -> join(machine, inviter, insists())));
            default -> retireTheWrongMachine();
        }
    }

    private static boolean isOf(Machine machine, Quorum quorum) {
        return quorum.running().contains(machine);
    }

    private void stop(List<Machine> machines) {
        if (world.oneIn(2)) {
            commands.down(machines.stream().filter(Machine::isUp).toList());
        } else {
            machines.forEach(machine -> machine.stop(true));
        }
    }

    private void move(Collection<OwnedDisk> disks, Machine to) {
        for (var disk : disks.stream().filter(one -> one.node != to).toList()) {
            world.say(() -> "%s moves from %s to %s".formatted(disk, disk.node, to));
            world.count("moved disks");
            ((Machine) disk.node).unplug(disk);
            to.plugIn(disk);
        }
    }

    /// Half of the commands get an empty state directory. The former one may turn up again.
    private void perhapsSetAside(Machine machine) {
        if (machine.directory != null && world.oneIn(2)) {
            machine.backups.add(machine.directory);
            machine.directory = null;
        }
    }

    void recoverFromSomeDisks() {
        var machine = world.any(world.machines);
        int kind = world.random.nextInt(3);
        recover(machine, kind == 0 && !machine.pluggedIn().isEmpty() ? machine.pluggedIn()
                : world.ownedDisks().stream().filter(_ -> kind == 1 || world.oneIn(2)).toList(), !world.oneIn(6));
    }

    private boolean recover(Machine machine, List<OwnedDisk> disks, boolean insists) {
        stop(world.machines);
        move(disks, machine);
        perhapsSetAside(machine);
        world.say(() -> "the operator recovers on %s from %s%s".formatted(machine, disks, machine.directory == null ? "" : " and a slot"));
        // The command also opens the disks that the state directory names.
        var given = machine.pluggedIn().stream()
                .filter(disk -> disks.contains(disk) || (machine.directory != null && machine.namedDisks().contains(disk))).toList();
        return commands.recover(machine, given, insists) && commands.up(machine);
    }

    private void restore(Machine machine) {
        stop(List.of(machine));
        machine.directory = world.any(machine.backups).backup();
        world.count("restored state directories");
        if (!world.oneIn(3)) {
            move(machine.directory.disks.keySet(), machine);
        }
        if (world.oneIn(2) || !commands.upAtNewAddress(machine)) {
            commands.up(machine);
        }
    }

    /// Backs up state directories and disks together, and later runs that backup. Then the real disks return to the drill's machines.
    void practiseARestore() {
        var quorum = world.original;
        var members = quorum.running();
        if (world.oneIn(2)) {
            stop(members);
        }
        var backup = new SiteImage(quorum, members);
        // Without a new opening, a disk shows changes with its next generation.
        runAndStop(members, 7 * SECOND);
        var real = new SiteImage(quorum, members);

        world.say(() -> "the operator starts a backup of state directories and disks");
        world.count("restore drills");
        backup.restoreDirectories();
        backup.restoreDisks();
        runAndStop(members, world.upTo(20 * SECOND));

        world.say(() -> "the real disks take the place of the images");
        real.restoreDisks();
        runAndStop(members, 0);
        if (!real.changedDisks().isEmpty()) {
            throw new Violation(Kind.SILENT_LOSS, "the drill has written to " + real.changedDisks());
        }
        world.ledger.forfeit(quorum.history, real.log.contents());
        if (world.oneIn(2)) {
            real.restoreDirectories();
            members.forEach(commands::up);
        }
    }

    private void runAndStop(List<Machine> members, long furtherNanos) {
        members.forEach(commands::up);
        world.letProgramsWork();
        world.time.sleep(furtherNanos);
        stop(members);
    }

    /// Sometimes they get their disks back first.
    void startForgottenMachines() {
        boolean returnsDisks = world.oneIn(2);
        for (var machine : machines(one -> !one.isUp() && one.directory != null)) {
            move(returnsDisks ? machine.directory.disks.keySet() : List.of(), machine);
            commands.up(machine);
        }
    }

    private void join(Machine machine, Machine inviter, boolean insists) {
        stop(List.of(machine));
        perhapsSetAside(machine);
        commands.join(machine, inviter.directory.quorum, insists);
    }

    void retireTheWrongMachine() {
        if (world.oneIn(2)) {
            onAny(Machine::isUp, "means to retire", machine -> machine.stop(true));
            world.time.sleep(world.upTo(5 * SECOND));
        }
        onAny(Machine::isServed, "retires", machine -> commands.retire(machine, insists(), world.oneIn(3)));
    }

    /// Lets all machines join a volume that runs, or recovers from all disks. Returns the only quorum that runs afterwards.
    Quorum gatherAllDisks() {
        if (!machines(Machine::isServed).isEmpty() && world.oneIn(2)) {
            var inviter = world.any(machines(Machine::isServed));
            var quorum = inviter.directory.quorum;
            world.say(() -> "the operator gathers all disks in history " + quorum.history);
            stop(machines(machine -> !isOf(machine, quorum)));
            machines(machine -> !machine.isUp() && !machine.pluggedIn().isEmpty()).forEach(machine -> join(machine, inviter, true));
            world.ownedDisks().forEach(disk -> commands.addDevice((Machine) disk.node, disk, true));
            if (world.within(10 * SECOND, () -> world.hasAllDisksIn(quorum))) {
                return quorum;
            }
        }
        var machine = world.any(world.machines);
        if (!recover(machine, world.ownedDisks(), true)) {
            throw new Violation(Kind.STUCK, "no option makes a recovery from all disks go on");
        }
        return machine.directory.quorum;
    }
}
