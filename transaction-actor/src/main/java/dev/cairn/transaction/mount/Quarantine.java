package dev.cairn.transaction.mount;

import dev.cairn.proto.CommitLog;
import java.time.Duration;

/// Decides which commits leave their freed blocks untouched for a moment. A block may be reused only when the disks' journal has the
/// commit that has freed it. A database frees some blocks with each fsync, and so waits for that journal only once a second.
final class Quarantine {
    static final long BLOCKS_MAX = 1024;
    static final Duration AGE_MAX = Duration.ofSeconds(1);

    private long blocks;
    private long sinceNanos;

    /// Sets the flags of the next commit.
    ///
    /// @param worthwhile somebody waits for this commit, and nobody for space
    void decide(CommitLog.Builder commit, long freedBlocks, boolean worthwhile, long nowNanos) {
        boolean holds = worthwhile && !isDue(nowNanos) && blocks + freedBlocks <= BLOCKS_MAX;
        commit.setQuarantines(holds && freedBlocks > 0).setEndsQuarantine(!holds && blocks > 0);
        sinceNanos = blocks == 0 ? nowNanos : sinceNanos;
        blocks = holds ? blocks + freedBlocks : 0;
    }

    boolean holdsBlocks() {
        return blocks > 0;
    }

    /// Whether a commit has to end the quarantine.
    boolean isDue(long nowNanos) {
        return blocks > 0 && nowNanos - sinceNanos >= AGE_MAX.toNanos();
    }
}
