package dev.cairn.quorum.server;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import org.jspecify.annotations.NullMarked;

/// Remembers the terms that began well and then failed. Each of them looks sound for as long as it lasts.
@NullMarked
final class FailedTerms {
    private static final Duration REMEMBERED_FOR = Duration.ofMinutes(10);
    private static final int REPORTED_FROM = 3;

    private final Deque<Long> endedNanos = new ArrayDeque<>();
    private String lastCause = "";

    void add(String cause, long nowNanos) {
        endedNanos.add(nowNanos);
        lastCause = cause;
    }

    /// Empty unless the server keeps restarting.
    String trouble(long nowNanos) {
        endedNanos.removeIf(ended -> nowNanos - ended > REMEMBERED_FOR.toNanos());
        return endedNanos.size() < REPORTED_FROM ? "" : "the server has failed and restarted %d times within %d minutes; the last cause: %s"
                .formatted(endedNanos.size(), REMEMBERED_FOR.toMinutes(), lastCause);
    }
}
