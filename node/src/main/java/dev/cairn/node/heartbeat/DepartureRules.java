package dev.cairn.node.heartbeat;

import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.SlotReport;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.Removal;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// What the nodes' summaries mean for a [Departure].
///
/// @param nodes this node's own summary among them
record DepartureRules(List<NodeSummary> nodes, List<SlotReport> slots) {
    /// By then the slot of a node that has said goodbye has ended, and so have all leases.
    private static final Duration REQUEST_VALID = Duration.ofSeconds(60);

    /// Whether a mount may still be able to commit: a slot that runs can regain its vote.
    boolean hasMajority() {
        return isMajority(SlotReport::getUp, NodeSummary::getStopped);
    }

    /// Whether a mount can commit when the nodes that are ready to end have ended.
    boolean keepsMajority() {
        return isMajority(slot -> slot.getUp() && slot.getVotes(),
                node -> node.getStopped() || (node.getStopping() && node.getMountsCount() == 0));
    }

    private boolean isMajority(Predicate<SlotReport> counts, Predicate<NodeSummary> gone) {
        return 2 * slots.stream().filter(counts).filter(slot -> holder(slot).filter(gone).isEmpty()).count() > slots.size();
    }

    /// A machine that was replaced has left a summary with the same slot.
    Optional<NodeSummary> holder(SlotReport slot) {
        return nodes.stream().filter(node -> node.hasSlot() && node.getSlot() == slot.getNr())
                .min(Comparator.comparingLong(NodeSummary::getAgeMillis));
    }

    /// The running nodes with a mount.
    List<NodeSummary> mounted() {
        return nodes.stream().filter(node -> node.getMountsCount() > 0 && !node.getStopped()).filter(node -> NodeSummaries.isCurrent(node)
                || slots.stream().anyMatch(slot -> slot.getUp() && holder(slot).equals(Optional.of(node)))).toList();
    }

    /// The nodes that are unmounting, or have yet to fulfil a request. Version 0.3 knows no requests, and two nodes without slots do
    /// not hear each other.
    List<NodeSummary> uncommitted(long request, boolean fromSlot) {
        return mounted().stream().filter(node -> node.getStopping() || (request != 0 && !node.getCommittedForList().contains(request)
                && !node.getVersion().startsWith("0.3.") && (fromSlot || node.hasSlot()))).toList();
    }

    List<Long> requests() {
        return requesters().map(NodeSummary::getCommitRequest).toList();
    }

    boolean holdsChanges() {
        return requesters().anyMatch(NodeSummary::getEndsMajority) && !keepsMajority();
    }

    /// Whether machines that are stopping or away may have all copies of some blocks. One write to such a block would hold up every
    /// later commit of its mount, so the mounts answer no change before it is committed.
    boolean losesLastCopies(CopiesReport copies) {
        var devices = copies.getDevicesList().stream().map(CopiesReport.Device::getDevice)
                .filter(device -> Removal.of(device) != Removal.ABANDONED).toList();
        long leavingMachines = nodes.stream().filter(node -> node.getCommitRequest() != 0)
                .filter(node -> devices.stream().anyMatch(device -> Availability.isIn(device) && device.getNodeId().equals(node.getNode())))
                .count();
        boolean someAway = devices.stream().anyMatch(device -> Availability.isOut(device)
                && nodes.stream().noneMatch(node -> node.getNode().equals(device.getNodeId()) && NodeSummaries.isCurrent(node)));
        return (leavingMachines > 0 || someAway) && copies.getFewestMachines() <= leavingMachines;
    }

    private Stream<NodeSummary> requesters() {
        return nodes.stream().filter(node -> node.getCommitRequest() != 0 && node.getAgeMillis() < REQUEST_VALID.toMillis());
    }
}
