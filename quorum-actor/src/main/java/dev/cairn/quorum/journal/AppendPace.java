package dev.cairn.quorum.journal;

import java.time.Duration;

/// Says when a leader sends entries to a follower that the majority does not need. No clock, no thread.
///
/// With fast disks a commit costs mostly messages, so such a follower gets several entries at once. When the others leave an entry
/// uncommitted from one look to the next, it gets each entry at once again. So slow disks and a dead follower end the batching.
final class AppendPace {
    static final Duration LOOK_EVERY = Duration.ofMillis(20);
    static final Duration BATCH_AGE_MAX = Duration.ofMillis(100);
    static final Duration EAGER_MAX = Duration.ofSeconds(5);

    private long eagerUntilNanos;
    /// It doubles with each batch in a row that ends early, and so one late commit costs little.
    private long eagerNanos = LOOK_EVERY.toNanos();
    private long batchBeganNanos;
    private long awaitedIndex;

    AppendPace(long nowNanos) {
        eagerUntilNanos = nowNanos;
    }

    /// Whether the entries up to this index wait for a [#look].
    boolean begin(long lastIndex, long nowNanos) {
        batchBeganNanos = nowNanos;
        awaitedIndex = lastIndex;
        return nowNanos - eagerUntilNanos >= 0;
    }

    /// Whether the entries wait for another look.
    boolean look(long lastIndex, long committedIndex, long nowNanos) {
        if (committedIndex < awaitedIndex) {
            eagerNanos = Math.min(2 * eagerNanos, EAGER_MAX.toNanos());
            eagerUntilNanos = nowNanos + eagerNanos;
            return false;
        }
        awaitedIndex = lastIndex;
        if (nowNanos - batchBeganNanos < BATCH_AGE_MAX.toNanos()) {
            return true;
        }
        eagerNanos = LOOK_EVERY.toNanos();
        return false;
    }
}
