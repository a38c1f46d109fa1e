package dev.cairn.node.crash;

import java.time.Duration;
import java.util.OptionalLong;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Decides how the record of a run is written each second. It has no clock and does no I/O.
@NullMarked
final class RecordSchedule {
    /// The kernel may be set to keep written pages for many minutes, and the time of a power loss would be wrong by as much.
    static final Duration FLUSH_INTERVAL = Duration.ofSeconds(30);
    static final Duration RESTS_AFTER = Duration.ofMinutes(1);

    /// What the disk has to hear of, unlike the mere passing of time.
    record Activity(OptionalLong lastCommitNanos, boolean isMounted, long oomKills) {}

    enum Write {
        CACHED, FLUSHED,
        /// The last one before the disk may rest. It is flushed, and says that the record is no longer current.
        RESTING,
        IN_MEMORY
    }

    private @Nullable Activity activity;
    private long activeNanos;
    private long flushedNanos;
    private boolean isResting;

    Write next(Activity current, boolean mustFlush, long nowNanos) {
        if (mustFlush || !current.equals(activity)) {
            activity = current;
            activeNanos = nowNanos;
            isResting = false;
        }
        if (isResting) {
            return Write.IN_MEMORY;
        }
        isResting = nowNanos - activeNanos >= RESTS_AFTER.toNanos();
        if (!mustFlush && !isResting && nowNanos - flushedNanos < FLUSH_INTERVAL.toNanos()) {
            return Write.CACHED;
        }
        flushedNanos = nowNanos;
        return isResting ? Write.RESTING : Write.FLUSHED;
    }
}
