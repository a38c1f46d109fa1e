package dev.cairn.it.copies;

import static dev.cairn.it.copies.Scheduler.SECOND;

import dev.cairn.it.copies.Violation.Kind;
import dev.cairn.node.cluster.CopiesView;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.JournalPoint;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.proto.VolumeHistory;
import dev.cairn.quorum.QuorumException;
import dev.cairn.quorum.Retirement;
import dev.cairn.quorum.history.HistoryRule;
import dev.cairn.quorum.history.NewHistory;
import dev.cairn.quorum.server.persistence.RecoveryChoice;
import dev.cairn.quorum.server.persistence.StoredReplica;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.mount.MountEvent;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeSet;

/// The commands that an [Operator] types. The product's pure rules decide them, and this class stands in for the files and the processes.
///
/// An operator who **insists** repeats a refused command with the options that its message names. Only then does the [Ledger] hear of a
/// consent. Each command returns whether it has gone on.
final class Commands {
    private final ClusterHistory world;
    private final Ledger ledger;
    private int names;

    Commands(ClusterHistory world) {
        this.world = world;
        ledger = world.ledger;
    }

    private boolean refuse(String command, Object why) {
        world.say(() -> "%s is refused: %s".formatted(command, why));
        world.count(command + " refused");
        return false;
    }

    private boolean done(String command) {
        world.say(() -> command + " goes on");
        world.count(command);
        return true;
    }

    private static List<JournalPoint> points(List<OwnedDisk> disks) {
        return disks.stream().flatMap(disk -> disk.points().stream()).toList();
    }

    boolean up(Machine machine) {
        if (machine.isUp() || machine.directory == null || !mayStart(machine)) {
            return false;
        }
        machine.start();
        return done("up");
    }

    private boolean mayStart(Machine machine) {
        var refused = machine.directory.journal().map(HistoryRule::of)
                .map(rule -> machine.directory.quorum.slots.size() > 1 ? rule.lagging() : rule)
                .map(rule -> rule.refusedAtStart(machine.namedDisks().stream()
                        .flatMap(disk -> disk.pointsAtOpening().stream()).toList()))
                .orElse(List.of());
        return refused.isEmpty() || refuse("up", refused.stream().map(JournalPoint::getPath).toList());
    }

    /// `up --listen` with another address, which an only slot may do.
    boolean upAtNewAddress(Machine machine) {
        var directory = machine.directory;
        var heard = directory.journal().filter(_ -> directory.quorum.slots.equals(Set.of(directory.nodeId))).orElse(null);
        if (heard == null || !mayStart(machine) || !admit("up --listen", heard, machine.namedDisks(), false)) {
            return false;
        }
        var newest = RecoveryChoice.atNewAddress(machine.namedDisks().stream().map(disk -> disk.evidence(disk.cached)).toList(),
                new StoredReplica(heard, now(), false));
        found(machine, directory.nodeId, newHistory(VolumeHistory.Cause.NEW_ADDRESS).begin(newest, newest),
                List.copyOf(directory.disks.keySet()));
        return up(machine);
    }

    /// Unmounts, has the journal reach the disks, and ends the nodes. Each wait has a limit, as on a real machine.
    void down(List<Machine> machines) {
        machines.forEach(machine -> machine.program.stopping = true);
        world.within(3 * SECOND, () -> machines.stream().allMatch(machine -> machine.program.hasStopped));
        var waiting = new HashSet<Machine>();
        for (var machine : machines.stream().filter(one -> one.program.hasStopped).toList()) {
            waiting.add(machine);
            machine.mount.later(new MountEvent.Stop(_ -> {
                machine.mount.dead = true;
                machine.order(ManageCopies.newBuilder().setSyncJournal(true), _ -> waiting.remove(machine));
            }));
        }
        world.within(3 * SECOND, waiting::isEmpty);
        machines.forEach(machine -> machine.stop(false));
    }

