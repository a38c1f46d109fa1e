package dev.cairn.node.notify;

import dev.cairn.node.status.Condition.Name;
import dev.cairn.node.status.Subject.Cause;
import dev.cairn.proto.FaultRecord;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Decides when a fault begins, changes its cause or ends. The log, the events and the mail differ only in how long a change must last.
/// It has no clock and does no I/O.
///
/// The caller keeps the faults that it has reported, so a change is offered again until the caller has applied it.
@NullMarked
final class FaultTracker {
    enum Step { BEGAN, CHANGED, ENDED }

    /// The faults of one condition that have taken the same step.
    ///
    /// @param atSec when the step was first seen
    record Transition(Step step, Faults.Scope scope, List<FaultRecord> faults, long atSec) {
        List<FaultRecord> applyTo(List<FaultRecord> known) {
            var next = Faults.byKey(known);
            faults.forEach(fault -> next.compute(Faults.key(fault), (_, _) -> step == Step.ENDED ? null : fault));
            return List.copyOf(next.values());
        }

        boolean isBadNews() {
            return step == Step.BEGAN || (step == Step.CHANGED && !faults.stream().allMatch(one -> Cause.of(one.getSubject()).isRelief()));
        }
    }

    /// @param known the same faults as before, with the subjects and causes that were unknown. Those are no news
    record Findings(List<FaultRecord> known, List<Transition> transitions) {}

    private record Pending(Step step, FaultRecord fault, long sinceNanos, long sinceSec) {}

    private Map<Faults.Key, Pending> pending = Map.of();

    Findings observe(List<FaultRecord> reported, Observation seen, Duration hold, long nowNanos, long nowSec) {
        var present = Faults.byKey(seen.faults());
        var known = refine(reported, present);
        var before = pending;
        pending = new LinkedHashMap<>();
        steps(known, present, seen).forEach((fault, step) -> {
            var last = before.get(Faults.key(fault));
            pending.put(Faults.key(fault), last != null && last.step == step ? new Pending(step, fault, last.sinceNanos, last.sinceSec)
                    : new Pending(step, fault, nowNanos, nowSec));
        });
        var due = pending.values().stream().filter(one -> nowNanos - one.sinceNanos >= hold.toNanos() || isUrgent(one))
                .collect(Collectors.groupingBy(one -> List.of(Faults.scope(one.fault), one.step), LinkedHashMap::new, Collectors.toList()));
        // Otherwise a server that stalls once a minute would keep a dead disk from being told.
        before.values().stream().filter(one -> one.step != Step.ENDED && one.fault.getNode().isEmpty() && !seen.wouldShow(one.fault))
                .forEach(one -> pending.putIfAbsent(Faults.key(one.fault), one));
        return new Findings(List.copyOf(known.values()), due.values().stream().map(group -> transition(group, known)).toList());
    }

    /// A crash cannot pass by itself, and a node that keeps crashing would never last for the hold. An attack cannot wait.
    private static boolean isUrgent(Pending one) {
        return one.step == Step.BEGAN && (Faults.isCrash(one.fault.getCondition())
                || Stream.of(Name.MASS_CHANGE, Name.GUARD_LOOSENING).anyMatch(name -> name.text().equals(one.fault.getCondition())));
    }

    private static Map<Faults.Key, FaultRecord> refine(List<FaultRecord> reported, Map<Faults.Key, FaultRecord> present) {
        return Faults.byKey(reported.stream().flatMap(fault -> {
            var now = present.get(Faults.key(fault));
            if (now != null) {
                return Stream.of(fault.getSubject().getCause().isEmpty() ? since(now, fault.getSubject().getSinceSec()) : fault);
            }
            var precise = present.values().stream().filter(one -> Faults.isVague(fault) && Faults.scope(one).equals(Faults.scope(fault)))
                    .toList();
            return precise.isEmpty() ? Stream.of(fault) : precise.stream();
        }).toList());
    }

    /// A vague report may mean any subject, so it neither adds to the known faults of its condition nor ends one.
    private static Map<FaultRecord, Step> steps(Map<Faults.Key, FaultRecord> known, Map<Faults.Key, FaultRecord> present,
            Observation seen) {
        var steps = new LinkedHashMap<FaultRecord, Step>();
        var knownScopes = known.values().stream().map(Faults::scope).collect(Collectors.toSet());
        present.forEach((key, fault) -> {
            var last = known.get(key);
            if (last == null ? !Faults.isVague(fault) || !knownScopes.contains(key.scope()) : hasNewCause(last, fault)) {
                steps.put(fault, last == null ? Step.BEGAN : Step.CHANGED);
            }
        });
        var vagueScopes = present.values().stream().filter(Faults::isVague).map(Faults::scope).collect(Collectors.toSet());
        known.forEach((key, fault) -> {
            if (!present.containsKey(key) && !vagueScopes.contains(key.scope()) && seen.wouldShow(fault)) {
                steps.put(fault, Step.ENDED);
            }
        });
        return steps;
    }

    /// A dead disk stays dead while its machine is off.
    private static boolean hasNewCause(FaultRecord last, FaultRecord now) {
        var cause = now.getSubject().getCause();
        return !cause.isEmpty() && !cause.equals(last.getSubject().getCause()) && Cause.of(now.getSubject()) != Cause.MACHINE_DOWN;
    }

    private static Transition transition(List<Pending> group, Map<Faults.Key, FaultRecord> known) {
        var first = group.getFirst();
        return new Transition(first.step, Faults.scope(first.fault), group.stream().map(one -> {
            var last = known.get(Faults.key(one.fault));
            return since(one.fault, last == null ? one.sinceSec : last.getSubject().getSinceSec());
        }).toList(), first.sinceSec);
    }

    private static FaultRecord since(FaultRecord fault, long sec) {
        return sec == 0 ? fault : fault.toBuilder().setSubject(fault.getSubject().toBuilder().setSinceSec(sec)).build();
    }
}
