package dev.cairn.quorum.journal;

import java.time.Duration;
import java.util.Optional;

/// Remembers whether the flushes of a journal's disk are slow, for `status`. Safe for many threads.
public final class SlowFlushes {
    static final Duration SLOW = Duration.ofSeconds(1);
    /// A disk is slow when two of its latest four flushes were. A single one happens on any disk.
    private static final int LATEST_FOUR = 0b1111;
    /// An idle journal has no flush that could show the recovery.
    private static final Duration FORGOTTEN_AFTER = Duration.ofMinutes(1);

    private int slowBits;
    private String text;
    private long slowAtNanos;

    /// @param where the journal's directory or device
    public synchronized void note(String where, Duration took, long nowNanos) {
        boolean slow = took.compareTo(SLOW) >= 0;
        slowBits = ((isForgotten(nowNanos) ? 0 : slowBits << 1) | (slow ? 1 : 0)) & LATEST_FOUR;
        if (slow) {
            text = "the disk of %s takes about %d s for a flush of the journal".formatted(where, took.plusMillis(500).toSeconds());
            slowAtNanos = nowNanos;
        }
    }

    private boolean isForgotten(long nowNanos) {
        return nowNanos - slowAtNanos > FORGOTTEN_AFTER.toNanos();
    }

    public synchronized Optional<String> trouble(long nowNanos) {
        return Integer.bitCount(slowBits) < 2 || isForgotten(nowNanos) ? Optional.empty() : Optional.of(text);
    }
}