    private RecoveryChoice choose(Machine machine, List<OwnedDisk> given, Set<String> givenUp) {
        var slot = Optional.ofNullable(machine.directory).flatMap(Machine.Directory::journal)
                .map(state -> new StoredReplica(state, now(), false));
        return new RecoveryChoice(given.stream().map(disk -> disk.evidence(disk.cached)).toList(), slot, givenUp);
    }

    private Instant now() {
        return Instant.ofEpochSecond(world.time.nowNanos() / SECOND);
    }

    boolean recover(Machine machine, List<OwnedDisk> given, boolean insists) {
        var givenUp = new TreeSet<String>();
        var choice = choose(machine, given, givenUp);
        if (!choice.hasJournal()) {
            return refuse("recover", "no journal");
        }
        var rivals = new ArrayList<>(choice.rivals().keySet());
        Collections.shuffle(rivals, world.random);
        for (int kept = 0; insists && kept < rivals.size() && !choice.rivals().isEmpty(); kept++) {
            givenUp.addAll(rivals);
            givenUp.remove(rivals.get(kept));
            choice = choose(machine, given, givenUp);
        }
        if (!choice.rivals().isEmpty() || (choice.needsAcceptedLoss() && !insists)) {
            return refuse("recover", choice.rivals());
        }
        givenUp.addAll(choice.namesNeeded());
        choice = choose(machine, given, givenUp);
        if (!choice.rivals().isEmpty() || !choice.namesNeeded().isEmpty()) {
            throw new Violation(Kind.STUCK, "recover refuses the names that it has asked for: " + givenUp);
        }
        noteConsent(choice, givenUp);
        var nodeId = nodeId(machine);
        var first = choice.firstState(choice.chosen().state(), newHistory(VolumeHistory.Cause.RECOVERY), nodeId,
                given.stream().map(disk -> disk.uuid).toList()::contains);
        adopt(HistoryRule.of(first), choice.stamps(first));
        found(machine, nodeId, first, given);
        return done("recover");
    }

    private void noteConsent(RecoveryChoice choice, Set<String> givenUp) {
        var state = choice.chosen().state();
        var own = HistoryRule.of(state).name();
        world.say(() -> "recover takes event %d of %s; outdated: %s, absent: %d, crashed: %s".formatted(state.eventNr(), own,
                choice.outdated(), choice.absent().size(), choice.mayLackLastCommits()));
        // The parts of a history that has split without a recovery have a suffix.
        givenUp.forEach(name -> giveUp(name.replaceFirst("-.*", ""), state));
        if (choice.needsAcceptedLoss()) {
            giveUp(own, state);
        } else if (choice.mayLackLastCommits()) {
            ledger.forfeit(own, ledger.contents(state));
        }
    }

    private void giveUp(String history, ServerState kept) {
        world.say(() -> "the operator gives up the later changes of history " + history);
        world.count("consents to a loss");
        ledger.forfeit(history, ledger.contents(kept));
        ledger.expectDamage();
    }

    private NewHistory newHistory(VolumeHistory.Cause cause) {
        return new NewHistory((long) ++names << Integer.SIZE, cause, now(), "host");
    }

    private void found(Machine machine, String nodeId, ServerState first, List<OwnedDisk> given) {
        var quorum = new Quorum(world, first);
        quorum.slots.add(nodeId);
        var recorded = first.chunks().devices().stream().map(VolumeDevice::getUuid).toList();
        machine.directory = new Machine.Directory(nodeId, quorum, quorum.log,
                given.stream().filter(disk -> recorded.contains(disk.uuid)).toList());
    }

    private String nodeId(Machine machine) {
        return machine.directory != null ? machine.directory.nodeId : "node%d.%d".formatted(machine.nr, ++names);
    }

    private void adopt(HistoryRule rule, List<JournalPoint> stamps) {
        stamps.forEach(stamp -> ((OwnedDisk) world.disk(stamp.getDisk())).adopt(rule, stamp));
    }

