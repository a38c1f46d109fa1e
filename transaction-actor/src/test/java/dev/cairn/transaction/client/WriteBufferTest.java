package dev.cairn.transaction.client;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.UnreachableException;
import dev.cairn.transaction.client.WriteBuffer.Batch;
import java.lang.foreign.MemorySegment;
import java.util.Comparator;
import java.util.PriorityQueue;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// A program that never rests writes through the buffer to a link that serves in order. Its stripes visit the pairs of disks in turn.
class WriteBufferTest {
    private static final long MILLISECOND = 1_000_000;
    private static final long MIB = 1 << 20;
    private static final long STRIPE_BYTES = 4 * MIB;
    private static final long PAIR_BYTES = 1L << 41;
    private static final MemorySegment PIECE = MemorySegment.ofArray(new byte[512 << 10]);

    private record Answer(long atNanos, Batch batch) {}

    private final WriteBuffer buffer = new WriteBuffer(4096, _ -> 1, 1024 * MIB);
    private final PriorityQueue<Answer> answers = new PriorityQueue<>(Comparator.comparingLong(Answer::atNanos));
    private double nanosPerByte = 8;
    private long roundTripNanos = MILLISECOND;
    /// The next batch gets its answer so much later.
    private long stallNanos;
    private long nowNanos;
    private long busyUntilNanos;
    private long writtenBytes;
    private int pairs = 1;
    /// Without it, the disks take no time.
    private double diskNanosPerByte;
    /// Each stripe finds so much work of other machines at its disks.
    private long othersNanos;
    private final long[] pairBusyUntilNanos = new long[64];
    private long byteOffset;
    private long longestWaitNanos;
    /// What a commit would have to wait for.
    private long longestDrainNanos;
    private long longestDiskWaitNanos;
    private long mostBufferedBytes;

    @AfterEach
    void freeMemory() {
        buffer.close();
        answers.forEach(answer -> buffer.ended(answer.batch, null, answer.atNanos));
    }

    /// Returns the part of the link's speed that the program has got.
    private double stream(long bytes) {
        long beganNanos = Math.max(nowNanos, busyUntilNanos);
        buffer.setPath(2 * pairs, roundTripNanos);
        longestWaitNanos = 0;
        longestDrainNanos = 0;
        longestDiskWaitNanos = 0;
        mostBufferedBytes = 0;
        for (long end = writtenBytes + bytes; writtenBytes < end; writtenBytes += PIECE.byteSize()) {
            long stripe = writtenBytes / STRIPE_BYTES;
            byteOffset = stripe % pairs * PAIR_BYTES + stripe / pairs * STRIPE_BYTES + writtenBytes % STRIPE_BYTES;
            awaitWindow();
            assertThat(buffer.add(byteOffset, PIECE)).isEqualTo(PIECE.byteSize());
            sendDue();
            mostBufferedBytes = Math.max(mostBufferedBytes, buffer.all(_ -> true).stream().mapToLong(batch -> batch.bytes).sum());
            long queuedBytes = buffer.all(batch -> batch.state == WriteBuffer.State.QUEUED).stream().mapToLong(batch -> batch.bytes).sum();
            longestDrainNanos = Math.max(longestDrainNanos, busyUntilNanos - nowNanos + transferNanos(queuedBytes));
        }
        return (double) transferNanos(bytes) / (double) (busyUntilNanos - beganNanos);
    }

    private void awaitWindow() {
        long beganNanos = nowNanos;
        for (long nanos; (nanos = buffer.waitNanos(byteOffset, PIECE.byteSize(), nowNanos)) > 0; ) {
            nowNanos = Math.min(nowNanos + nanos, answers.element().atNanos);
            if (answers.element().atNanos == nowNanos) {
                buffer.ended(answers.remove().batch, null, nowNanos);
                sendDue();
            }
        }
        longestWaitNanos = Math.max(longestWaitNanos, nowNanos - beganNanos);
    }

    private void sendDue() {
        for (var batch = buffer.due(); batch != null; batch = buffer.due()) {
            buffer.began(batch, nowNanos);
            busyUntilNanos = Math.max(busyUntilNanos, nowNanos) + transferNanos(batch.bytes);
            answers.add(new Answer(takenByDisksNanos(batch) + roundTripNanos + stallNanos, batch));
            stallNanos = 0;
        }
    }

    /// A write ends in the page cache as soon as its disks have begun the one before.
    private long takenByDisksNanos(Batch batch) {
        int pair = (int) (batch.byteOffset / PAIR_BYTES);
        long takenNanos = Math.max(pairBusyUntilNanos[pair], busyUntilNanos) + (batch.byteOffset % STRIPE_BYTES == 0 ? othersNanos : 0);
        pairBusyUntilNanos[pair] = takenNanos + (long) ((double) batch.bytes * diskNanosPerByte);
        longestDiskWaitNanos = Math.max(longestDiskWaitNanos, takenNanos - nowNanos);
        return takenNanos;
    }

    private long transferNanos(long bytes) {
        return (long) ((double) bytes * nanosPerByte);
    }

