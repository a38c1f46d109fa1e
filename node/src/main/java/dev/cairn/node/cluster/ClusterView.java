package dev.cairn.node.cluster;

import dev.cairn.block.QuorumSlot;
import dev.cairn.link.ReaderFilter;
import dev.cairn.node.cluster.RowStates.MountState;
import dev.cairn.node.cluster.RowStates.NodeState;
import dev.cairn.node.cluster.RowStates.SlotState;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterMount;
import dev.cairn.proto.ClusterNode;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.MountReport;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SlotReport;
import dev.cairn.proto.TierSummary;
import dev.cairn.proto.UncheckedBlocks;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.quorum.state.SlotId;
import dev.cairn.text.Ages;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;

/// Joins what the nodes say about themselves with what the server says about them. `status`, the page and the metrics all show the
/// result, so they agree. What is stale is never shown as current.
///
/// @param self      the name of this node
/// @param own       its report, with the slots as it sees them
/// @param slotTable the slots that the volume has
/// @param server    the server's last answer; empty: it has never answered
public record ClusterView(String self, NodeReport own, List<QuorumSlot> slotTable, List<NodeSummary> summaries,
        Optional<ServerAnswer> server) {
    /// A mount that works renews its lease more often.
    private static final long SILENT_AFTER_MILLIS = 3_000;

    /// @param current it answers the question that was asked for this view
    public record ServerAnswer(MountsSeen seen, Duration age, boolean current) {}

    public ClusterReport report() {
        var report = ClusterReport.newBuilder().setNode(self).setServerAnswers(serverAnswers())
                .addAllSlots(slots()).addAllMounts(mounts());
        ClusterConditions.of(self, own.getConditionsList(), current().toList())
                .forEach(found -> report.addConditions(withStarts(found, report.getSlotsList())));
        report.addAllNodes(nodes(report));
        server.map(ServerAnswer::seen).filter(MountsSeen::hasSnapshots).map(MountsSeen::getSnapshots).ifPresent(report::setSnapshots);
        summary(self).filter(NodeSummary::hasLastScrub).map(NodeSummary::getLastScrub).ifPresent(report::setLastScrub);
        current().filter(NodeSummary::hasScrub).map(NodeSummary::getScrub).forEach(report::addScrubs);
        current().map(NodeSummary::getUncheckedBlocks).filter(blocks -> blocks.getBytes() > 0).reduce(ClusterView::together)
                .ifPresent(report::setUncheckedBlocks);
        addTiers(report);
        SharedAddressView.of(summaries).ifPresent(report::setSharedAddress);
        report.addAllClients(seen().getClientsList());
        return report.addAllUnknown(unknown(report)).setHealth(health(report)).build();
    }

    /// The node that leads the check has counted all files. Until then, each node knows only what its own mount has taken back.
    private static UncheckedBlocks together(UncheckedBlocks one, UncheckedBlocks other) {
        if (one.getFiles() == 0 && other.getFiles() == 0) {
            return one.toBuilder().setBytes(one.getBytes() + other.getBytes()).build();
        }
        return one.getFiles() >= other.getFiles() ? one : other;
    }

    private boolean serverAnswers() {
        return server.filter(ServerAnswer::current).isPresent();
    }

    private MountsSeen seen() {
        return server.map(ServerAnswer::seen).orElse(MountsSeen.getDefaultInstance());
    }

    private Stream<NodeSummary> current() {
        return summaries.stream().filter(NodeSummaries::isCurrent);
    }

    private Optional<NodeSummary> summary(String node) {
        return summaries.stream().filter(summary -> summary.getNode().equals(node)).findFirst();
    }

    private List<ClusterSlot> slots() {
        var slots = own.getSlotsCount() > 0 ? own.getSlotsList().stream().map(ClusterView::slot) : slotTable.stream()
                .map(slot -> ClusterSlot.newBuilder().setNr(slot.nr()).setAddress(slot.hostAndPort())
                        .setState(SlotState.UNKNOWN.text()));
        return slots.map(slot -> slot.setNode(nodeOf(slot.getNr(), slot.getAddress())).build()).toList();
    }

    public static ClusterSlot.Builder slot(SlotReport slot) {
        var row = ClusterSlot.newBuilder().setNr(slot.getNr()).setAddress(slot.getAddress());
        if (!slot.getUp()) {
            return row.setState(SlotState.DOWN.text());
        }
        return row.setState((slot.getVotes() ? SlotState.UP : SlotState.NO_VOTE).text()).setHasServer(slot.getHasServer())
                .setLeadsJournal(slot.getLeadsJournal()).setBehind(slot.getBehind());
    }

    /// The address tells a slot from the one that it has replaced. Only the server knows a node that died before the others started.
    private String nodeOf(int nr, String address) {
        return summaries.stream().filter(summary -> summary.hasSlot() && summary.getSlot() == nr
                        && summary.getSlotsList().stream().anyMatch(slot -> slot.getNr() == nr && slot.getAddress().equals(address)))
                .min(Comparator.comparingLong(NodeSummary::getAgeMillis)).map(NodeSummary::getNode)
                .or(() -> slotTable.stream().filter(slot -> slot.nr() == nr && slot.hostAndPort().equals(address)).findFirst()
                        .flatMap(slot -> SlotId.of(slot).findIn(seen())).filter(MountsSeen.Slot::getDead)
                        .map(row -> row.getNode().getNodeId())).orElse("");
    }

    /// Only a slot's own node knows its paths, so the command that starts it comes from its last summary.
    private ClusterCondition withStarts(ClusterCondition found, List<ClusterSlot> slots) {
        if (!found.getName().equals(Name.SLOT_DOWN.text()) && !found.getName().equals(Name.SLOTS_MISSING.text())) {
            return found;
        }
        var starts = slots.stream().filter(SlotState.DOWN::matches).flatMap(slot -> summary(slot.getNode()).stream())
                .filter(node -> !NodeSummaries.isCurrent(node))
                .map(node -> ". On the machine of %s, %s".formatted(node.getNode(), node.getHowToStart()));
        return found.toBuilder().setAction(starts.reduce(found.getAction(), String::concat)).build();
    }

    private List<ClusterMount> mounts() {
        var rows = new TreeMap<String, ClusterMount.Builder>();
        for (var mount : seen().getMountsList()) {
            var row = mount(mount);
            // A reader's own node knows itself without the name of its key.
            if (own.getMountsList().stream().anyMatch(local -> local.getRid().equals(row.getRid()))) {
                row.setNode(self);
            }
            if (serverAnswers()) {
                rows.put(row.getRid(), row);
            } else if (summary(mount.getNode()).filter(node -> node.getStopped() || NodeSummaries.isCurrent(node)).isEmpty()) {
                rows.put(row.getRid(), ClusterMount.newBuilder().setRid(row.getRid()).setNode(row.getNode())
                        .setState(MountState.UNKNOWN.text()));
            }
        }
        current().forEach(node -> node.getMountsList().stream()
                // A mount that served a moment ago, and that the server does not list, has been unmounted since.
                .filter(mount -> !serverAnswers() || !mount.getServing())
                .forEach(mount -> rows.putIfAbsent(mount.getRid(),
                        ClusterMount.newBuilder().setRid(mount.getRid()).setNode(node.getNode()).setState(MountState.SERVING.text()))));
        rows.values().forEach(row -> summary(row.getNode()).ifPresent(node -> addWhatItsNodeSays(row, node)));
        return rows.values().stream().map(ClusterMount.Builder::build).sorted(Comparator.comparing(ClusterMount::getNode)).toList();
    }

    /// A mount as the server sees it.
    public static ClusterMount.Builder mount(MountsSeen.Mount mount) {
        var state = mount.getGivenUp() ? MountState.GIVEN_UP
                : mount.getSilentMillis() > SILENT_AFTER_MILLIS ? MountState.SILENT : MountState.SERVING;
        return ClusterMount.newBuilder().setRid(HexFormat.of().toHexDigits(mount.getRid())).setNode(mount.getNode()).setState(state.text())
                .setLocks(mount.getLocks()).setLockWaits(mount.getWaits()).setContentsWaits(mount.getContentsWaits())
                .setSilentMillis(mount.getSilentMillis());
    }

    private static void addWhatItsNodeSays(ClusterMount.Builder row, NodeSummary node) {
        var said = node.getMountsList().stream().filter(mount -> mount.getRid().equals(row.getRid())).findFirst();
        said.map(MountReport::getDir).ifPresent(row::setDir);
        if (!NodeSummaries.isCurrent(node)) {
            return;
        }
        said.ifPresent(_ -> row.addAllWaits(node.getWaitsList()));
        if (!MountState.SERVING.matches(row)) {
            return;
        }
        if (said.isPresent() && !said.get().getServing()) {
            row.setState(MountState.NOT_SERVING.text());
        } else if (said.isEmpty() && node.getConditionsList().stream().anyMatch(found -> found.getName().equals(Name.STARTING.text()))) {
            row.setState(MountState.STARTING.text());
        }
    }

    /// A node that no longer reports is listed for as long as it has a slot or a mount.
    private List<ClusterNode> nodes(ClusterReport.Builder report) {
        var names = new TreeSet<String>();
        current().map(NodeSummary::getNode).forEach(names::add);
        report.getSlotsList().stream().map(ClusterSlot::getNode).filter(name -> !name.isEmpty()).forEach(names::add);
        report.getMountsList().stream().map(ClusterMount::getNode).forEach(names::add);
        return names.stream().map(this::node).toList();
    }

    private ClusterNode node(String name) {
        var node = ClusterNode.newBuilder().setNode(name)
                .setState((ReaderFilter.isReader(name) ? NodeState.READER : NodeState.UNKNOWN).text());
        seen().getMountsList().stream().filter(mount -> mount.getNode().equals(name)).forEach(mount -> node.setVersion(mount.getVersion()));
        summary(name).ifPresent(summary -> node.setVersion(summary.getVersion()).setReportAgeMillis(summary.getAgeMillis())
                .setState((summary.getStopped() ? NodeState.STOPPED
                        : NodeSummaries.isCurrent(summary) ? NodeState.UP : NodeState.STALE).text()));
        return node.build();
    }

    private void addTiers(ClusterReport.Builder report) {
        var tiers = new TreeMap<String, TierSummary.Builder>();
        Stream.concat(summary(self).stream(), current()).filter(NodeSummary::hasTiers).findFirst().ifPresent(reader -> {
            report.setTiersKnown(true).addAllMirrors(reader.getTiers().getMirrorsList());
            reader.getTiers().getTiersList().forEach(tier -> tiers.put(tier.getName(), tier.toBuilder()));
        });
        for (var agent : seen().getAgentsList()) {
            tiers.computeIfAbsent(agent.getTier(), name -> TierSummary.newBuilder().setName(name)).addAgents(agent);
        }
        tiers.values().forEach(report::addTiers);
    }

    private List<String> unknown(ClusterReport.Builder report) {
        var unknown = new ArrayList<String>();
        if (!serverAnswers()) {
            unknown.add("the server does not answer: locks are unknown, and client keys, snapshots and tiers are "
                    + server.map(last -> "shown as they were " + Ages.text(last.age()) + " ago").orElse("unknown too"));
        }
        if (own.getSlotsCount() == 0) {
            unknown.add("no slot reports to this node, so the state of the slots is unknown");
        }
        report.getNodesList().stream().filter(NodeState.STALE::matches)
                .forEach(node -> unknown.add("node %s last reported %s ago, so its waits and conditions are unknown"
                        .formatted(node.getNode(), Ages.text(Duration.ofMillis(node.getReportAgeMillis())))));
        var unheard = report.getNodesList().stream().filter(NodeState.UNKNOWN::matches).map(ClusterNode::getNode).toList();
        if (!unheard.isEmpty()) {
            unknown.add("no report has come from %s, so the waits and conditions there are unknown; reports do not pass nodes of Cairn 0.2"
                    .formatted(String.join(", ", unheard)));
        }
        unknown.addAll(unchecked(summaries));
        return unknown;
    }

    /// The checks that the running nodes cannot make.
    public static List<String> unchecked(List<NodeSummary> summaries) {
        return summaries.stream().filter(NodeSummaries::isCurrent)
                .flatMap(node -> node.getUncheckedList().stream().map(what -> "on %s, %s".formatted(node.getNode(), what))).toList();
    }

    private static String health(ClusterReport.Builder report) {
        if (report.getConditionsList().stream().anyMatch(condition -> condition.getSeverity().equals("critical"))) {
            return "failed";
        }
        boolean well = report.getConditionsCount() == 0 && report.getServerAnswers()
                && report.getNodesList().stream().noneMatch(NodeState.STALE::matches)
                && report.getMountsList().stream()
                        .allMatch(mount -> MountState.SERVING.matches(mount) || ReaderFilter.isReader(mount.getNode()));
        return well ? "ok" : "warning";
    }
}
