package dev.cairn.link;

import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Limits something whose duration is known only afterwards: it may take a burst at once, and a tenth of the time in the long run. It
/// has no clock, and is for one thread at a time.
@NullMarked
public final class DutyCycle {
    private static final int PERIOD_PER_USE = 10;

    private final long debtNanosMax;
    /// When all use so far is forgotten.
    private long repaidAtNanos;

    public DutyCycle(Duration burst, long nowNanos) {
        // The time of the burst repays a part of it. A whole burst exceeds the limit.
        debtNanosMax = burst.toNanos() * (PERIOD_PER_USE - 1) - 1;
        repaidAtNanos = nowNanos;
    }

    /// For a use that has just ended.
    public void charge(long usedNanos, long nowNanos) {
        repaidAtNanos = nowNanos + Math.max(repaidAtNanos - nowNanos, -usedNanos) + usedNanos * PERIOD_PER_USE;
    }

    /// For how long there must be no further use; zero if the limit is not exceeded.
    public Duration rest(long nowNanos) {
        return Duration.ofNanos(Math.max(0, repaidAtNanos - nowNanos - debtNanosMax));
    }
}
