package dev.cairn.maintenance.scrub;

import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// How far the [BlockChecker]'s pass is, and whether the check has stalled.
@NullMarked
final class CheckProgress {
    private static final Duration STALLED_AFTER = Duration.ofMinutes(10);

    private long doneBytes;
    private long progressNanos;

    CheckProgress(long nowNanos) {
        progressNanos = nowNanos;
    }

    /// No files have waited for this node until now.
    void noteIdle(long nowNanos) {
        progressNanos = nowNanos;
    }

    void beginPass() {
        doneBytes = 0;
    }

    /// While a device is out, each new pass reads the other replicas again. That ends no stall, or the condition would come and go hourly.
    void noteDone(long bytes, boolean hasDeviceOut, long nowNanos) {
        if (bytes > doneBytes && !(hasDeviceOut && isStalled(nowNanos))) {
            progressNanos = nowNanos;
        }
        doneBytes = Math.max(doneBytes, bytes);
    }

    long doneBytes() {
        return doneBytes;
    }

    boolean isStalled(long nowNanos) {
        return nowNanos - progressNanos > STALLED_AFTER.toNanos();
    }
}
