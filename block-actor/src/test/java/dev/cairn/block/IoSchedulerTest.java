package dev.cairn.block;

import static dev.cairn.block.IoPriority.BACKGROUND;
import static dev.cairn.block.IoPriority.INTERACTIVE;
import static dev.cairn.block.IoPriority.REPAIR;
import static dev.cairn.block.IoPriority.STREAM;
import static dev.cairn.block.IoPriority.URGENT;
import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.LongFunction;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Tag;

/// Programs that never rest use a device that serves in order. The seed chooses the device's speed, and the calls' sizes and depth.
class IoSchedulerTest {
    private static final int SEEDS = 8;
    private static final long MILLISECOND = 1_000_000;
    private static final long MEASURED_NANOS = 10_000 * MILLISECOND;
    private static final MemorySegment MEMORY = MemorySegment.ofArray(new byte[1 << 20]);
    private static final MemorySegment BLOCK = MEMORY.asSlice(0, 4096);

    private record Event(long atNanos, long nr, Runnable action) {}

    private final PriorityQueue<Event> events = new PriorityQueue<>(Comparator.comparingLong(Event::atNanos).thenComparingLong(Event::nr));
    private final List<Program> programs = new ArrayList<>();
    private final Set<Long> dirtyTracks = new HashSet<>();
    private DeviceQueue queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
    private boolean isLink;
    private boolean resumeIsScheduled;
    private boolean readsOvertake;
    private long readsUntilNanos;
    private long overtakingNanos;
    private SplittableRandom random;
    private MemorySegment piece;
    private double nanosPerByte;
    private long seekNanos = 8 * MILLISECOND;
    /// Of a link, or of a device that works on several calls at once.
    private long roundTripNanos;
    private long flushNanos = 2 * MILLISECOND;
    private long flushCount;
    private long eventCount;
    private long nowNanos;
    private long busyUntilNanos;
    private long dirtyBytes;
    private long headTrack;

    private final class Program {
        private final LongFunction<DeviceOperation> calls;
        private final long pauseNanosMax;
        private long count;
        long bytes;
        long longestMillis;

        Program(int depth, long pauseNanosMax, LongFunction<DeviceOperation> calls) {
            this.calls = calls;
            this.pauseNanosMax = pauseNanosMax;
            programs.add(this);
            for (int i = 0; i < depth; i++) {
                next();
            }
        }

        private void next() {
            var operation = calls.apply(count++);
            long beganNanos = nowNanos;
            submit(operation, () -> {
                bytes += operation.bytes();
                longestMillis = Math.max(longestMillis, (nowNanos - beganNanos) / MILLISECOND);
                at(nowNanos + random.nextLong(pauseNanosMax), this::next);
            });
        }

        double shareOfDevice() {
            return (double) bytes * nanosPerByte / (double) MEASURED_NANOS;
        }
    }

    @BeforeEach
    void chooseDevice(RepetitionInfo run) {
        random = new SplittableRandom(run.getCurrentRepetition());
        nanosPerByte = (double) random.nextLong(4, 30);
        piece = MEMORY.asSlice(0, MEMORY.byteSize() >> random.nextInt(3));
    }

    private void at(long nanos, Runnable action) {
        events.add(new Event(nanos, eventCount++, action));
    }

    private long transferNanos(long bytes) {
        return (long) ((double) bytes * nanosPerByte);
    }

