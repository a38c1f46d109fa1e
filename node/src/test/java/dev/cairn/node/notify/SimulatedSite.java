package dev.cairn.node.notify;

import dev.cairn.block.QuorumSlot;
import dev.cairn.node.cluster.ClusterView;
import dev.cairn.node.cluster.CommittedMirrors;
import dev.cairn.node.cluster.CopiesView;
import dev.cairn.node.cluster.Outages;
import dev.cairn.node.cluster.SlotConditions;
import dev.cairn.node.cluster.SpaceTrend;
import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorSummary;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.SpaceSamples;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.QuorumStatus;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.trees.mirror.MirrorRules;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;

/// Three machines with six disks each and two mirrors. It makes the reports of the server and the slots from its faults, and the
/// product's own code makes the conditions from those.
final class SimulatedSite {
    static final List<String> MACHINES = List.of("ash", "birch", "cedar");
    static final int DISKS = 18;
    private static final int REBUILD_AFTER_SEC = 900;
    private static final long DAY_SEC = 86_400;
    private static final long TIB = 1L << 40;
    private static final Advice ADVICE = Advice.NONE.withDir(Path.of("/archive")).withState(Path.of("/var/lib/cairn"));

    final Set<Integer> deadDisks = new TreeSet<>();
    final Set<String> lateMirrors = new TreeSet<>();
    final Set<String> brokenMirrors = new TreeSet<>();
    /// -1: all machines run.
    int offMachine = -1;
    boolean lacksRoom;
    boolean isServerStalled;
    double fullPercent = 85;
    long nowSec = Instant.parse("2027-03-01T00:00:00Z").getEpochSecond();

    private final Map<Integer, VolumeDevice> out = new TreeMap<>();
    private final Map<String, Long> pulledSec = new TreeMap<>();
    private final long[] heardSec = new long[MACHINES.size()];
    private final SpaceTrend space = new SpaceTrend(SpaceSamples.getDefaultInstance());

    private static int machineOf(int disk) {
        return disk * MACHINES.size() / DISKS;
    }

    private boolean isOut(int disk) {
        return deadDisks.contains(disk) || machineOf(disk) == offMachine;
    }

    /// What is wrong, each as "condition subject".
    Set<String> faults() {
        var all = new TreeSet<String>();
        IntStream.range(0, DISKS).filter(this::isOut).forEach(disk -> all.add("device-out " + disk));
        lateMirrors.forEach(name -> all.add("mirror-behind " + name));
        brokenMirrors.forEach(name -> all.add("mirror-broken " + name));
        if (offMachine >= 0) {
            all.add("slot-down " + offMachine);
        }
        if (fullPercent >= 90) {
            all.add("nearly-full data");
        }
        return all;
    }

    /// The faults that need more than patience, as far as anybody can know.
    Set<String> causes() {
        var all = new TreeSet<String>();
        deadDisks.stream().filter(disk -> machineOf(disk) != offMachine).forEach(disk -> all.add("dead " + disk));
        if (lacksRoom && IntStream.range(0, DISKS).anyMatch(this::isOut)) {
            all.add("no room");
        }
        return all;
    }

    /// As in the server, a disk keeps the first reason for which it went out.
    Optional<CopiesReport> copies() {
        out.keySet().removeIf(disk -> !isOut(disk));
        var report = CopiesReport.newBuilder().setDataCopies(3);
        for (int disk = 0; disk < DISKS; disk++) {
            var device = VolumeDevice.newBuilder().setNr(disk).setNodeId(MACHINES.get(machineOf(disk))).setOpening(1)
                    .setPath("/dev/sd" + (char) ('b' + disk % 6)).build();
            if (isOut(disk)) {
                out.putIfAbsent(disk, DeviceTransitions.putOut(device,
                        machineOf(disk) == offMachine ? "its node is silent" : device.getPath() + ": Input/output error", 1, nowSec));
            }
            device = out.getOrDefault(disk, device);
            report.addDevicesBuilder().setDevice(device).setPlacedBytes(12 * TIB)
                    .setSecondsToRebuild(Math.max(0, device.getOutSinceUnixSeconds() + REBUILD_AFTER_SEC - nowSec));
        }
        int copies = (int) Math.max(1, 3 - out.keySet().stream().map(SimulatedSite::machineOf).distinct().count());
        report.setUnderprotectedBytes(out.size() * 8L * TIB).setLacksRoom(lacksRoom).setFewestDisks(copies).setFewestMachines(copies);
        return Optional.of(report.build()).filter(_ -> !isServerStalled);
    }