    private boolean admit(String command, ServerState state, List<OwnedDisk> disks, boolean insists) {
        var rule = HistoryRule.of(state);
        var points = points(disks);
        var named = new TreeSet<>(rule.admit(points, HistoryRule.Consent.NONE).conflicts().stream().map(rule::name).toList());
        var verdict = rule.admit(points, new HistoryRule.Consent(insists ? named : Set.of(), false));
        if (!verdict.conflicts().isEmpty()) {
            return refuse(command, named);
        }
        named.forEach(name -> giveUp(name, state));
        adopt(rule, verdict.stamps());
        return done(command);
    }

    /// With all disks that are plugged in. The machine replaces the slot that it had there.
    boolean join(Machine machine, Quorum quorum, boolean insists) {
        if (!quorum.serves() || !admit("join", quorum.term.state, machine.pluggedIn(), insists)) {
            return false;
        }
        machine.directory = new Machine.Directory(nodeId(machine), quorum, null, machine.pluggedIn());
        quorum.slots.removeIf(slot -> slot.startsWith("node" + machine.nr));
        quorum.slots.add(machine.directory.nodeId);
        machine.start();
        return true;
    }

    boolean addDevice(Machine machine, OwnedDisk disk, boolean insists) {
        if (!machine.isServed() || machine.disks.contains(disk)
                || !admit("device add", machine.directory.quorum.term.state, List.of(disk), insists)) {
            return false;
        }
        machine.directory.disks.put(disk, false);
        machine.plugIn(disk);
        return true;
    }

    /// Empty without an answer, and after a refusal.
    Optional<CopiesReport> manage(Machine machine, ManageCopies.Builder order) {
        var replies = new ArrayList<ServerReply>();
        machine.order(order, replies::add);
        world.within(10 * SECOND, () -> !replies.isEmpty());
        replies.stream().filter(ServerReply::hasRefused).forEach(reply -> refuse("order", reply.getRefused().getWhy()));
        return replies.stream().filter(ServerReply::hasCopiesReport).map(ServerReply::getCopiesReport).findFirst();
    }

    /// Retires the machine on which it is typed, unless the dry run announces a loss.
    boolean retire(Machine machine, boolean insists, boolean cancels) {
        var quorum = machine.directory.quorum;
        var report = manage(machine, ManageCopies.newBuilder());
        if (report.isEmpty() || !quorum.slots.contains(machine.id)) {
            return false;
        }
        var ids = List.copyOf(quorum.slots);
        var slots = ids.stream().map(id -> SlotReport.newBuilder().setNr(ids.indexOf(id)).setVotes(true)
                .setUp(quorum.running().stream().anyMatch(one -> one.id.equals(id))).build()).toList();
        var retirement = new Retirement(machine.id, OptionalInt.of(ids.indexOf(machine.id)), slots,
                CopiesView.of(report.get(), slots, List.of(), now().getEpochSecond(), false).copies().getDevicesList());
        try {
            retirement.check(insists);
        } catch (QuorumException e) {
            return refuse("retire", e.getMessage());
        }
        var devices = retirement.ownDevices().stream().map(ClusterDevice::getNr).toList();
        var preview = manage(machine, ManageCopies.newBuilder().addAllRemove(devices).setForce(insists).setDryRun(true));
        if (preview.filter(found -> found.getGivenUpBytes() == 0).isEmpty()
                || manage(machine, ManageCopies.newBuilder().addAllRemove(devices).setForce(insists)).isEmpty()) {
            return refuse("retire", "by the server");
        }
        if (!world.within(cancels ? world.upTo(3 * SECOND) : 20 * SECOND,
                () -> devices.stream().allMatch(nr -> quorum.term.state.chunks().device(nr) == null))) {
            return manage(machine, ManageCopies.newBuilder().addAllCancel(devices)).isPresent() && done("retire --cancel");
        }
        quorum.slots.remove(machine.id);
        down(List.of(machine));
        return done("retire");
    }
}
