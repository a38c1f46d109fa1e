package dev.cairn.tier.store;

import java.time.Duration;
import java.time.Instant;

/// For how long a tier keeps its earlier states, and whether Object Lock guards them: the section `history` of a policy.
///
/// @param lockedKeep the time that locks are for. A lock cannot be taken back, so it follows a shorter `history.keep` at once
/// @param reachedSeconds a time that has passed, whatever the agent's clock says
public record HistoryPolicy(Duration keep, Lock lock, Duration lockedKeep, long reachedSeconds) {
    public static final HistoryPolicy NONE = new HistoryPolicy(Duration.ZERO, Lock.NONE);

    public enum Lock { NONE, GOVERNANCE, COMPLIANCE }

    public HistoryPolicy(Duration keep, Lock lock) {
        this(keep, lock, keep, 0);
    }

    public boolean keeps() {
        return keep.isPositive();
    }

    public boolean locks() {
        return lockedKeep.isPositive() && lock != Lock.NONE;
    }

    public boolean isBehind(Instant now) {
        return now.toEpochMilli() < reachedSeconds * 1000 - CatalogueTree.CLOCK_SKEW_MILLIS;
    }

    public boolean isCompliance() {
        return lock == Lock.COMPLIANCE;
    }

    /// Locks are renewed once in each period.
    public long periodSeconds() {
        return Math.max(1, (locks() ? lockedKeep : keep).toSeconds() / 4);
    }

    /// The date for an object that the state at `needed` has. The second period is the time that agents have for the renewal.
    public Instant lockedUntil(Instant needed) {
        long seconds = (needed.getEpochSecond() / periodSeconds() + 2) * periodSeconds() + lockedKeep.toSeconds();
        return Instant.ofEpochSecond(Math.min(seconds, ObjectStore.LOCK_DATE_MAX.getEpochSecond()));
    }
}
