package dev.cairn.util;

import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;

/// Keeps work below an operator's rate. No clock: instants are nanoseconds from any one origin.
@NullMarked
public final class RateLimit {
    private long dueNanos;

    public RateLimit(long nowNanos) {
        dueNanos = nowNanos;
    }

    /// Forgets the work so far.
    public synchronized void restart(long nowNanos) {
        dueNanos = nowNanos;
    }

    public synchronized boolean isDue(long nowNanos) {
        return nowNanos - dueNanos >= 0;
    }

    /// Counts a step of the work, and returns the time until the next one is due.
    ///
    /// @param bytesPerSecond 0: no limit
    /// @param sinceNanos idle time before this instant earns no burst
    public synchronized long charge(long bytesPerSecond, long bytes, long sinceNanos, long nowNanos) {
        if (bytesPerSecond == 0 || bytes == 0) {
            return 0;
        }
        dueNanos = sinceNanos + Math.max(0, dueNanos - sinceNanos) + TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond;
        return Math.max(0, dueNanos - nowNanos);
    }
}
