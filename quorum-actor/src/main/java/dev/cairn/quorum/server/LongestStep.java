package dev.cairn.quorum.server;

import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// The server's longest step in this minute and the one before, so that every scrape sees it.
@NullMarked
final class LongestStep {
    private static final long WINDOW_NANOS = Duration.ofMinutes(1).toNanos();

    private long window;
    private long presentNanos;
    private long formerNanos;

    void add(long beganNanos, long endedNanos) {
        if (endedNanos / WINDOW_NANOS != window) {
            window = endedNanos / WINDOW_NANOS;
            formerNanos = presentNanos;
            presentNanos = 0;
        }
        presentNanos = Math.max(presentNanos, endedNanos - beganNanos);
    }

    Duration get() {
        return Duration.ofNanos(Math.max(presentNanos, formerNanos));
    }
}
