package dev.cairn.maintenance.scrub;

import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.NullMarked;

/// The operator's limit on a scrub, which all disks share. No clock: instants are those of [System#nanoTime].
@NullMarked
final class RateLimit {
    private long dueNanos;

    RateLimit(long nowNanos) {
        dueNanos = nowNanos;
    }

    /// Forgets what was read under another limit.
    synchronized void restart(long nowNanos) {
        dueNanos = nowNanos;
    }

    /// Counts a step of one disk, and returns the time until its next one.
    ///
    /// @param bytesPerSecond 0: no limit
    synchronized long restNanos(long bytesPerSecond, long bytes, long beganNanos, long nowNanos) {
        if (bytesPerSecond == 0 || bytes == 0) {
            return 0;
        }
        dueNanos = beganNanos + Math.max(0, dueNanos - beganNanos) + TimeUnit.SECONDS.toNanos(bytes) / bytesPerSecond;
        return Math.max(0, dueNanos - nowNanos);
    }
}
