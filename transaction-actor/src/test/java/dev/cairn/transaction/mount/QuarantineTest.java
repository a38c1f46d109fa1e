package dev.cairn.transaction.mount;

import dev.cairn.proto.CommitLog;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class QuarantineTest {
    private final Quarantine quarantine = new Quarantine();

    private CommitLog.Builder commit(long freedBlocks, boolean worthwhile, long nowNanos) {
        var commit = CommitLog.newBuilder();
        quarantine.decide(commit, freedBlocks, worthwhile, nowNanos);
        return commit;
    }

    @Test
    void blocksLeaveOnlyWithACommitThatTellsTheServer() {
        var random = new SplittableRandom(1);
        long heldBlocks = 0;
        for (long nowNanos = 0; nowNanos < 100_000_000_000L; nowNanos += random.nextLong(300_000_000)) {
            long freed = random.nextInt(3) * 150L;
            var commit = commit(freed, random.nextInt(10) > 0, nowNanos);
            heldBlocks = commit.getEndsQuarantine() ? 0 : heldBlocks + (commit.getQuarantines() ? freed : 0);
            assertThat(quarantine.holdsBlocks()).isEqualTo(heldBlocks > 0);
            assertThat(heldBlocks).isLessThanOrEqualTo(Quarantine.BLOCKS_MAX);
        }
    }

    @Test
    void aDatabaseWaitsForTheDisksOnceInHalfAMinute() {
        assertThat(LongStream.rangeClosed(0, 450).filter(n -> !commit(2, true, n * 100_000_000).getQuarantines())).containsExactly(300L);
    }

    @Test
    void theBlocksLeaveWhenTheDisksHaveTheirCommit() {
        commit(1, true, 0);
        commit(1, true, 2_000_000_000L);
        assertThat(commit(0, true, 4_000_000_000L).getEndsQuarantine()).isFalse();
        assertThat(commit(0, true, 5_000_000_000L).getEndsQuarantine()).isTrue();
    }
}
