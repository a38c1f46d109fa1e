package dev.cairn.quorum.server.decision;

import dev.cairn.block.Formats;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SlotId;
import dev.cairn.replication.map.Availability;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The server's table of who is alive, with or without a slot. Reports and ticks go in, and these verdicts follow:
///
/// | verdict  | of a    | when                                                | what follows                                     |
/// | -------- | ------- | --------------------------------------------------- | ------------------------------------------------ |
/// | silent   | machine | it has sent no report for 4 s                       | no other machine gives way to it                 |
/// | out      | disk    | no report has named it for 2 s                      | [DeviceDesk] takes it out of use                 |
/// | expelled | machine | it is the lower of two that do not reach each other | its disks are out, and its mounts get no answers |
/// | dead     | slot    | no slot has heard it for a lease                    | it may be confirmed as off, or be replaced       |
///
/// Without an expulsion each of the two would wait for the other's disks, with locks that all mounts need. Time is counted in ticks, so
/// that a pause of the server is nobody's silence. The leases of mounts protect data, and stay apart in [LeaseDesk].
///
/// From format 4 on the journal has the node of each slot, and whether it is off. All else lasts for one term.
public final class NodeTable {
    /// Four reports of its node.
    private static final Duration OUT_AFTER = Duration.ofSeconds(2);
    /// Machines report each second. A cut, too, ends when no report has named it for so long.
    private static final Duration SILENT_AFTER = Duration.ofSeconds(4);
    /// A machine that has died is silent sooner, and one that has returned has its links again sooner.
    private static final Duration CUT_AFTER = Duration.ofSeconds(6);

    /// One machine does not reach another.
    ///
    /// @param proven a slot has found for some seconds that others reach that machine
    private record Miss(String from, String to, boolean proven) {}

    private record Span(long firstTick, long lastTick) {}

    /// Of two machines, the one with the earlier rank stays. An expulsion only lowers a rank, so the choice does not swing.
    private enum Rank { NEEDED, DEVICES_IN, DEVICES_OUT, NO_DEVICES, SILENT }

    private final ServerState state;
    private final ServerSettings settings;
    private final Map<SlotId, SlotNode> nodes;
    private final Map<String, Long> machineTicks = new HashMap<>();
    private final Map<SlotId, Long> slotTicks = new HashMap<>();
    private final Map<Integer, Long> diskTicks = new HashMap<>();
    private final Map<Miss, Span> misses = new HashMap<>();
    /// For each expelled machine, the one that stays in its place.
    private final Map<String, String> expelled = new TreeMap<>();
    /// The slots that the latest report has named. The table also has those that were removed.
    private Set<SlotId> reportedSlots = Set.of();
    private long ticks;

    public NodeTable(ServerState state, ServerSettings settings) {
        this.state = state;
        this.settings = settings;
        nodes = new TreeMap<>(state.slotNodes());
    }

    // ---- reports

    /// A slot knows its own node best. What it says about other nodes only fills gaps, because it may be out of date.
    public void heard(DecisionDraft draft, SlotsHeard report) {
        var self = report.getSelf().getNodeId();
        machineTicks.put(self, ticks);
        reportedSlots = Stream.of(List.of(report.getSelf()), report.getRunningList(), report.getSilentList()).flatMap(List::stream)
                .map(SlotId::of).collect(Collectors.toSet());
        runs(draft, report.getSelf());
        report.getRunningList().forEach(other -> runs(draft, known(other)));
        report.getSilentList().forEach(other -> record(draft, known(other)));
        report.getCutFromList().forEach(other -> note(new Miss(self, known(other).getNodeId(), true)));
    }

    public void heardDisk(int nr, String nodeId) {
        diskTicks.put(nr, ticks);
        machineTicks.put(nodeId, ticks);
    }

