package dev.cairn.filesystem.prefetch;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Programs read files whose stripes visit all disks in turn. Each disk, and the link that they share, serves in order.
class StreamPredictorTest {
    private static final long MIB = 1 << 20;
    private static final long MILLISECOND = 1_000_000;
    private static final long PIECE = StreamPredictor.PIECE_BYTES;
    private static final long KERNEL_MIB = 8;

    private record Event(long atNanos, Runnable action) {}

    private StreamPredictor predictor = new StreamPredictor(1024 * MIB);
    private final PriorityQueue<Event> events = new PriorityQueue<>(Comparator.comparingLong(Event::atNanos));
    private final Map<Long, Long> diskBusyUntilNanos = new HashMap<>();
    private int disks = 18;
    private long diskMibPerSecond = 150;
    private long linkMibPerSecond = 100_000;
    private long roundTripNanos;
    private long kernelMib = KERNEL_MIB;
    private long linkBusyUntilNanos;
    private long nowNanos;
    private long fetchedBytes;
    private long heldBytesMax;

    /// The kernel keeps its own read-ahead under way, in requests of one piece.
    private final class Program {
        final StreamPredictor.File file;
        final long end;
        final Set<Long> arrived = new HashSet<>();
        long asked;
        long done;

        Program(long ino, long firstMib, long endMib, long fileMib) {
            file = new StreamPredictor.File(Prefetcher.LIVE, ino, 1, fileMib * MIB);
            end = endMib * MIB;
            asked = firstMib * MIB;
            done = asked;
            goOn();
        }

        void goOn() {
            while (done < end) {
                if (asked < Math.min(end, done + kernelMib * MIB)) {
                    ask(asked);
                    asked += PIECE;
                } else if (arrived.contains(done)) {
                    predictor.consumed(file, done, PIECE);
                    done += PIECE;
                } else {
                    return;
                }
            }
        }

        void ask(long offset) {
            if (predictor.covering(file, offset, PIECE).isEmpty()) {
                transfer(offset, () -> {});
            }
            for (var piece : predictor.read(file, offset, PIECE, new StreamPredictor.Device(disks, 1, roundTripNanos), nowNanos)) {
                fetchedBytes += piece.bytes;
                transfer(piece.offset, () -> predictor.release(piece));
            }
            heldBytesMax = Math.max(heldBytesMax, predictor.heldBytes());
        }

        void transfer(long offset, Runnable then) {
            long beganNanos = nowNanos;
            predictor.began(nowNanos);
            long disk = (offset / (4 * MIB) + file.ino()) % disks;
            diskBusyUntilNanos.put(disk, Math.max(nowNanos, diskBusyUntilNanos.getOrDefault(disk, 0L)) + nanosForPiece(diskMibPerSecond));
            events.add(new Event(diskBusyUntilNanos.get(disk), () -> {
                linkBusyUntilNanos = Math.max(nowNanos, linkBusyUntilNanos) + nanosForPiece(linkMibPerSecond);
                events.add(new Event(linkBusyUntilNanos + roundTripNanos, () -> {
                    predictor.ended(PIECE, nowNanos - beganNanos - roundTripNanos, nowNanos);
                    then.run();
                    arrived.add(offset);
                    goOn();
                }));
            }));
        }
    }

    private static long nanosForPiece(long mibPerSecond) {
        return 1000 * MILLISECOND * PIECE / MIB / mibPerSecond;
    }

    private void runToEnd(List<Program> programs) {
        while (!events.isEmpty()) {
            nowNanos = events.element().atNanos;
            events.remove().action.run();
        }
        assertThat(programs).allMatch(program -> program.done == program.end);
    }

    /// Returns the MiB in a second.
    private double readWhole(long mib) {
        long beganNanos = nowNanos;
        runToEnd(List.of(new Program(1, 0, mib, mib)));
        return mib * 1e9 / (double) (nowNanos - beganNanos);
    }

