package dev.cairn.node.notify;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.OlderReports;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.FaultRecord;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ToldCondition;
import dev.cairn.quorum.access.NodeSummaries;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What the operator has been told, and which message is due. It has no clock and does no I/O.
///
/// Nodes with the same target merge their ledgers through their summaries, and one of them sends. That takes no quorum, so each part of
/// a split cluster has a sender.
@NullMarked
final class Ledger {
    /// A beginning or an end counts after this time, so that a restart or a failover sends nothing.
    static final Duration HOLD = Duration.ofMinutes(1);
    static final Duration REMINDER = Duration.ofDays(1);
    private static final String NODE = "node ";
    /// An older node drops the faults when it stores an entry.
    private static final Comparator<ToldCondition> AGE = Comparator.comparingLong(ToldCondition::getSerial)
            .thenComparingLong(ToldCondition::getToldSec).thenComparing(entry -> entry.getFaultsCount() > 0);

    /// A condition is resolved only when it has ended for all subjects.
    enum Kind { PROBLEM, REMINDER, IMPROVED, RESOLVED }

    /// @param told the ledger's entry after the message
    record Change(Kind kind, String name, List<FaultTracker.Transition> transitions, ToldCondition told) {
        List<FaultRecord> faults(Predicate<FaultTracker.Transition> wanted) {
            return transitions.stream().filter(wanted).flatMap(one -> one.faults().stream()).toList();
        }
    }

    private final Map<String, ToldCondition> told = new TreeMap<>();
    private final FaultTracker tracker = new FaultTracker();

    Map<String, ToldCondition> told() {
        return Map.copyOf(told);
    }

    void merge(Map<String, ToldCondition> other) {
        other.forEach((name, entry) -> told.merge(name, entry, BinaryOperator.maxBy(AGE)));
    }

    void sent(List<Change> changes) {
        changes.forEach(change -> told.put(change.name, change.told));
    }

    /// A node whose message has failed leaves the job to the next one. When all have failed, all try.
    ///
    /// @param nodes those with the same target
    static boolean isSender(String self, List<NodeSummary> nodes) {
        return nodes.stream().filter(node -> NodeSummaries.isCurrent(node) && node.getNotifier().getFailure().isEmpty())
                .min(Comparator.comparing((NodeSummary node) -> !node.hasSlot()).thenComparing(NodeSummary::getNode))
                .map(node -> node.getNode().equals(self)).orElse(true);
    }

    /// Every node observes all the time, so that it can take over at once.
    List<Change> observe(ClusterReport cluster, Duration hold, long nowNanos, long nowSeconds) {
        var seen = Observation.of(cluster);
        var findings = tracker.observe(faults(), seen, hold, nowNanos, nowSeconds);
        var present = cluster.getConditionsList().stream().map(ClusterCondition::getName).toList();
        // One message a day reminds of everything.
        boolean reminds = told.entrySet().stream().anyMatch(entry -> entry.getValue().getSubjectsCount() > 0
                && present.contains(entry.getKey()) && Math.abs(nowSeconds - entry.getValue().getToldSec()) >= REMINDER.toSeconds());
        var changes = new ArrayList<Change>();
        for (var name : Stream.concat(present.stream(), told.keySet().stream()).distinct().toList()) {
            var known = findings.known().stream().filter(fault -> fault.getCondition().equals(name)).toList();
            told.computeIfPresent(name, (_, entry) -> entry.toBuilder().clearFaults().addAllFaults(known).build());
            var transitions = findings.transitions().stream().filter(one -> one.scope().condition().equals(name)).toList();
            var next = known;
            for (var transition : transitions) {
                next = transition.applyTo(next);
            }
            if (next.isEmpty() && present.contains(name)) {
                // The condition has passed to another subject, which will be news or gone within the hold.
                continue;
            }
            var news = transitions.stream().filter(one -> isNews(one, seen)).toList();
            if (!news.isEmpty() || (reminds && !known.isEmpty() && present.contains(name))) {
                var kind = news.isEmpty() ? Kind.REMINDER : news.stream().anyMatch(FaultTracker.Transition::isBadNews) ? Kind.PROBLEM
                        : next.isEmpty() ? Kind.RESOLVED : Kind.IMPROVED;
                changes.add(new Change(kind, name, news, ToldCondition.newBuilder().setToldSec(nowSeconds).addAllFaults(next)
                        .setSerial(told.getOrDefault(name, ToldCondition.getDefaultInstance()).getSerial() + 1)
                        .addAllSubjects(forOlderNodes(next, seen)).build()));
            }
        }
        return changes;
    }

    /// Each crash is news until its node is known to keep crashing. A node lists only two crashes, so the others do not end.
    private static boolean isNews(FaultTracker.Transition transition, Observation seen) {
        return !transition.scope().condition().equals(Name.NODE_CRASHED.text())
                || !seen.has(transition.isBadNews() ? Name.CRASH_LOOP : Name.NODE_CRASHED, transition.scope().node());
    }

    /// What the operator has heard of, and not of its end.
    List<FaultRecord> faults() {
        return told.entrySet().stream().flatMap(entry -> entry.getValue().getFaultsCount() > 0 || entry.getValue().getSubjectsCount() == 0
                ? entry.getValue().getFaultsList().stream() : ofOlderNode(entry.getKey(), entry.getValue().getSubjectsList())).toList();
    }

    /// Such an entry does not say which of several nodes has which subject.
    private static Stream<FaultRecord> ofOlderNode(String name, List<String> labels) {
        var nodes = ClusterConditions.isShared(name) ? List.of("")
                : labels.stream().filter(label -> label.startsWith(NODE)).map(label -> label.substring(NODE.length())).toList();
        var subjects = OlderReports.subjects(name, nodes.size() == 1 || Faults.isCrash(name) ? labels : List.of());
        return nodes.stream().flatMap(node -> Faults.of(name, node, subjects).stream());
    }

    /// An older node sends a message unless it finds all of its own labels in the entry.
    private static List<String> forOlderNodes(List<FaultRecord> faults, Observation seen) {
        var labels = new LinkedHashSet<String>();
        for (var fault : faults) {
            labels.add(fault.getNode().isEmpty() ? "volume" : NODE + fault.getNode());
            labels.addAll(OlderReports.labelsIn(Subject.label(fault.getSubject())));
        }
        seen.rowsOf(faults).stream().filter(row -> row.getSubjectsCount() == 1)
                .forEach(row -> labels.addAll(OlderReports.labelsIn(row.getWhat())));
        return List.copyOf(labels);
    }
}
