package dev.cairn.tier.store;

import java.time.Duration;
import java.time.Instant;

/// For how long a tier keeps its earlier states, and whether Object Lock guards them: the section `history` of a policy.
public record HistoryPolicy(Duration keep, Lock lock) {
    public static final HistoryPolicy NONE = new HistoryPolicy(Duration.ZERO, Lock.NONE);

    public enum Lock { NONE, GOVERNANCE, COMPLIANCE }

    public boolean keeps() {
        return keep.isPositive();
    }

    public boolean locks() {
        return keeps() && lock != Lock.NONE;
    }

    public boolean isCompliance() {
        return lock == Lock.COMPLIANCE;
    }

    /// Locks are renewed once in each period.
    public long periodSeconds() {
        return Math.max(1, keep.toSeconds() / 4);
    }

    /// The date for an object that the state at `needed` has. The second period is the time that agents have for the renewal.
    public Instant lockedUntil(Instant needed) {
        return Instant.ofEpochSecond((needed.getEpochSecond() / periodSeconds() + 2) * periodSeconds() + keep.toSeconds());
    }
}