    private long endNanos(DeviceOperation operation) {
        long workNanos = transferNanos(operation.bytes());
        if (!isLink && operation instanceof DeviceOperation.Write write) {
            dirtyBytes += write.bytes();
            dirtyTracks.add(write.byteOffset() >> 32);
            if (!write.durable()) {
                return nowNanos + MILLISECOND / 10;
            }
        }
        if (operation instanceof DeviceOperation.Read read && read.byteOffset() >> 32 != headTrack) {
            headTrack = read.byteOffset() >> 32;
            workNanos += seekNanos;
        }
        if (operation.flushes() || operation instanceof DeviceOperation.StartWriteBack) {
            workNanos = transferNanos(dirtyBytes) + dirtyTracks.size() * seekNanos / 2 + flushNanos;
            flushCount++;
            dirtyBytes = 0;
            dirtyTracks.clear();
        }
        busyUntilNanos = Math.max(busyUntilNanos, nowNanos) + workNanos;
        if (readsOvertake && operation instanceof DeviceOperation.Read) {
            readsUntilNanos = Math.max(readsUntilNanos, nowNanos) + workNanos;
            overtakingNanos += workNanos;
            return readsUntilNanos;
        }
        return busyUntilNanos + roundTripNanos;
    }

    /// A write-back ends later by the time of the reads that have overtaken it.
    private void endAt(long nanos, DeviceOperation operation, Runnable end) {
        long beforeNanos = overtakingNanos;
        at(nanos, () -> {
            if (overtakingNanos > beforeNanos && (operation.flushes() || operation instanceof DeviceOperation.StartWriteBack)) {
                endAt(nowNanos + overtakingNanos - beforeNanos, operation, end);
            } else {
                end.run();
            }
        });
    }

    private void submit(DeviceOperation operation, Runnable then) {
        var call = new DeviceCall(new DeviceUser(operation.flushes() ? 2 : 1, 1), operation, Duration.ZERO);
        long sinceNanos = nowNanos;
        queue.submit(new DeviceQueue.Entry() {
            @Override
            public DeviceCall call() {
                return call;
            }

            @Override
            public long sinceNanos() {
                return sinceNanos;
            }

            @Override
            public void start() {
                endAtNanos(endNanos(operation));
            }

            @Override
            public void startRangeFlush(Extent blocks) {
                busyUntilNanos = Math.max(busyUntilNanos, nowNanos) + transferNanos(operation.bytes()) + seekNanos / 2 + flushNanos;
                endAtNanos(busyUntilNanos);
            }

            private void endAtNanos(long nanos) {
                endAt(nanos, operation, () -> {
                    queue.ended(this, new CallOutcome.Done(), nowNanos);
                    if (queue.wantsWriteBack()) {
                        submit(new DeviceOperation.StartWriteBack(), () -> {});
                    }
                    then.run();
                });
            }

            @Override
            public void fail(DeviceException why) {
                throw new AssertionError(why);
            }
        });
    }

    private void run(long nanos) {
        for (long endNanos = nowNanos + nanos; nowNanos < endNanos; ) {
            var event = events.remove();
            nowNanos = event.atNanos;
            event.action.run();
            if (queue.isThrottling() && !resumeIsScheduled) {
                resumeIsScheduled = true;
                at(nowNanos + Throttle.ANTICIPATION_NANOS, () -> {
                    resumeIsScheduled = false;
                    queue.resume(nowNanos);
                });
            }
        }
    }

    private void measure() {
        measure(MEASURED_NANOS / 2);
    }

    private void measure(long settlingNanos) {
        run(settlingNanos);
        for (var program : programs) {
            program.bytes = 0;
            program.longestMillis = 0;
        }
        run(MEASURED_NANOS);
        assertThat(programs).as("no program starves").allMatch(program -> program.bytes > 0);
    }

    private Program writer(IoPriority priority) {
        return new Program(random.nextInt(4, 40), MILLISECOND,
                nr -> new DeviceOperation.Write(nr * piece.byteSize(), piece, false, priority));
    }

    private Program reader(IoPriority priority) {
        return new Program(random.nextInt(16, 80), MILLISECOND, _ -> new DeviceOperation.Read(0, piece, false, priority));
    }

    private Program smallReads() {
        return new Program(1, 500 * MILLISECOND, _ -> new DeviceOperation.Read(0, BLOCK, false));
    }

    private Program fsyncs(int depth, long pauseMillisMax) {
        return new Program(depth, pauseMillisMax * MILLISECOND, _ -> new DeviceOperation.Write(0, BLOCK, true));
    }

