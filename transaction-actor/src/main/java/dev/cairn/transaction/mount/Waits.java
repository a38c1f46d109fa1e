package dev.cairn.transaction.mount;

import dev.cairn.transaction.state.LockClient;
import dev.cairn.transaction.state.Prerequisites;
import dev.cairn.transaction.state.Waiting;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.function.Predicate;

/// The operations that wait, by what they wait for. Every operation between two attempts is in here, so that nothing waits
/// without a name.
final class Waits {
    /// An operation between two attempts, with what it lacked and what has been fetched for it.
    record Parked(Operation operation, Prerequisites lacking, Waiting reason, long sinceNanos) {
        // A waiter is itself, whatever it says.
        @Override
        public boolean equals(Object other) {
            return this == other;
        }

        @Override
        public int hashCode() {
            return System.identityHashCode(this);
        }
    }

    private final EnumMap<Waiting, LinkedHashSet<Parked>> parked = new EnumMap<>(Waiting.class);
    private final CoordinatorMeters meters;

    Waits(CoordinatorMeters meters) {
        this.meters = meters;
        for (var reason : Waiting.values()) parked.put(reason, new LinkedHashSet<>());
    }

    Parked park(Operation operation, Prerequisites lacking, Prerequisites.Kind kind, long nowNanos) {
        lacking.kind = kind;
        var reason = kind.shownAs;
        var waiter = new Parked(operation, lacking, reason, nowNanos);
        parked.get(reason).add(waiter);
        meters.waiting(reason, 1);
        return waiter;
    }

    /// @return false when it has been sent away meanwhile
    boolean unpark(Parked waiter) {
        if (!parked.get(waiter.reason).remove(waiter)) return false;
        meters.waiting(waiter.reason, -1);
        return true;
    }

    /// Those that lack this, in the order in which they came.
    List<Parked> lacking(Prerequisites.Kind kind) {
        var waiters = parked.get(kind.shownAs);
        return waiters.isEmpty() ? List.of() : waiters.stream().filter(waiter -> waiter.lacking.kind == kind).toList();
    }

    boolean hasAny(Predicate<Parked> which) {
        return parked.values().stream().flatMap(LinkedHashSet::stream).anyMatch(which);
    }

    /// Nobody waits any more; what they waited for finds them gone.
    List<Parked> sendAway() {
        var all = new ArrayList<Parked>();
        for (var waiters : parked.values()) all.addAll(waiters);
        all.forEach(this::unpark);
        return all;
    }

    /// For each reason that there is, the operation that has waited longest.
    List<MountStatus.Wait> longest(long nowNanos) {
        var longest = new ArrayList<MountStatus.Wait>();
        parked.forEach((reason, waiters) -> {
            if (waiters.isEmpty()) return;
            var first = waiters.getFirst();
            var what = reason == Waiting.LOCK ? "lock " + LockClient.text(first.lacking.lockId) : reason.words;
            longest.add(new MountStatus.Wait(first.operation.name(), what, waiters.size(), Duration.ofNanos(nowNanos - first.sinceNanos)));
        });
        return longest;
    }
}
