package dev.cairn.transaction.mount;

import dev.cairn.proto.CommitLog;
import java.time.Duration;

/// Decides which commits leave their freed blocks untouched for a moment. A block may be reused only when the disks' journal has the
/// commit that has freed it. While the server waits for that journal it answers nobody, and beside streams that takes a few flushes.
final class Quarantine {
    static final long BLOCKS_MAX = 1024;
    /// By then a round of that journal has taken the commit along, so the server does not wait.
    static final Duration STORED_AFTER = Duration.ofSeconds(3);
    /// A database frees some blocks with each fsync.
    static final Duration AGE_MAX = Duration.ofSeconds(30);

    private long blocks;
    private long firstNanos;
    private long lastNanos;

    /// Sets the flags of the next commit.
    ///
    /// @param worthwhile the disks' journal may lag, and nobody waits for space
    void decide(CommitLog.Builder commit, long freedBlocks, boolean worthwhile, long nowNanos) {
        lastNanos = freedBlocks > 0 ? nowNanos : lastNanos;
        boolean holds = worthwhile && !isDue(nowNanos) && blocks + freedBlocks <= BLOCKS_MAX;
        commit.setQuarantines(holds && freedBlocks > 0).setEndsQuarantine(!holds && blocks > 0);
        firstNanos = blocks == 0 ? nowNanos : firstNanos;
        blocks = holds ? blocks + freedBlocks : 0;
    }

    boolean holdsBlocks() {
        return blocks > 0;
    }

    /// Whether the next commit ends the quarantine.
    boolean isDue(long nowNanos) {
        return blocks > 0 && (nowNanos - lastNanos >= STORED_AFTER.toNanos() || nowNanos - firstNanos >= AGE_MAX.toNanos());
    }
}