    @RepeatedTest(SEEDS)
    void a_stream_keeps_its_speed_and_small_calls_wait_briefly_also_when_the_disk_has_become_slower() {
        var stream = writer(STREAM);
        var reads = smallReads();
        var fsyncs = fsyncs(1, 500);
        for (double speed : List.of(4.0, nanosPerByte)) {
            nanosPerByte = speed;
            measure();
            assertThat(stream.shareOfDevice()).isGreaterThan(0.9);
            assertThat(reads.longestMillis).isLessThan(150);
            assertThat(fsyncs.longestMillis).isLessThan(300);
        }
    }

    @RepeatedTest(SEEDS)
    void on_an_owned_disk_an_fsync_waits_for_one_write_back_and_endless_ones_do_not_starve_a_stream() {
        queue.requireMap(1, () -> {});
        var stream = writer(STREAM);
        var fsyncs = fsyncs(1, 500);
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.88);
        assertThat(fsyncs.longestMillis).isLessThan(120);
        fsyncs(8, 1);
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.25);
    }

    @RepeatedTest(SEEDS)
    void four_streams_lose_little_to_seeks() {
        for (long start : List.of(1L << 32, 2L << 32, 3L << 32, 4L << 32)) {
            new Program(1, MILLISECOND, nr -> new DeviceOperation.Write(start + nr * piece.byteSize(), piece, false, STREAM));
        }
        measure();
        assertThat(programs.stream().mapToDouble(Program::shareOfDevice).sum()).as("four seeks and a flush take 18 ms of 100")
                .isGreaterThan(0.8);
    }

    @RepeatedTest(SEEDS)
    void scattered_writes_are_bounded_by_their_seeks() {
        var scattered = new Program(8, MILLISECOND, nr -> new DeviceOperation.Write(nr << 32, BLOCK, false, INTERACTIVE));
        var fsyncs = fsyncs(1, 500);
        writer(STREAM);
        measure();
        assertThat(fsyncs.longestMillis).isLessThan(600);
        assertThat(scattered.longestMillis).isLessThan(600);
    }

    @Tag("slow")
    @RepeatedTest(SEEDS)
    void background_work_has_an_idle_disk_for_itself_and_a_fifth_beside_a_stream() {
        var background = random.nextBoolean() ? reader(BACKGROUND) : writer(BACKGROUND);
        var reads = smallReads();
        measure();
        assertThat(background.shareOfDevice()).isGreaterThan(0.9);

        var stream = random.nextBoolean() ? reader(STREAM) : writer(STREAM);
        measure();
        assertThat(background.shareOfDevice()).isBetween(0.15, 0.25);
        assertThat(stream.shareOfDevice()).isGreaterThan(0.7);
        assertThat(reads.longestMillis).isLessThan(200);
    }

    /// As a copy job or a sweep does, it has only two calls under way, far from the programs' blocks.
    private Program job(IoPriority priority, boolean reads) {
        return new Program(2, MILLISECOND, nr -> reads ? new DeviceOperation.Read(1L << 60, MEMORY, true, priority)
                : new DeviceOperation.Write((1L << 60) + nr * MEMORY.byteSize(), MEMORY, false, priority));
    }

    private Program scatteredReads(IoPriority priority) {
        return new Program(1, MILLISECOND, _ -> new DeviceOperation.Read(random.nextLong(1L << 59), BLOCK, true, priority));
    }

    @RepeatedTest(SEEDS)
    void a_light_program_costs_repair_only_the_time_of_its_own_calls() {
        var repair = job(REPAIR, random.nextBoolean());
        measure();
        double alone = repair.shareOfDevice();
        smallReads();
        fsyncs(1, 2000);
        measure();
        assertThat(repair.shareOfDevice()).as("eight seeks a second take 64 ms").isGreaterThan(0.87 * alone);
    }

    @RepeatedTest(SEEDS)
    void a_program_that_makes_one_small_call_after_another_keeps_most_of_its_disk(RepetitionInfo run) {
        var program = scatteredReads(INTERACTIVE);
        measure();
        long aloneBytes = program.bytes;
        if (run.getCurrentRepetition() % 3 == 0) {
            scatteredReads(BACKGROUND);
        } else {
            job(REPAIR, run.getCurrentRepetition() % 3 == 1);
        }
        measure();
        assertThat((double) program.bytes / (double) aloneBytes).isBetween(0.7, 0.92);
    }

    @RepeatedTest(SEEDS)
    void a_scrub_yields_to_repair() {
        seekNanos = 0;
        var repair = job(REPAIR, random.nextBoolean());
        var scrub = job(BACKGROUND, true);
        measure();
        assertThat(repair.shareOfDevice()).isGreaterThan(0.7);
        assertThat(scrub.shareOfDevice()).isBetween(0.15, 0.25);
    }

    @RepeatedTest(SEEDS)
    void streams_yield_to_urgent_repair_on_disks_and_links_and_small_calls_do_not(RepetitionInfo run) {
        isLink = run.getCurrentRepetition() % 2 == 0;
        queue = new DeviceQueue("path", 4096, DeviceGate.REMOTE_BYTES_MAX, !isLink);
        seekNanos = 0;
        var repair = job(URGENT, random.nextBoolean());
        var stream = job(STREAM, random.nextBoolean());
        var reads = smallReads();
        measure();
        assertThat(repair.shareOfDevice()).isGreaterThan(0.7);
        assertThat(stream.shareOfDevice()).isBetween(0.15, 0.25);
        assertThat(reads.longestMillis).isLessThan(200);
    }

    @RepeatedTest(SEEDS)
    void readers_writers_scrubs_and_endless_fsyncs_all_get_on() {
        var bulk = List.of(reader(STREAM), writer(STREAM), reader(BACKGROUND));
        var fsyncs = fsyncs(4, 1);
        measure();
        assertThat(bulk).allSatisfy(program -> assertThat(program.shareOfDevice()).isGreaterThan(0.08));
        assertThat(fsyncs.longestMillis).as("two write-backs, each beside two windows of reads").isLessThan(6 * 100);
    }

    @RepeatedTest(SEEDS)
    void reads_that_overtake_writes_share_the_disk_and_hold_up_no_fsync() {
        readsOvertake = true;
        var bulk = List.of(reader(STREAM), writer(STREAM));
        var fsyncs = fsyncs(1, 500);
        measure();
        assertThat(bulk).allSatisfy(program -> assertThat(program.shareOfDevice()).isGreaterThan(0.25));
        assertThat(fsyncs.longestMillis).isLessThan(400);
    }

    @RepeatedTest(SEEDS)
    void a_stalled_write_back_holds_up_reads_only_for_a_second() {
        readsOvertake = true;
        flushNanos = 60_000 * MILLISECOND;
        submit(new DeviceOperation.Write(0, MEMORY, true), () -> {});
        var stream = reader(STREAM);
        at(1000 * MILLISECOND, () -> queue.tick(nowNanos));
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.9);
    }

    @RepeatedTest(SEEDS)
    void a_disk_with_slow_flushes_keeps_its_speed() {
        flushNanos = 50 * MILLISECOND;
        fsyncs(1, 200);
        measure();
        var stream = writer(STREAM);
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.8);
    }

    @RepeatedTest(SEEDS)
    void the_interleaved_reads_of_four_streams_cost_few_seeks() {
        var fragment = MEMORY.asSlice(0, 128 << 10);
        for (long start : List.of(1L << 32, 2L << 32, 3L << 32, 4L << 32)) {
            new Program(16, 20 * MILLISECOND, nr -> new DeviceOperation.Read(start + nr * fragment.byteSize(), fragment, false, STREAM));
        }
        measure();
        assertThat(programs.stream().mapToDouble(Program::shareOfDevice).sum()).isGreaterThan(0.6);
        assertThat(programs).allSatisfy(program -> assertThat(program.longestMillis).isLessThan(1500));
    }

    @RepeatedTest(SEEDS)
    void a_stream_that_is_slower_than_its_disk_causes_few_flushes() {
        nanosPerByte = 5;
        var stream = new Program(1, 100 * MILLISECOND, nr -> new DeviceOperation.Write(nr * MEMORY.byteSize(), MEMORY, false, STREAM));
        run(MEASURED_NANOS);
        assertThat((flushCount << 30) / stream.bytes).as("flushes for each GiB; version 0.4 made about 100").isLessThan(150);
    }

    @RepeatedTest(SEEDS)
    void a_shingled_disk_is_short_and_busy_again_soon_after_each_stall() {
        nanosPerByte = 8;
        flushNanos = 15 * MILLISECOND;
        var stream = writer(STREAM);
        var fsyncs = fsyncs(1, 500);
        for (int stall = 0; stall < 5; stall++) {
            busyUntilNanos += random.nextLong(1000, 8000) * MILLISECOND;
            run(busyUntilNanos - nowNanos);
            measure(1000 * MILLISECOND);
            assertThat(stream.shareOfDevice()).isGreaterThan(0.75);
            assertThat(fsyncs.longestMillis).isLessThan(300);
        }
    }

    @Tag("slow")
    @RepeatedTest(SEEDS)
    void solid_state_disks_from_sata_to_nvme_stay_busy_and_short(RepetitionInfo run) {
        nanosPerByte = 1e3 / List.of(500, 1500, 3000, 7000).get((run.getCurrentRepetition() - 1) / 2);
        seekNanos = 0;
        roundTripNanos = MILLISECOND / 10;
        var stream = deepStream(run.getCurrentRepetition() % 2 == 0);
        var reads = smallReads();
        var fsyncs = fsyncs(1, 500);
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.9);
        assertThat(reads.longestMillis).isLessThan(150);
        assertThat(fsyncs.longestMillis).isLessThan(300);
    }

    private Program deepStream(boolean reads) {
        return new Program(64, MILLISECOND, nr -> reads ? new DeviceOperation.Read(0, MEMORY, false, STREAM)
                : new DeviceOperation.Write(nr * MEMORY.byteSize(), MEMORY, false, STREAM));
    }

    @RepeatedTest(SEEDS)
    void a_long_link_is_full_and_short_although_its_far_end_is_slow_to_answer(RepetitionInfo run) {
        isLink = true;
        queue = new DeviceQueue("link", 4096, DeviceGate.REMOTE_BYTES_MAX, false);
        queue.setRoundTripNanos(100 * MILLISECOND);
        roundTripNanos = 160 * MILLISECOND;
        nanosPerByte = 8e3 / List.of(200, 300, 500, 700).get((run.getCurrentRepetition() - 1) / 2);
        var stream = deepStream(run.getCurrentRepetition() % 2 == 0);
        var reads = smallReads();
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.85);
        assertThat(reads.longestMillis).as("two round trips and a call").isLessThan(300);
    }

    @Tag("slow")
    @RepeatedTest(SEEDS)
    void links_from_100_mbit_to_25_gbit_stay_full_and_short(RepetitionInfo run) {
        isLink = true;
        queue = new DeviceQueue("link", 4096, DeviceGate.REMOTE_BYTES_MAX, false);
        nanosPerByte = 8e3 / List.of(100, 1000, 10_000, 25_000).get((run.getCurrentRepetition() - 1) / 2);
        roundTripNanos = random.nextLong(MILLISECOND / 10, 2 * MILLISECOND);
        var stream = deepStream(run.getCurrentRepetition() % 2 == 0);
        var reads = smallReads();
        measure();
        assertThat(stream.shareOfDevice()).isGreaterThan(0.95);
        assertThat(reads.longestMillis).isLessThan(200);
    }
}
