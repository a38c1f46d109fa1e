package dev.cairn.node.cli.nodes;

import dev.cairn.block.Formats;
import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.cluster.ClusterView;
import dev.cairn.node.cluster.RowStates.NodeState;
import dev.cairn.node.cluster.RowStates.SlotState;
import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.proto.ClusterNode;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.ClusterSlot;
import dev.cairn.proto.NodeReport;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.text.Ages;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Puts the lines of `cairn status` in their order, and writes those about the node itself and the quorum's slots.
@NullMarked
final class StatusText {
    /// A slot that works is often a few entries behind.
    private static final long BEHIND_SHOWN_MIN = 100;
    /// A person can read this many lines about devices, mounts and keys together.
    private static final int DETAILS_MAX = 12;

    private final NodeReport status;
    private final ClusterReport cluster;
    private final StatusLines lines;

    private StatusText(NodeReport status, StatusLines.Form form, Instant now) {
        this.status = status;
        cluster = status.hasCluster() ? status.getCluster() : withoutSummaries(status);
        lines = new StatusLines(form, now);
    }

    /// Whether a person is better served by [#brief].
    static boolean isLong(NodeReport status) {
        var cluster = status.getCluster();
        return cluster.getCopies().getDevicesCount() + cluster.getMountsCount() + cluster.getClientsCount() > DETAILS_MAX;
    }

    /// Returns the form [StatusLines.Form#FULL].
    ///
    /// @param eventsShown see [EventText]
    static List<String> of(NodeReport status, int eventsShown, Instant now) {
        return new StatusText(status, StatusLines.Form.FULL, now).write(eventsShown);
    }

    /// Returns the form [StatusLines.Form#BRIEF].
    static List<String> brief(NodeReport status, int eventsShown, Instant now) {
        return new StatusText(status, StatusLines.Form.BRIEF, now).write(eventsShown);
    }

    /// A node that is starting, or runs Cairn 0.2, has only these parts of a cluster's report.
    private static ClusterReport withoutSummaries(NodeReport status) {
        var cluster = ClusterReport.newBuilder();
        status.getSlotsList().forEach(slot -> cluster.addSlots(ClusterView.slot(slot)));
        for (var mount : status.getVolumeMountsList()) {
            cluster.addMounts(ClusterView.mount(mount)).addNodesBuilder().setNode(mount.getNode()).setVersion(mount.getVersion());
        }
        status.getConditionsList().forEach(condition -> cluster.addConditions(ClusterConditions.row(condition)));
        return cluster.build();
    }

    private List<String> write(int eventsShown) {
        addHealth();
        addNode();
        if (cluster.hasCopies()) {
            CopiesText.summary(cluster.getCopies(), lines::add);
        }
        new MachineText(cluster, lines).addAll();
        addSlots();
        new MountText(status, cluster, lines).addAll();
        if (cluster.hasSharedAddress()) {
            lines.add("address", SharedAddressView.text(cluster.getSharedAddress()));
        }
        new SpaceText(status, cluster, lines).addAll();
        if (status.hasCluster()) {
            new ProtectionText(status, cluster, lines).addAll();
        }
        lines.add("metrics", "http://%s/metrics".formatted(status.getHttp()));
        lines.addEvents(status.getEventsList(), eventsShown);
        new ProblemText(cluster, lines).addAll();
        return lines.all();
    }

    private void addHealth() {
        lines.add("health", status.getHealth());
        if (hasOtherNodes()) {
            long reporting = cluster.getNodesList().stream().filter(NodeState.UP::matches).count();
            long readers = cluster.getNodesList().stream().filter(NodeState.READER::matches).count();
            lines.add("cluster", "%s, %d of %d nodes report; this one is %s"
                    .formatted(cluster.getHealth(), reporting, cluster.getNodesCount() - readers, cluster.getNode()));
        }
    }

    private boolean hasOtherNodes() {
        return status.hasCluster() && (cluster.getNodesCount() > 1 || cluster.getSlotsCount() > 1);
    }

    private void addNode() {
        lines.add("node", "pid %d, version %s, up %s"
                .formatted(status.getPid(), status.getVersion(), Ages.text(Duration.ofSeconds(status.getUptimeSeconds()))));
        lines.add("volume", "%s, state in %s".formatted(status.getFsid().isEmpty() ? "not open yet" : status.getFsid(), status.getState()));
        lines.addSome("version", cluster.getNodesList().stream().filter(this::runsOtherVersion)
                .map(node -> node.getVersion() + " on " + node.getNode()).toList());
        if (status.hasFormat()) {
            lines.add("format", status.getFormat() + (status.getFormat() >= Formats.DEFAULT ? ""
                    : "; when every node runs Cairn %s, 'cairn upgrade DIR' raises it to %d"
                            .formatted(Formats.programVersion(), Formats.DEFAULT)));
        }
        lines.add("server", "%s, %s, %s".formatted(status.hasSlot() ? "slot " + status.getSlot() : "no slot here",
                status.hasTerm() ? "term " + status.getTerm() : "no term yet", status.getServer()));
    }

    private boolean runsOtherVersion(ClusterNode node) {
        return !node.getVersion().isEmpty() && !node.getVersion().equals(status.getVersion());
    }

    private void addSlots() {
        // If this node has the only slot, the line about the server has said it all.
        if (cluster.getSlotsCount() > 1 || !status.hasSlot()) {
            cluster.getSlotsList().forEach(slot -> lines.add("slot", slot(slot)));
        }
        if (status.getLacksFenceCommand()) {
            lines.add("fence", "not set; " + Fencing.WITHOUT_COMMAND);
        }
    }

    private String slot(ClusterSlot slot) {
        var journal = slot.getLeadsJournal() ? ", leads the journal" : "";
        var server = slot.getHasServer() ? ", has the server" : "";
        var behind = slot.getBehind() > BEHIND_SHOWN_MIN ? ", %d journal entries behind".formatted(slot.getBehind()) : "";
        var node = slot.getNode().isEmpty() ? "" : ", node " + slot.getNode() + (wasStopped(slot.getNode()) ? " was stopped" : "");
        return "%d at %s, %s".formatted(slot.getNr(), slot.getAddress(), slotState(slot)) + journal + server + behind + node;
    }

    private static String slotState(ClusterSlot slot) {
        if (SlotState.DOWN.matches(slot)) {
            return "MISSING";
        }
        return SlotState.NO_VOTE.matches(slot) ? "up, does not vote yet" : slot.getState();
    }

    private boolean wasStopped(String name) {
        return cluster.getNodesList().stream().anyMatch(node -> node.getNode().equals(name) && NodeState.STOPPED.matches(node));
    }
}
