package dev.cairn.node.notify;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.config.Advice;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.ToldCondition;
import dev.cairn.quorum.access.NodeSummaries;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BinaryOperator;
import java.util.function.Predicate;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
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
    /// The figures in a condition's text change all the time, but a further disk, slot or tier is news.
    private static final Pattern SUBJECT = Pattern.compile("\\b((device|slot) \\d+|(serial|tier) [\\w.-]+)");
    private static final Pattern CRASH = Pattern.compile("^the node (crashed [a-z ]+[\\dT:-]+Z)");
    private static final Comparator<ToldCondition> AGE =
            Comparator.comparingLong(ToldCondition::getSerial).thenComparingLong(ToldCondition::getToldSec);

    enum Kind { PROBLEM, REMINDER, RESOLVED }

    /// @param told the ledger's entry after the message
    record Change(Kind kind, String name, List<ClusterCondition> found, ToldCondition told) {}

    private final Map<String, ToldCondition> told = new TreeMap<>();
    /// Since when each subject of a name has been seen without a break, or the name has been absent.
    private Map<List<String>, Long> sinceNanos = new HashMap<>();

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
        var before = sinceNanos;
        sinceNanos = new HashMap<>();
        if (!knowsCopies(cluster)) {
            // Otherwise a server that stalls once a minute would keep a dead disk from being told.
            before.keySet().stream().filter(key -> key.size() > 1 && ClusterConditions.isAboutCopies(key.getFirst()))
                    .forEach(key -> sinceNanos.put(key, before.get(key)));
        }
        Predicate<List<String>> hasHeld = key ->
                nowNanos - sinceNanos.computeIfAbsent(key, _ -> before.getOrDefault(key, nowNanos)) >= hold.toNanos();
        var names = new LinkedHashSet<>(cluster.getConditionsList().stream().map(ClusterCondition::getName).toList());
        names.addAll(told.keySet());
        var changes = new ArrayList<Change>();
        for (var name : names) {
            var found = cluster.getConditionsList().stream().filter(condition -> condition.getName().equals(name)).toList();
            var last = told.getOrDefault(name, ToldCondition.getDefaultInstance());
            var next = ToldCondition.newBuilder().setSerial(last.getSerial() + 1).setToldSec(nowSeconds);
            // A crash cannot pass by itself, and a node that keeps crashing would never last for the hold.
            var subjects = found.stream().flatMap(condition -> Stream.concat(subjects(condition), newCrash(condition, cluster))).distinct()
                    .filter(one -> isCrash(name) || hasHeld.test(List.of(name, one))).toList();
            if (!last.getSubjectsList().containsAll(subjects)) {
                next.addAllSubjects(Stream.concat(last.getSubjectsList().stream(), subjects.stream()).distinct().toList());
                changes.add(new Change(Kind.PROBLEM, name, found, next.build()));
            } else if (!subjects.isEmpty() && Math.abs(nowSeconds - last.getToldSec()) >= REMINDER.toSeconds()) {
                changes.add(new Change(Kind.REMINDER, name, found, next.addAllSubjects(subjects).build()));
            } else if (found.isEmpty() && last.getSubjectsCount() > 0 && wouldShow(cluster, last) && hasHeld.test(List.of(name))) {
                changes.add(new Change(Kind.RESOLVED, name, found, next.build()));
            }
        }
        return changes;
    }

    static boolean isCrash(String name) {
        return name.equals(Name.NODE_CRASHED.text()) || name.equals(Name.CRASH_LOOP.text());
    }

    /// Each crash is news until its node is known to keep crashing.
    private static Stream<String> newCrash(ClusterCondition condition, ClusterReport cluster) {
        boolean loops = cluster.getConditionsList().stream()
                .anyMatch(other -> other.getName().equals(Name.CRASH_LOOP.text()) && other.getNodesList().equals(condition.getNodesList()));
        return loops ? Stream.empty() : CRASH.matcher(condition.getWhat()).results().map(found -> found.group(1));
    }

    static List<String> namedIn(String what) {
        return SUBJECT.matcher(Advice.beforeCommands(what)).results().map(MatchResult::group).distinct().toList();
    }

    private static Stream<String> subjects(ClusterCondition condition) {
        var named = namedIn(condition.getWhat());
        if (ClusterConditions.isShared(condition.getName())) {
            return named.isEmpty() ? Stream.of("volume") : named.stream();
        }
        return Stream.concat(named.stream(), condition.getNodesList().stream().map(node -> NODE + node));
    }

    /// A condition has not ended just because whoever reported it is silent.
    private static boolean wouldShow(ClusterReport cluster, ToldCondition last) {
        return knowsCopies(cluster) && cluster.getNodesList().stream()
                .allMatch(node -> node.getState().equals("up") || !last.getSubjectsList().contains(NODE + node.getNode()));
    }

    private static boolean knowsCopies(ClusterReport cluster) {
        return cluster.getServerAnswers() && (cluster.hasCopies() || cluster.getLastKnown().getDevicesCount() == 0);
    }
}
