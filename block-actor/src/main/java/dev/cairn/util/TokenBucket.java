package dev.cairn.util;

import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Bounds a rate, and allows bursts. It has no clock, and is safe for many threads.
@NullMarked
public final class TokenBucket {
    private final long nanosPerToken;
    private final long burstNanos;
    /// When the bucket is full again.
    private long fullAtNanos;

    /// The bucket begins full.
    public TokenBucket(Duration perToken, long tokensMax, long nowNanos) {
        nanosPerToken = perToken.toNanos();
        burstNanos = tokensMax * nanosPerToken;
        fullAtNanos = nowNanos;
    }

    public synchronized boolean isEmpty(long nowNanos) {
        return fullAtNanos - nowNanos + nanosPerToken > burstNanos;
    }

    /// Takes all of the tokens, or none.
    public synchronized boolean take(long tokens, long nowNanos) {
        long owedNanos = Math.max(0, fullAtNanos - nowNanos) + tokens * nanosPerToken;
        if (owedNanos > burstNanos) {
            return false;
        }
        fullAtNanos = nowNanos + owedNanos;
        return true;
    }
}