    @ParameterizedTest
    @CsvSource({"100, 20000", "100, 500", "1000, 5000", "1000, 200", "10000, 1000", "25000, 200"})
    void a_stream_fills_any_link_and_leaves_a_commit_little_to_wait_for(int megabitsPerSecond, long roundTripMicros) {
        nanosPerByte = 8e3 / megabitsPerSecond;
        roundTripNanos = 1000 * roundTripMicros;
        stream(32 * MIB);
        assertThat(stream(128 * MIB)).isGreaterThan(0.9);
        assertThat(longestDrainNanos).isLessThan(140 * MILLISECOND);
    }

    @ParameterizedTest
    @CsvSource({"100, 100", "1000, 100", "1000, 30", "10000, 10", "25000, 3"})
    void the_window_grows_until_it_fills_a_long_link(int megabitsPerSecond, long roundTripMillis) {
        nanosPerByte = 8e3 / megabitsPerSecond;
        roundTripNanos = roundTripMillis * MILLISECOND;
        stream(160 * MIB);

        assertThat(stream(64 * MIB)).isGreaterThan(0.9);
        assertThat(longestDrainNanos).isLessThan(140 * MILLISECOND + transferNanos(MIB));
    }

    @ParameterizedTest
    @CsvSource({"100, 300", "100, 400", "200, 600"})
    void a_link_to_another_continent_is_filled_and_keeps_a_short_queue(int megabitsPerSecond, long roundTripMillis) {
        nanosPerByte = 8e3 / megabitsPerSecond;
        roundTripNanos = roundTripMillis * MILLISECOND;
        stream(160 * MIB);

        assertThat(stream(256 * MIB)).isGreaterThan(0.9);
        assertThat(longestDrainNanos).isLessThan(240 * MILLISECOND + transferNanos(MIB));
    }

    @ParameterizedTest
    @CsvSource({"3, 15", "9, 15", "9, 50", "3, 150", "9, 250"})
    void a_stream_keeps_all_disks_busy_and_a_commit_waits_for_two_stripes_at_most(int pairCount, int megabytesPerSecond) {
        nanosPerByte = 0.05;
        roundTripNanos = 0;
        pairs = pairCount;
        diskNanosPerByte = 1e3 / megabytesPerSecond;
        stream(256 * MIB);
        long beganNanos = nowNanos;

        stream(512 * MIB);

        assertThat(512 * MIB * diskNanosPerByte / pairs / (double) (nowNanos - beganNanos)).isGreaterThan(0.8);
        assertThat(longestDiskWaitNanos).isLessThanOrEqualTo((long) (2 * STRIPE_BYTES * diskNanosPerByte));
    }

    @ParameterizedTest
    @CsvSource({"100", "1000", "10000"})
    void many_disks_behind_one_link_get_no_longer_queue_than_two(int megabitsPerSecond) {
        nanosPerByte = 8e3 / megabitsPerSecond;
        stream(128 * MIB);
        long withTwoNanos = longestDrainNanos;
        pairs = 9;

        stream(128 * MIB);

        assertThat(longestDrainNanos).isLessThanOrEqualTo(withTwoNanos);
    }

    @Test
    void disks_that_others_keep_busy_get_no_larger_window() {
        nanosPerByte = 0.05;
        pairs = 9;
        diskNanosPerByte = 20;
        othersNanos = 200 * MILLISECOND;
        stream(64 * MIB);

        stream(128 * MIB);

        assertThat(mostBufferedBytes).isLessThanOrEqualTo(3 * MIB);
    }

    @Test
    void refused_writes_do_not_pass_for_a_fast_link() {
        nanosPerByte = 500;
        assertThat(buffer.add(1L << 40, PIECE)).isPositive();
        var batch = buffer.due();
        for (int tries = 0; tries < 100; tries++) {
            buffer.began(batch, nowNanos);
            buffer.ended(batch, new UnreachableException("the link is lost", null), nowNanos);
        }
        buffer.began(batch, nowNanos);
        buffer.ended(batch, null, nowNanos);

        stream(16 * MIB);

        assertThat(longestDrainNanos).isLessThan(transferNanos(3 * MIB));
    }

    @Test
    void a_slow_link_gets_no_longer_queue_for_being_far() {
        nanosPerByte = 500;
        stream(16 * MIB);
        long nearNanos = longestDrainNanos;
        roundTripNanos = 100 * MILLISECOND;

        stream(16 * MIB);

        assertThat(longestDrainNanos).isLessThanOrEqualTo(nearNanos);
    }

    @Test
    void a_link_that_could_hold_more_gets_only_the_bound_of_memory() {
        nanosPerByte = 0.1;
        roundTripNanos = 100 * MILLISECOND;

        stream(512 * MIB);

        assertThat(buffer.all(_ -> true).stream().mapToLong(batch -> batch.memory.segment().byteSize()).sum())
                .isBetween(60 * MIB, 65 * MIB);
    }

    @Test
    void the_window_follows_a_link_that_has_become_ten_times_slower() {
        stream(64 * MIB);
        nanosPerByte *= 10;
        stream(32 * MIB);
        stream(16 * MIB);
        assertThat(longestDrainNanos).isLessThan(140 * MILLISECOND);
    }

    @Test
    void a_disk_that_stalls_holds_up_a_stream_to_other_disks_for_a_second_at_most() {
        stream(32 * MIB);
        stallNanos = 60_000 * MILLISECOND;
        assertThat(stream(256 * MIB)).isGreaterThan(0.6);
        assertThat(longestWaitNanos).isLessThanOrEqualTo(1000 * MILLISECOND);
    }
}