    private List<QuorumStatus.Slot> slots() {
        return IntStream.range(0, MACHINES.size())
                .mapToObj(nr -> new QuorumStatus.Slot(new QuorumSlot(nr, "10.0.0.1" + nr, 7400), nr != offMachine, true, 0)).toList();
    }

    private List<SlotReport> slotReports() {
        return slots().stream().map(one -> SlotReport.newBuilder().setNr(one.slot().nr()).setAddress(one.slot().hostAndPort())
                .setUp(one.up()).setVotes(true).build()).toList();
    }

    private Optional<CopiesView> view() {
        return copies().map(report -> CopiesView.of(report, slotReports(), List.of(), nowSec, false));
    }

    private MirrorSummary mirror(String name) {
        pulledSec.keySet().retainAll(lateMirrors);
        var record = MirrorRecord.newBuilder().setName(name).setDir(2).setWarnAfterSec(DAY_SEC)
                .setObstacle(brokenMirrors.contains(name) ? "somebody has changed the mirror: notes.swp was added" : "");
        record.getHeldBuilder().setCompared(true)
                .setCreatedSec(lateMirrors.contains(name) ? pulledSec.computeIfAbsent(name, _ -> nowSec - DAY_SEC - 1) : nowSec);
        return MirrorRules.summary(record.build(), nowSec);
    }

    List<NodeSummary> summaries() {
        var nodes = IntStream.range(0, MACHINES.size()).mapToObj(nr -> {
            heardSec[nr] = nr == offMachine ? heardSec[nr] : nowSec;
            return NodeSummary.newBuilder().setNode(MACHINES.get(nr)).setSlot(nr).addAllSlots(slotReports())
                    .setTiers(NodeSummary.Tiers.getDefaultInstance()).setAgeMillis(1000 * (nowSec - heardSec[nr]))
                    .setHowToStart("'systemctl start cairn' starts it").build();
        }).toList();
        var server = OptionalInt.of(offMachine == 0 ? 1 : 0);
        var found = new ArrayList<Condition>();
        SlotConditions.down(new QuorumStatus(slots(), server, server, 1, List.of()), List.of()).ifPresent(found::add);
        view().ifPresent(view -> found.addAll(view.conditions(owner -> Outages.causeOn(owner, MACHINES.getFirst(), nodes))));
        found.addAll(CommittedMirrors.conditions(List.of(mirror("east"), mirror("west"))));
        var sizes = SpaceReport.newBuilder();
        sizes.getDataBuilder().setBlockBytes(1 << 30).setUsed((long) (1500 * fullPercent)).setFree((long) (1500 * (100 - fullPercent)));
        found.addAll(space.observe(sizes.build(), CopiesReport.getDefaultInstance(), List.of(), nowSec));
        var own = ADVICE.complete(NodeStatus.of(NodeReport.newBuilder(), found).report().toBuilder()).getConditionsList();
        return nodes.stream().map(node -> node.toBuilder().addAllConditions(own).build()).toList();
    }

    ClusterReport report(NodeSummary self, List<NodeSummary> nodes) {
        var own = NodeReport.newBuilder().addAllConditions(self.getConditionsList()).addAllSlots(self.getSlotsList()).build();
        var answer = new ClusterView.ServerAnswer(MountsSeen.getDefaultInstance(), Duration.ZERO, !isServerStalled);
        var cluster = new ClusterView(self.getNode(), own, List.of(), nodes, Optional.of(answer)).report().toBuilder();
        view().map(CopiesView::copies).ifPresent(cluster::setCopies);
        Outages.addTo(cluster, own.getConditionsList(), nodes);
        return cluster.build();
    }
}
