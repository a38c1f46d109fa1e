package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.link.ReaderShare.Read;
import dev.cairn.link.ReaderShare.Verdict;
import java.time.Duration;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ReaderShareTest {
    private static final long BLOCK = 4096;
    private static final long BAD = 100 * BLOCK;
    private static final long RETRIES_NANOS = Duration.ofSeconds(7).toNanos();

    private final ReaderShare share = new ReaderShare(new LinkBudget(1 << 30), 0);
    private long nowNanos;
    private boolean isMended;

    private boolean begins(long keyId, long firstByte) {
        return share.take(new Read(keyId, firstByte, BLOCK, nowNanos)) == Verdict.ADMIT;
    }

    /// On a disk that takes long to fail at one block. Returns whether the read has got its bytes.
    private boolean reads(long firstByte, long bytes) {
        var read = new Read(1, firstByte, bytes, nowNanos);
        if (share.take(read) != Verdict.ADMIT) {
            return false;
        }
        boolean fails = !isMended && firstByte < BAD + BLOCK && BAD < firstByte + bytes;
        nowNanos += fails ? RETRIES_NANOS : 0;
        share.ended(read, fails, nowNanos);
        share.give(read);
        return !fails;
    }

    @Test
    void one_key_leaves_calls_to_the_others_and_all_keys_leave_some_to_writers() {
        var first = new Read(1, 0, BLOCK, 0);
        share.take(first);
        assertThat(IntStream.range(0, 100).filter(_ -> begins(1, 0)).count()).isEqualTo(ReaderShare.CALLS_OF_KEY_MAX - 1);
        assertThat(IntStream.range(0, 100).filter(key -> begins(2 + key, 0)).count())
                .isEqualTo(ReaderShare.CALLS_MAX - ReaderShare.CALLS_OF_KEY_MAX);
        share.give(first);
        assertThat(begins(1, 0)).isTrue();
    }

    @Test
    void a_bad_sector_takes_a_tenth_of_the_time_of_its_disk() {
        long stalledNanos = 0;
        for (int i = 0; nowNanos < Duration.ofHours(1).toNanos(); i++) {
            long beforeNanos = nowNanos;
            reads(BAD - i % 50 * BLOCK, 50 * BLOCK + i);
            stalledNanos += nowNanos - beforeNanos;
            assertThat(reads(0, BLOCK)).isTrue();
            nowNanos += Duration.ofSeconds(1).toNanos();
        }
        assertThat(Duration.ofNanos(stalledNanos)).isBetween(Duration.ofMinutes(5), Duration.ofMinutes(7));
    }

    @Test
    void the_blocks_around_a_bad_one_can_be_read() {
        assertThat(reads(0, 256 * BLOCK)).isFalse();
        assertThat(IntStream.range(0, 256).filter(block -> !reads(block * BLOCK, BLOCK))).containsExactly(100);
    }

    @Test
    void a_failed_place_is_read_one_at_a_time_until_it_is_mended() {
        reads(BAD, BLOCK);
        var retry = new Read(1, BAD, BLOCK, nowNanos);
        assertThat(share.take(retry)).isEqualTo(Verdict.ADMIT);
        assertThat(begins(2, BAD)).isFalse();
        share.give(retry);
        isMended = true;
        assertThat(reads(BAD, BLOCK)).isTrue();
        assertThat(begins(1, BAD) && begins(2, BAD)).isTrue();
    }
}
