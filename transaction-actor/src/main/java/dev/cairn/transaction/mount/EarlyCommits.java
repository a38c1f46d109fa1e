package dev.cairn.transaction.mount;

import dev.cairn.util.TokenBucket;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Decides when a mount commits before its interval is over, because a burst of changes has ended. The kernel does not pass sync(2) on,
/// so this is all that a program without fsync gets.
///
/// Each change of a trickle looks like the end of a burst. So the early commits have a budget, a token bucket. With an interval of
/// 5 s it holds six tokens and gains six in a minute, which together match the twelve periodic commits.
@NullMarked
final class EarlyCommits {
    private static final int TOKENS_MAX = 6;
    private static final int INTERVALS_PER_TOKEN = 2;
    /// A mount is idle after 200 ms of an interval of 5 s, and the next tick comes within 250 ms.
    private static final int IDLE_TIMES_PER_INTERVAL = 25;

    private final long idleNanos;
    private final TokenBucket budget;
    private long busyAtNanos;

    EarlyCommits(Duration interval, long nowNanos) {
        idleNanos = interval.toNanos() / IDLE_TIMES_PER_INTERVAL;
        budget = new TokenBucket(interval.multipliedBy(INTERVALS_PER_TOKEN), TOKENS_MAX, nowNanos);
        busyAtNanos = nowNanos;
    }

    /// A change has been made, or is under way.
    void busy(long nowNanos) {
        busyAtNanos = nowNanos;
    }

    /// Takes a token if the mount is idle and the budget has one. The caller then commits.
    boolean tryTake(long nowNanos) {
        return nowNanos - busyAtNanos >= idleNanos && budget.take(1, nowNanos);
    }
}
