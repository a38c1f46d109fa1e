package dev.cairn.node.notify;

import dev.cairn.gateway.GatewayState;
import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.OlderReports;
import dev.cairn.node.status.Subject;
import dev.cairn.proto.ClusterCondition;
import dev.cairn.proto.ClusterEvent;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.EventRecord;
import dev.cairn.proto.FaultRecord;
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

    private record Since(long nanos, long sec) {}

    private final Map<String, String> states = new TreeMap<>();
    /// The subjects whose change has not yet lasted for [#HOLD].
    private final Map<String, Since> changing = new HashMap<>();
    private final List<EventRecord> found = new ArrayList<>();
    private final FaultTracker tracker = new FaultTracker();
    private List<FaultRecord> faults;
    private Since now = new Since(0, 0);

    /// @param stored in the order in which they were found
    EventRules(List<EventRecord> stored) {
        var latest = new TreeMap<String, EventRecord>();
        stored.forEach(record -> latest.put(record.getSubject(), record));
        latest.forEach((subject, record) -> set(subject, record.getState()));
        faults = latest.values().stream().flatMap(record -> faultsAfter(record).stream()).toList();
    }

    /// Version 0.8 has stored only the subject and the state.
    private static List<FaultRecord> faultsAfter(EventRecord record) {
        if (record.getFaultsCount() > 0 || !record.getSubject().startsWith(CONDITION) || record.getState().equals(ABSENT)) {
            return record.getFaultsList();
        }
        var words = record.getSubject().substring(CONDITION.length()).split(" on ", 2);
        return Faults.of(words[0], words.length == 1 ? "" : words[1],
                OlderReports.subjects(words[0], List.of(record.getState().split(","))));
    }

    /// The faults that have begun and not ended.
    List<FaultRecord> faults() {
        return faults;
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
        observeAddress(current);
        observeConditions(Observation.of(own.get(), others, copies));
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

    /// A node names its latest crash last.
    private void observeCrash(NodeSummary node) {
        node.getConditionsList().reversed().stream().filter(condition -> condition.getName().equals(Name.NODE_CRASHED.text())).limit(1)
                .forEach(crash -> {
                    var time = OlderReports.subjects(crash).getFirst().getName();
                    change("crash " + node.getNode(), time,
                            event("crash", "warning", "on %s, %s".formatted(node.getNode(), crash.getWhat())).setAtSec(pastSec(time)));
                });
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

    /// During a move the summaries differ in age, so only what all running gateways say counts.
    private void observeAddress(List<NodeSummary> current) {
        var holders = current.stream().map(NodeSummary::getSharedAddress)
                .flatMap(view -> SharedAddressView.nodesIn(view, GatewayState.HOLDER).stream()).distinct().toList();
        SharedAddressView.of(current).filter(_ -> holders.size() == 1).ifPresent(shared -> {
            var subject = "address " + shared.getAddress();
            var before = state(subject);
            change(subject, holders.getFirst(), event("address", "", "the shared %s %s %s"
                    .formatted(subject, before.equals(ABSENT) ? "is on" : "moved from " + before + " to", holders.getFirst())));
        });
    }

    /// Starts and crashes have events of their own.
    private void observeConditions(Observation seen) {
        var findings = tracker.observe(faults, seen, HOLD, now.nanos, now.sec);
        faults = findings.known();
        for (var transition : findings.transitions()) {
            var scope = transition.scope();
            boolean wasPresent = !faultsOf(scope).isEmpty();
            faults = transition.applyTo(faults);
            if (!scope.condition().equals(Name.STARTING.text()) && !scope.condition().equals(Name.NODE_CRASHED.text())) {
                var left = faultsOf(scope);
                found.add(EventRecord.newBuilder().setSubject(CONDITION + scope.condition() + where(scope)).addAllFaults(left)
                        .setState(left.isEmpty() ? ABSENT : PRESENT).setEvent(describe(transition, wasPresent, seen)
                                .setCondition(scope.condition()).addAllSubjects(Faults.subjects(transition.faults()))
                                .setAtSec(transition.atSec())).build());
            }
        }
    }

    private List<FaultRecord> faultsOf(Faults.Scope scope) {
        return faults.stream().filter(fault -> Faults.scope(fault).equals(scope)).toList();
    }

    private static String where(Faults.Scope scope) {
        return phrase(" on ", scope.node());
    }

    private static String phrase(String before, String text) {
        return text.isEmpty() ? "" : before + text;
    }

    /// Scripts take the kind "ended" for the end of the whole condition, so the end of some subjects is a change.
    private ClusterEvent.Builder describe(FaultTracker.Transition transition, boolean wasPresent, Observation seen) {
        var scope = transition.scope();
        var subjects = Subject.list(Faults.subjects(transition.faults()));
        var rows = seen.rowsOf(transition.faults());
        var what = rows.stream().map(ClusterCondition::getWhat).collect(Collectors.joining("; ", ": ", ""));
        var severity = transition.isBadNews() ? rows.getFirst().getSeverity() : "";
        var left = faultsOf(scope);
        return switch (transition.step()) {
            case BEGAN -> event("began", severity,
                    scope.condition() + (wasPresent ? " spread" + phrase(" to ", subjects) : " began") + where(scope) + what);
            case CHANGED -> event("changed", severity, scope.condition() + " changed" + phrase(" for ", subjects) + where(scope) + what);
            case ENDED -> left.isEmpty() ? event("ended", "", scope.condition() + " ended" + where(scope) + phrase(" for ", subjects))
                    : event("changed", "", scope.condition() + " is over" + phrase(" for ", subjects) + where(scope) + ", but lasts"
                            + phrase(" for ", Subject.list(Faults.subjects(left))));
        };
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