    /// A machine has no link to the disks of these starts of other nodes.
    public void misses(String nodeId, List<Long> incarnations) {
        machineTicks.put(nodeId, ticks);
        state.chunks().devices().stream().filter(disk -> incarnations.contains(disk.getNodeIncarnation()))
                .forEach(disk -> note(new Miss(nodeId, disk.getNodeId(), false)));
    }

    private void note(Miss miss) {
        if (!miss.to.isEmpty() && !miss.to.equals(miss.from)) {
            misses.merge(miss, new Span(ticks, ticks), (known, _) -> new Span(known.firstTick, ticks));
        }
    }

    public void tick() {
        ticks++;
        machineTicks.values().removeIf(tick -> isOlder(tick, SILENT_AFTER));
        misses.values().removeIf(span -> isOlder(span.lastTick, SILENT_AFTER));
        misses.keySet().removeIf(miss -> !miss.proven && isSilent(miss.to));
        expelled.clear();
        if (state.chunks().hasOwnedDevices()) {
            expel();
        }
    }

    // ---- verdicts. A new term has heard all slots and disks at tick 0.

    private boolean isOlder(long tick, Duration age) {
        return ticks - tick > age.dividedBy(settings.tick());
    }

    private boolean isSilent(String nodeId) {
        return !machineTicks.containsKey(nodeId);
    }

    public boolean isOut(VolumeDevice disk) {
        return isOlder(diskTicks.getOrDefault(disk.getNr(), 0L), OUT_AFTER);
    }

    public boolean isDead(SlotNode slot) {
        return isOlder(slotTicks.getOrDefault(SlotId.of(slot), 0L), settings.lease().plus(settings.leaseGrace()));
    }

    public List<MountsSeen.Slot> slots() {
        return nodes.values().stream().map(node -> MountsSeen.Slot.newBuilder().setNode(node).setDead(isDead(node)).build()).toList();
    }

    /// Whether every slot that could be the next server would wait for this server's leases on snapshots.
    public boolean allHonourSnapshotLeases() {
        return !reportedSlots.isEmpty() && nodes.values().stream().filter(node -> reportedSlots.contains(SlotId.of(node)) || !isDead(node))
                .allMatch(SlotNode::getHonoursSnapshotLeases);
    }

    /// Whether a slot has reported a version that knows no holds on snapshots.
    public boolean anyIgnoresSnapshotHolds() {
        return nodes.values().stream().anyMatch(node -> reportedSlots.contains(SlotId.of(node)) && !node.getNodeId().isEmpty()
                && !node.getHonoursSnapshotHolds());
    }

    /// The slots that are not known to honour the guard of snapshots.
    public List<SlotNode> slotsIgnoringGuard() {
        return nodes.values().stream().filter(node -> reportedSlots.contains(SlotId.of(node)) && !node.getHonoursSnapshotGuard()).toList();
    }

    public boolean hasHeardSlots() {
        return !reportedSlots.isEmpty();
    }

    public boolean isExpelled(String nodeId) {
        return expelled.containsKey(nodeId);
    }

    /// Why the disks of an expelled machine are out.
    public String reason(String nodeId) {
        var rival = expelled.get(nodeId);
        return "its machine is expelled until it reaches " + slot(rival).map(nr -> "slot " + nr).orElse("node " + rival);
    }

    /// In words, the expulsions that the slots cannot explain by a cut between two of them.
    public List<String> expulsions() {
        return expelled.keySet().stream().filter(id -> slot(id).isEmpty() || slot(expelled.get(id)).isEmpty())
                .map(id -> "nodes %s and %s both run, but cannot reach each other; %1$s is expelled".formatted(id, expelled.get(id)))
                .toList();
    }