    @ParameterizedTest
    @CsvSource({"6, 15", "18, 15", "18, 50", "6, 150", "18, 250"})
    void one_stream_keeps_all_disks_busy(int diskCount, long mibPerSecond) {
        disks = diskCount;
        diskMibPerSecond = mibPerSecond;

        assertThat(readWhole(8192)).isGreaterThan(0.85 * diskCount * mibPerSecond);
        assertThat(predictor.heldBytes()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"120, 100", "400, 100", "1200, 30"})
    void one_stream_fills_a_long_link(long mibPerSecond, long roundTripMillis) {
        linkMibPerSecond = mibPerSecond;
        roundTripNanos = roundTripMillis * MILLISECOND;

        assertThat(readWhole(8192)).isGreaterThan(0.85 * mibPerSecond);
    }

    @ParameterizedTest
    @CsvSource({"30, 600", "100, 600", "30, 800"})
    void a_client_without_disks_fills_a_link_to_another_continent(long mibPerSecond, long roundTripMillis) {
        // Its read-ahead is 4 MiB, which the kernel does not keep under way all the time.
        kernelMib = 3;
        disks = 2;
        linkMibPerSecond = mibPerSecond;
        roundTripNanos = roundTripMillis * MILLISECOND;

        assertThat(readWhole(8192)).isGreaterThan(0.9 * mibPerSecond);
    }

    @ParameterizedTest
    @CsvSource({"12, 2", "120, 8"})
    void many_disks_behind_a_slow_link_get_no_long_queue(long mibPerSecond, long aheadMibMax) {
        linkMibPerSecond = mibPerSecond;
        roundTripNanos = MILLISECOND;

        readWhole(512);

        assertThat(heldBytesMax).isLessThanOrEqualTo((KERNEL_MIB + aheadMibMax) * MIB);
    }

    @ParameterizedTest
    @CsvSource({"1, 3000, 0", "2, 25, 0", "2, 250, 0", "2, 250, 500", "2, 1000, 200"})
    void one_or_two_disks_nearby_are_left_to_the_kernel(int diskCount, long mibPerSecond, long roundTripMicros) {
        roundTripNanos = roundTripMicros * 1000;
        disks = diskCount;
        diskMibPerSecond = mibPerSecond;

        readWhole(512);

        assertThat(fetchedBytes).isZero();
    }

    @Test
    void what_the_kernel_reads_around_some_bytes_starts_nothing() {
        readWhole(512);
        fetchedBytes = 0;

        for (long firstMib : List.of(0L, 5000L, 100L, 133L, 166L, 199L)) {
            runToEnd(List.of(new Program(2, firstMib, firstMib + 16, 10_000)));
        }

        assertThat(fetchedBytes).isZero();
    }

    @Test
    void a_program_that_stops_early_wastes_no_more_than_it_has_read_and_leaves_the_memory_to_the_next() {
        readWhole(512);

        runToEnd(List.of(new Program(2, 0, 20, 10_000)));
        assertThat(predictor.heldBytes()).isBetween(MIB, 20 * MIB);

        nowNanos += 10_000 * MILLISECOND;
        readWhole(1);
        assertThat(predictor.heldBytes()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"1024, 1", "1024, 5", "1024, 100", "256, 1", "256, 3", "16384, 2"})
    void any_number_of_streams_stays_within_the_bound_of_memory(long memoryMib, int streams) {
        predictor = new StreamPredictor(memoryMib * MIB);
        disks = 360;
        roundTripNanos = 100 * MILLISECOND;
        var programs = new ArrayList<Program>();

        IntStream.range(0, streams).forEach(nr -> programs.add(new Program(nr, 0, 600, 1000)));
        runToEnd(programs);

        assertThat(heldBytesMax).isLessThanOrEqualTo(Math.min(128, memoryMib / 8) * MIB);
        predictor.endAll();
        assertThat(predictor.heldBytes()).isZero();
    }
}
