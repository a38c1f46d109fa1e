package dev.cairn.node.cluster;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.NodeSummary;
import dev.cairn.quorum.access.NodeSummaries;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Finds the gateways that have died. A client may sleep, so only the option `notify` tells that a node is meant to run all the time.
/// Nodes with a slot or with disks have other conditions.
@NullMarked
public final class SilentNodes {
    private static final Duration SILENT_AFTER = Duration.ofMinutes(1);

    private final Set<Long> acknowledged = new TreeSet<>();

    private static Stream<NodeSummary> silent(List<NodeSummary> nodes) {
        return nodes.stream().filter(node -> NodeSummaries.isAwaited(node) && node.getAgeMillis() > SILENT_AFTER.toMillis());
    }

    public synchronized void acknowledge(List<NodeSummary> nodes) {
        silent(nodes).map(NodeSummary::getIncarnation).forEach(acknowledged::add);
    }

    /// For the node's summary, from which the other slots learn it.
    public synchronized List<Long> acknowledged() {
        return List.copyOf(acknowledged);
    }

    public synchronized Optional<Condition> observe(List<NodeSummary> nodes) {
        nodes.stream().filter(NodeSummaries::isCurrent).forEach(node -> acknowledged.addAll(node.getAcknowledgedSilencesList()));
        acknowledged.retainAll(silent(nodes).map(NodeSummary::getIncarnation).toList());
        var subjects = silent(nodes).filter(node -> !acknowledged.contains(node.getIncarnation()))
                .map(node -> Subject.Kind.NODE.named(node.getNode())).toList();
        return subjects.isEmpty() ? Optional.empty() : Optional.of(new Condition(Name.NODE_SILENT,
                Subject.list(subjects.stream().map(Subject::message).toList()) + " stopped reporting without a shutdown").about(subjects));
    }
}
