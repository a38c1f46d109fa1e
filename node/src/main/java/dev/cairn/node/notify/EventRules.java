package dev.cairn.node.notify;

import dev.cairn.node.cluster.ClusterConditions;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.ConditionReport;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.EventRecord;
import dev.cairn.proto.NodeSummary;
import dev.cairn.quorum.access.NodeSummaries;
import dev.cairn.text.Bytes;
import java.time.Duration;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Finds the events of the cluster in the nodes' summaries. It has no clock and does no I/O.
///
/// A *subject*, such as a condition or a node, has a state, and an event is a change of that state. Each stored event has its subject's
/// new state, so a node that starts again reports only what has changed meanwhile. While a state is unknown, it does not change.
@NullMarked
final class EventRules {
    /// A shorter change is no event. Every start and every failover raises conditions for a moment.
    static final Duration HOLD = Duration.ofSeconds(5);
    private static final String CONDITION = "condition ";
    private static final String ABSENT = "";
    private static final String PRESENT = "present";
    private static final Pattern CRASH = Pattern.compile("^the node (crashed [a-z ]+([\\dT:-]+Z).*)");

    private record Since(long nanos, long sec) {}

    private final Map<String, String> states = new TreeMap<>();
    /// The subjects whose change has not yet lasted for [#HOLD].
    private final Map<String, Since> changing = new HashMap<>();
    private final List<EventRecord> found = new ArrayList<>();
    private Since now = new Since(0, 0);

    /// @param stored in the order in which they were found
    EventRules(List<EventRecord> stored) {
        stored.forEach(record -> set(record.getSubject(), record.getState()));
    }

    /// @param copies the server's current report, if this node's summary has its conditions already
    List<EventRecord> observe(String self, List<NodeSummary> nodes, Optional<CopiesReport> copies, long nowNanos, long nowSec) {
        now = new Since(nowNanos, nowSec);
        found.clear();
        var own = nodes.stream().filter(node -> node.getNode().equals(self) && NodeSummaries.isCurrent(node)).findFirst();
        if (own.isEmpty()) {
            return List.of();
        }
        var others = nodes.stream().filter(node -> !node.getNode().equals(self)).toList();
        var current = new ArrayList<>(others.stream().filter(NodeSummaries::isCurrent).toList());
        current.addFirst(own.get());
        // Clients come and go all the time. A node without a slot hears regularly only from the slots.
        // A node that the others refuse cannot tell whether they run.
        others.stream().filter(node -> node.hasSlot() || (node.getDisksCount() > 0 && own.get().hasSlot()))
                .filter(node -> NodeSummaries.isCurrent(node) || !has(own.get(), Name.SECRET_REFUSED)).forEach(this::observeNode);
        current.forEach(this::observeCrash);
        observeServer(current);
        observeConditions(current, copies);
        copies.ifPresent(this::observeRebuild);
        observeScrub(own.get());
        return List.copyOf(found);
    }

    private void observeNode(NodeSummary node) {
        var subject = "node " + node.getNode();
        var run = " " + Integer.toHexString(Long.hashCode(node.getIncarnation()));
        var before = state(subject);
        long reportedSec = now.sec - node.getAgeMillis() / 1000;
        if (node.getStopped()) {
            change(subject, "stopped" + run, event("node", "", subject + " was stopped").setAtSec(reportedSec));
        } else if (!NodeSummaries.isCurrent(node)) {
            changeAfterHold(subject, "silent" + run, event("node", "warning", subject + " stopped reporting").setAtSec(reportedSec));
        } else if (before.equals(ABSENT)) {
            set(subject, "up" + run);
        } else {
            change(subject, "up" + run,
                    event("node", "", subject + (before.endsWith(run) ? " reports again" : " started, with version " + node.getVersion())));
        }
    }

    /// A node names its latest crash last, and the text of a crash never changes.
    private void observeCrash(NodeSummary node) {
        node.getConditionsList().reversed().stream().filter(condition -> condition.getName().equals(Name.NODE_CRASHED.text())).limit(1)
                .flatMap(condition -> CRASH.matcher(condition.getWhat()).results()).forEach(crash -> change("crash " + node.getNode(),
                        crash.group(2), event("crash", "warning", "node %s %s".formatted(node.getNode(), crash.group(1)))
                                .setAtSec(pastSec(crash.group(2)))));
    }

    private long pastSec(String time) {
        try {
            return Math.clamp(Instant.parse(time).getEpochSecond(), 1, now.sec);
        } catch (DateTimeParseException _) {
            return now.sec;
        }
    }

    /// A server that was cut off may still claim the role for a moment, so two claims decide nothing.
    private void observeServer(List<NodeSummary> current) {
        var claims = current.stream().filter(node -> node.hasSlot() && node.getSlotsCount() > 1
                && node.getSlotsList().stream().anyMatch(slot -> slot.getNr() == node.getSlot() && slot.getHasServer())).toList();
        if (claims.size() == 1) {
            var place = claims.getFirst().getNode();
            var before = state("server");
            change("server", place, before.equals(ABSENT) ? event("node", "", "the server runs on " + place)
                    : event("failover", "", "the server moved from %s to %s".formatted(before, place)));
        }
    }