    private void expel() {
        var cuts = new HashSet<Set<String>>();
        misses.forEach((miss, span) -> {
            // Only the time counts in which the missed machine was heard: it may have died just after a slow connection.
            if (miss.proven
                    || Math.min(span.lastTick, machineTicks.get(miss.to)) - span.firstTick >= CUT_AFTER.dividedBy(settings.tick())) {
                cuts.add(Set.of(miss.from, miss.to));
            }
        });
        var order = Comparator.comparing(this::rank).thenComparing(id -> slot(id).orElse(Integer.MAX_VALUE)).thenComparing(id -> id);
        var staying = new ArrayList<String>();
        var leaving = new HashSet<Integer>();
        for (var machine : cuts.stream().flatMap(Set::stream).distinct().sorted(order).toList()) {
            var rival = staying.stream().filter(other -> cuts.contains(Set.of(machine, other))).findFirst();
            leaving.addAll(disks(machine));
            if (rival.isPresent() && !state.chunks().areNeeded(leaving)) {
                expelled.put(machine, rival.get());
            } else {
                leaving.removeAll(disks(machine));
                staying.add(machine);
            }
        }
    }

    private Rank rank(String nodeId) {
        var disks = disks(nodeId);
        if (isSilent(nodeId)) {
            return Rank.SILENT;
        }
        if (disks.isEmpty()) {
            return Rank.NO_DEVICES;
        }
        if (state.chunks().areNeeded(disks)) {
            return Rank.NEEDED;
        }
        return disks.stream().allMatch(nr -> Availability.isOut(state.chunks().device(nr))) ? Rank.DEVICES_OUT : Rank.DEVICES_IN;
    }

    private Set<Integer> disks(String nodeId) {
        return state.chunks().devices().stream().filter(disk -> disk.getNodeId().equals(nodeId)).map(VolumeDevice::getNr)
                .collect(Collectors.toSet());
    }

    /// A slot that has been removed stays in the table, as a dead one.
    private Optional<Integer> slot(String nodeId) {
        return nodes.values().stream().filter(node -> node.getNodeId().equals(nodeId) && !isDead(node)).map(SlotNode::getSlot).findFirst();
    }

    // ---- slots that are off. A slot may write for any served mount, so fencing such a mount waits for every slot that is not.

    /// A slot is about to serve a mount. Slots of Cairn 0.2 do not say who they are, so it could be any of them.
    ///
    /// That ends its confirmation. History that goes wrong otherwise: the machine returns, serves a mount and is paused; the old
    /// confirmation lets the mount's blocks go to others, and the paused write lands on them.
    public void serves(DecisionDraft draft, FindMount find) {
        if (find.hasAsker()) {
            runs(draft, find.getAsker());
        } else {
            off().forEach(node -> record(draft, node.toBuilder().setOff(false).build()));
        }
    }

    private void runs(DecisionDraft draft, SlotNode node) {
        slotTicks.put(SlotId.of(node), ticks);
        record(draft, node.toBuilder().setOff(false).build());
    }

    /// The table's entry for this slot. The argument supplies the node if the table has none.
    public SlotNode known(SlotNode slot) {
        var known = nodes.getOrDefault(SlotId.of(slot), SlotNode.getDefaultInstance());
        return known.getNodeId().isEmpty() ? slot.toBuilder().setOff(known.getOff()).build() : known;
    }

    /// The slots that this start of a node has taken: one at most, unless the slots were changed under it.
    public List<SlotNode> takenBy(String nodeId, long incarnation) {
        return nodes.values().stream().filter(node -> node.getNodeId().equals(nodeId) && node.getIncarnation() == incarnation).toList();
    }

    public void confirmOff(DecisionDraft draft, SlotNode node) {
        record(draft, node.toBuilder().setOff(true).build());
    }

    public boolean isOff(String nodeId, long incarnation) {
        return takenBy(nodeId, incarnation).stream().anyMatch(SlotNode::getOff);
    }

    public List<SlotNode> off() {
        return nodes.values().stream().filter(SlotNode::getOff).toList();
    }

    private void record(DecisionDraft draft, SlotNode node) {
        nodes.put(SlotId.of(node), node);
        if (state.format() >= Formats.V4 && !node.equals(state.slotNodes().get(SlotId.of(node)))) {
            draft.emit(ServerEvent.newBuilder().setSlotNodeChanged(node));
        }
    }
}
