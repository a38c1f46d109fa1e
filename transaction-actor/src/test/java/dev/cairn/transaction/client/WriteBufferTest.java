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

/// A program that never rests writes through the buffer to a link that serves in order.
class WriteBufferTest {
    private static final long MILLISECOND = 1_000_000;
    private static final long MIB = 1 << 20;
    private static final MemorySegment PIECE = MemorySegment.ofArray(new byte[512 << 10]);

    private record Answer(long atNanos, Batch batch) {}

    private final WriteBuffer buffer = new WriteBuffer(4096, _ -> false, 1024 * MIB);
    private final PriorityQueue<Answer> answers = new PriorityQueue<>(Comparator.comparingLong(Answer::atNanos));
    private double nanosPerByte = 8;
    private long roundTripNanos = MILLISECOND;
    /// The next batch gets its answer so much later.
    private long stallNanos;
    private long nowNanos;
    private long busyUntilNanos;
    private long byteOffset;
    private long longestWaitNanos;
    /// What a commit would have to wait for.
    private long longestDrainNanos;

    @AfterEach
    void freeMemory() {
        buffer.close();
        answers.forEach(answer -> buffer.ended(answer.batch, null, answer.atNanos));
    }

    /// Returns the part of the link's speed that the program has got.
    private double stream(long bytes) {
        long beganNanos = Math.max(nowNanos, busyUntilNanos);
        buffer.setRoundTripNanos(roundTripNanos);
        longestWaitNanos = 0;
        longestDrainNanos = 0;
        for (long end = byteOffset + bytes; byteOffset < end; byteOffset += PIECE.byteSize()) {
            awaitWindow();
            assertThat(buffer.add(byteOffset, PIECE)).isEqualTo(PIECE.byteSize());
            sendDue();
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
            answers.add(new Answer(busyUntilNanos + roundTripNanos + stallNanos, batch));
            stallNanos = 0;
        }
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

        stream(256 * MIB);

        assertThat(buffer.all(_ -> true).stream().mapToLong(batch -> batch.memory.segment().byteSize()).sum())
                .isBetween(12 * MIB, 17 * MIB);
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
