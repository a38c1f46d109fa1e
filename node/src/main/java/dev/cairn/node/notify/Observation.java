package dev.cairn.node.notify;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.cluster.RowStates.NodeState;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.FaultRecord;
import dev.cairn.proto.NodeSummary;
import dev.cairn.quorum.access.NodeSummaries;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The faults that a node sees at one moment, and those that it could not see. A fault has not ended just because its reporter is silent.
///
/// @param silentNodes belong to the cluster, but do not report
@NullMarked
record Observation(String self, List<ClusterCondition> rows, Set<String> silentNodes, boolean hasServer, boolean knowsCopies,
        boolean knowsTiers) {

    static Observation of(ClusterReport cluster) {
        var silent = new HashSet<String>();
        cluster.getCopies().getDevicesList().forEach(device -> silent.add(device.getNode()));
        cluster.getNodesList().forEach(node -> silent.add(node.getNode()));
        cluster.getNodesList().stream().filter(NodeState.UP::matches).forEach(node -> silent.remove(node.getNode()));
        boolean hasServer = cluster.getServerAnswers() && (cluster.hasCopies() || cluster.getLastKnown().getDevicesCount() == 0);
        return new Observation(cluster.getNode(), cluster.getConditionsList(), silent, hasServer, hasServer, cluster.getTiersKnown());
    }

    /// @param copies the server's current report, if the own summary has its conditions already
    static Observation of(NodeSummary own, List<NodeSummary> others, Optional<CopiesReport> copies) {
        var current = others.stream().filter(NodeSummaries::isCurrent).toList();
        var silent = new HashSet<String>();
        copies.ifPresent(report -> report.getDevicesList().forEach(found -> silent.add(found.getDevice().getNodeId())));
        others.forEach(node -> silent.add(node.getNode()));
        current.forEach(node -> silent.remove(node.getNode()));
        var blinding = Stream.of(Name.STARTING, Name.SLOTS_MISSING, Name.SERVER_UNREACHABLE).map(Name::text).toList();
        return new Observation(own.getNode(), ClusterConditions.of(own.getNode(), own.getConditionsList(), current), silent,
                own.getConditionsList().stream().noneMatch(found -> blinding.contains(found.getName())), copies.isPresent(),
                own.hasTiers() || current.stream().anyMatch(NodeSummary::hasTiers));
    }

    List<FaultRecord> faults() {
        return rows.stream().flatMap(Observation::faultsOf).toList();
    }

    private static Stream<FaultRecord> faultsOf(ClusterCondition row) {
        var nodes = ClusterConditions.isShared(row.getName()) ? List.of("") : row.getNodesList();
        return nodes.stream().flatMap(node -> Faults.of(row.getName(), node, row.getSubjectsList()).stream());
    }

    /// The rows that have the words for these faults.
    List<ClusterCondition> rowsOf(List<FaultRecord> faults) {
        var keys = faults.stream().map(Faults::key).collect(Collectors.toSet());
        return rows.stream().filter(row -> faultsOf(row).map(Faults::key).anyMatch(keys::contains)).toList();
    }

    /// Whether this fault would be among the rows if it lasted.
    boolean wouldShow(FaultRecord fault) {
        var node = fault.getNode();
        if (!node.isEmpty()) {
            return !has(Name.STARTING, node) && (node.equals(self) || (hasServer && !silentNodes.contains(node)));
        }
        return hasServer && (knowsCopies || !ClusterConditions.isAboutCopies(fault.getCondition()))
                && (knowsTiers || !ClusterConditions.isAboutArchive(fault.getCondition())) && !isHiddenByWorse(fault);
    }

    private boolean isHiddenByWorse(FaultRecord fault) {
        return Name.of(fault.getCondition()).map(name -> switch (name) {
            // While copies are missing, the server may make no forecast for a further rebuild.
            case RESERVE_MISSING, REBUILD_ROOM_LOW -> named(Name.DEVICE_OUT).findAny().isPresent()
                    || named(Name.TOO_FEW_COPIES).findAny().isPresent();
            case NEARLY_FULL -> !knowsTiers || Stream.of(Name.DATA_LOW, Name.METADATA_LOW).flatMap(this::named).findAny().isPresent();
            case ADDRESS_NO_STANDBY -> named(Name.ADDRESS_NO_HOLDER).findAny().isPresent();
            case CONVERSION_STALLED -> named(Name.DEVICE_OUT).findAny().isPresent();
            case SLOT_OUT, SLOT_RECOVERING, SLOT_BEHIND -> named(Name.SLOT_DOWN).flatMap(row -> row.getSubjectsList().stream())
                    .anyMatch(slot -> slot.getName().equals(fault.getSubject().getName()));
            default -> false;
        }).orElse(false);
    }

    boolean has(Name name, String node) {
        return named(name).anyMatch(row -> row.getNodesList().contains(node));
    }

    private Stream<ClusterCondition> named(Name name) {
        return rows.stream().filter(row -> row.getName().equals(name.text()));
    }
}