    /// @param current this node first
    private void observeConditions(List<NodeSummary> current, Optional<CopiesReport> copies) {
        var present = new TreeMap<String, List<ConditionReport>>();
        for (var node : current) {
            node.getConditionsList().stream()
                    .filter(one -> !one.getName().equals(Name.STARTING.text()) && !one.getName().equals(Name.NODE_CRASHED.text()))
                    .collect(Collectors.groupingBy(one -> CONDITION + one.getName()
                            + (ClusterConditions.isShared(one.getName()) ? "" : " on " + node.getNode())))
                    .forEach(present::putIfAbsent);
        }
        var subjects = new TreeSet<>(present.keySet());
        subjects.addAll(states.keySet());
        subjects.addAll(changing.keySet());
        subjects.removeIf(subject -> !subject.startsWith(CONDITION));
        for (var subject : subjects) {
            var words = subject.substring(CONDITION.length()).split(" on ", 2);
            var where = words.length == 1 ? "" : " on " + words[1];
            var reports = present.get(subject);
            if (reports != null) {
                observePresent(subject, where, reports);
            } else if (state(subject).equals(ABSENT)) {
                changing.remove(subject);
            } else if (words.length == 1 ? seesVolume(current.getFirst()) && isKnown(words[0], copies)
                    : current.stream().anyMatch(node -> node.getNode().equals(words[1]) && !has(node, Name.STARTING))) {
                changeAfterHold(subject, ABSENT, event("ended", "", words[0] + " ended" + where).setCondition(words[0]));
            }
        }
    }

    /// The figures in a condition's text change all the time, but a further disk, slot or tier is news.
    private void observePresent(String subject, String where, List<ConditionReport> reports) {
        var name = reports.getFirst().getName();
        var parts = new TreeSet<>(List.of(PRESENT));
        reports.forEach(report -> parts.addAll(Ledger.namedIn(report.getWhat())));
        var before = state(subject);
        if (List.of(before.split(",")).containsAll(parts)) {
            set(subject, String.join(",", parts));
            return;
        }
        changeAfterHold(subject, String.join(",", parts), event("began", reports.getFirst().getSeverity(), "%s %s%s: %s".formatted(name,
                before.equals(ABSENT) ? "began" : "spread", where,
                reports.stream().map(ConditionReport::getWhat).collect(Collectors.joining("; ")))).setCondition(name));
    }

    /// While copies are missing, the server may make no forecast for a further rebuild.
    private static boolean isKnown(String condition, Optional<CopiesReport> copies) {
        boolean needsForecast = condition.equals(Name.RESERVE_MISSING.text()) || condition.equals(Name.REBUILD_ROOM_LOW.text());
        return !ClusterConditions.isAboutCopies(condition)
                || copies.filter(report -> !needsForecast || report.getUnderprotectedBytes() == 0).isPresent();
    }

    private static boolean seesVolume(NodeSummary node) {
        return !has(node, Name.STARTING) && !has(node, Name.SLOTS_MISSING) && !has(node, Name.SERVER_UNREACHABLE);
    }

    private static boolean has(NodeSummary node, Name name) {
        return node.getConditionsList().stream().anyMatch(condition -> condition.getName().equals(name.text()));
    }

    /// Repair also moves copies that are complete, which is no rebuild.
    private void observeRebuild(CopiesReport copies) {
        long weakBytes = copies.getUnderprotectedBytes();
        if (copies.getRepairBytesLeft() == 0) {
            changeAfterHold("rebuild", ABSENT, weakBytes == 0 ? event("rebuild", "", "the rebuild ended")
                    : event("rebuild", "warning", "the rebuild stopped, with too few copies of " + Bytes.human(weakBytes)));
        } else if (weakBytes > 0 || state("rebuild").equals(PRESENT)) {
            change("rebuild", PRESENT,
                    event("rebuild", "", "a rebuild began, with %s to copy".formatted(Bytes.human(copies.getRepairBytesLeft()))));
        }
    }

    private void observeScrub(NodeSummary own) {
        var scrub = own.getLastScrub();
        if (scrub.getFinishedSec() > 0) {
            change("scrub", Long.toString(scrub.getFinishedSec()), event("scrub", scrub.getDamaged() > 0 ? "critical" : "",
                    "a scrub finished on " + scrub.getNode() + (scrub.getDamaged() > 0 ? ", and found damage" : ""))
                    .setAtSec(Math.min(now.sec, scrub.getFinishedSec())));
        }
    }

    static ClusterEvent.Builder event(String kind, String severity, String what) {
        return ClusterEvent.newBuilder().setKind(kind).setSeverity(severity).setWhat(what);
    }

    private String state(String subject) {
        return states.getOrDefault(subject, ABSENT);
    }

    private void set(String subject, String state) {
        changing.remove(subject);
        states.compute(subject, (_, _) -> state.equals(ABSENT) ? null : state);
    }

    private void changeAfterHold(String subject, String state, ClusterEvent.Builder event) {
        if (state.equals(state(subject)) || now.nanos - changing.computeIfAbsent(subject, _ -> now).nanos >= HOLD.toNanos()) {
            change(subject, state, event);
        }
    }

    /// An event without a time of its own gets the moment at which the change was first seen.
    private void change(String subject, String state, ClusterEvent.Builder event) {
        if (!state.equals(state(subject))) {
            found.add(EventRecord.newBuilder().setSubject(subject).setState(state)
                    .setEvent(event.getAtSec() != 0 ? event : event.setAtSec(changing.getOrDefault(subject, now).sec)).build());
        }
        set(subject, state);
    }
}
