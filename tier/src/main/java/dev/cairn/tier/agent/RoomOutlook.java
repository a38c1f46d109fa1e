package dev.cairn.tier.agent;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/// Decides whether writers on a full data device should wait for this agent. They do while things move, and while an upload that began
/// then makes progress. Uploads that begin later do not count: a file that always changes would keep writers waiting for ever.
final class RoomOutlook {
    static final Duration PATIENCE = Duration.ofSeconds(10);
    static final Duration STALLED_AFTER = Duration.ofMinutes(2);

    private record Work(long beganNanos, long progressNanos) {}

    private final Map<Long, Work> batches = new HashMap<>();
    private boolean wasFull;
    private long fullNanos;
    private long movedNanos;
    private long freeBytes;
    private long done;

    /// A batch has begun, or has read more contents.
    void progress(long batch, long nowNanos) {
        batches.merge(batch, new Work(nowNanos, nowNanos), (work, _) -> new Work(work.beganNanos, nowNanos));
    }

    void ended(long batch) {
        batches.remove(batch);
    }

    /// Whether room has just been wanted, so that files are copied however young they are.
    boolean isFull(long nowNanos) {
        return wasFull && nowNanos - fullNanos < PATIENCE.toNanos();
    }

    /// The server says that the device is full. Returns whether room will come.
    ///
    /// @param doneNow a count that rises with all useful work
    boolean full(long freeBytesNow, long doneNow, long nowNanos) {
        if (!isFull(nowNanos) || freeBytesNow != freeBytes || doneNow != done) {
            movedNanos = nowNanos;
        }
        wasFull = true;
        fullNanos = nowNanos;
        freeBytes = freeBytesNow;
        done = doneNow;
        return isRecent(nowNanos) || batches.values().stream()
                .anyMatch(work -> isRecent(work.beganNanos) && nowNanos - work.progressNanos < STALLED_AFTER.toNanos());
    }

    private boolean isRecent(long nanos) {
        return nanos - movedNanos < PATIENCE.toNanos();
    }
}
