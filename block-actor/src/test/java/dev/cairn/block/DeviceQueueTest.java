package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class DeviceQueueTest {
    private static final int BYTES_MAX = 40_000;
    private static final long SECOND = 1_000_000_000;
    private static final MemorySegment MEMORY = MemorySegment.ofArray(new byte[2 * BYTES_MAX]);

    private DeviceQueue queue = new DeviceQueue("disk", 4096, BYTES_MAX, false);
    private final List<Call> running = new ArrayList<>();
    private long nowNanos;

    private class Call implements DeviceQueue.Entry {
        final DeviceCall call;
        final long sinceNanos = nowNanos;
        boolean started;
        boolean ended;
        DeviceException failure;

        Call(long rid, DeviceOperation operation, long deadlineNanos) {
            call = new DeviceCall(new DeviceUser(rid, 1), operation, Duration.ofNanos(deadlineNanos));
        }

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
            assertThat(started || failure != null).isFalse();
            started = true;
            running.add(this);
        }

        @Override
        public void fail(DeviceException why) {
            assertThat(failure).isNull();
            failure = why;
        }

        Call submit() {
            queue.submit(this);
            return this;
        }

        void end() {
            ended = true;
            running.remove(this);
            queue.ended(this, new CallOutcome.Done(), nowNanos);
        }
    }

    private static DeviceOperation write(int bytes) {
        return new DeviceOperation.Write(0, MEMORY.asSlice(0, bytes));
    }

    private static DeviceOperation ofStream() {
        return new DeviceOperation.Write(0, MEMORY, false, IoPriority.STREAM);
    }

    @Test
    void write_back_is_due_after_a_mebibyte_that_no_flush_has_covered_and_one_runs_at_a_time() {
        var half = new DeviceOperation.Write(0, MemorySegment.ofArray(new byte[(int) IoScheduler.TRACK_BYTES / 2]));
        queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
        new Call(1, half, 0).submit().end();
        new Call(1, new DeviceOperation.Flush(), 0).submit().end();
        new Call(1, half, 0).submit().end();
        assertThat(queue.wantsWriteBack()).isFalse();
        new Call(2, half, 0).submit().end();
        assertThat(queue.wantsWriteBack()).isTrue();

        var first = new Call(2, new DeviceOperation.StartWriteBack(), 0).submit();
        new Call(1, half, 0).submit().end();
        new Call(1, half, 0).submit().end();
        assertThat(queue.wantsWriteBack()).isFalse();
        first.end();
        assertThat(queue.wantsWriteBack()).isTrue();
    }

    @Test
    void flushes_and_write_backs_take_turns_and_a_stream_cannot_starve_a_flush() {
        for (var flushing : List.of(new DeviceOperation.Flush(), new DeviceOperation.Write(0, MEMORY, true))) {
            queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
            fillWindow();
            var writeBack = new Call(0, new DeviceOperation.StartWriteBack(), 0).submit();
            fillWindow();
            var flush = new Call(1, flushing, 0).submit();
            assertThat(flush.started).isFalse();
            writeBack.end();
            assertThat(flush.started).isTrue();

            fillWindow();
            assertThat(queue.wantsWriteBack()).isFalse();
            flush.end();
            assertThat(queue.wantsWriteBack()).isTrue();
        }
    }

    @Test
    void a_waiting_flush_holds_streams_back_but_no_reads() {
        queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
        fillWindow();
        var writeBack = new Call(0, new DeviceOperation.StartWriteBack(), 0).submit();
        new Call(1, new DeviceOperation.Flush(), 0).submit();
        var later = new Call(2, ofStream(), 0).submit();
        assertThat(later.started).isFalse();
        assertThat(new Call(2, new DeviceOperation.Read(0, MEMORY, false), 0).submit().started).isTrue();
        writeBack.end();
        assertThat(later.started).isTrue();
    }

    private void fillWindow() {
        for (int i = 0; i < 1000 && new Call(2, ofStream(), 0).submit().started; i++) {
            running.getLast().end();
        }
    }

    @Test
    void a_read_passes_a_write_that_waits_for_the_write_back_and_a_fence_ends_that_write() {
        queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
        fillWindow();
        var held = new Call(1, ofStream(), 0).submit();
        assertThat(new Call(1, new DeviceOperation.Read(0, MEMORY, false), 0).submit().started).isTrue();
        queue.fence(1, 1, () -> {});
        assertThat(held.started).isFalse();
        assertThat(held.failure).isInstanceOf(FencedException.class);
        assertThat(new Call(1, new DeviceOperation.StartWriteBack(), 0).submit().started).as("other users need it").isTrue();
    }

    private boolean isBusyAfter(long seconds, DeviceOperation done) {
        nowNanos += seconds * SECOND;
        new Call(1, done, 0).submit().end();
        var oldest = queue.oldest().map(call -> new DeviceHealth.Ongoing("a call", call.sinceNanos()));
        return new DeviceHealth(queue.failures(), oldest, queue.progress()).isBusy(nowNanos);
    }

    @Test
    void a_disk_is_busy_only_while_calls_wait_and_the_disk_itself_finishes_others() {
        var writeBack = new DeviceOperation.StartWriteBack();
        assertThat(isBusyAfter(0, writeBack)).as("no call waits").isFalse();
        new Call(1, new DeviceOperation.Flush(), 0).submit();
        assertThat(isBusyAfter(5, write(10))).as("only the page cache works").isFalse();
        assertThat(isBusyAfter(25, writeBack)).isTrue();
        assertThat(isBusyAfter(31, writeBack)).as("one call hangs").isFalse();
    }

    @Test
    void a_write_past_its_deadline_keeps_its_user_from_writing_until_it_has_ended() {
        var late = new Call(1, write(10), 100).submit();
        assertThat(queue.tick(99)).isTrue();
        assertThat(late.failure).isNull();
        assertThat(queue.tick(100)).isFalse();
        assertThat(late.failure).isInstanceOf(DeadlineException.class).hasMessageContaining("disk: write of block 0");

        assertThat(new Call(1, write(10), 0).submit().failure).isInstanceOf(DeadlineException.class);
        assertThat(new Call(1, new DeviceOperation.Flush(), 0).submit().started).isTrue();
        assertThat(new Call(2, write(10), 0).submit().started).isTrue();
        late.end();
        assertThat(new Call(1, write(10), 0).submit().started).isTrue();
    }

    @Test
    void what_waits_for_a_stalled_device_is_bounded() {
        for (int i = 0; i < DeviceQueue.RUNNING_MAX + DeviceQueue.WAITING_MAX; i++) {
            assertThat(new Call(1, write(1), 0).submit().failure).isNull();
        }
        assertThat(running).hasSize(DeviceQueue.RUNNING_MAX);
        assertThat(new Call(1, write(1), 0).submit().failure).hasMessageContaining("calls wait for it already");
    }

    @Tag("simulation")
    @Test
    void in_any_history_each_call_is_answered_and_none_of_a_fenced_mount_outlasts_its_fence() {
        for (int seed : TestSeeds.chosenOr(0, 299).toArray()) {
            var random = new SplittableRandom(seed);
            queue = new DeviceQueue("disk", 4096, BYTES_MAX, false);
            var calls = new ArrayList<Call>();
            var asked = new HashSet<Long>();
            var holding = new HashSet<Long>();
            for (int step = 0; step < 200; step++) {
                long rid = 1L + random.nextInt(8);
                int kind = random.nextInt(100);
                if (kind < 50) {
                    calls.add(new Call(rid, write(1 + random.nextInt(BYTES_MAX >> random.nextInt(6))), random.nextInt(3) * 50L).submit());
                } else if (kind < 88 && !running.isEmpty()) {
                    running.get(random.nextInt(running.size())).end();
                } else if (kind < 98) {
                    nowNanos += random.nextInt(40);
                    queue.tick(nowNanos);
                    assertThat(calls).noneMatch(call -> !call.ended && call.failure == null && !call.call.deadline().isZero()
                            && nowNanos - call.sinceNanos >= call.call.deadline().toNanos());
                } else {
                    asked.add(rid);
                    queue.fence(rid, 1, () -> holding.add(rid));
                }
                assertThat(running).as("seed " + seed).noneMatch(call -> holding.contains(call.call.user().rid()));
                assertThat(running.stream().mapToLong(call -> call.call.operation().bytes()).sum()).isLessThanOrEqualTo(BYTES_MAX);
            }
            while (!running.isEmpty()) {
                running.getFirst().end();
            }
            assertThat(calls).as("seed " + seed).allMatch(call -> call.ended || call.failure != null);
            assertThat(holding).isEqualTo(asked);
        }
    }

    @Test
    void a_sector_that_fails_slowly_is_spared_background_reads_until_it_is_written() {
        queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
        queue.requireMap(1, () -> {});
        var read = new DeviceOperation.Read(0, MEMORY.asSlice(0, 8192), true);
        var first = new Call(1, read, 0).submit();
        nowNanos += 7 * SECOND;
        queue.ended(first, new CallOutcome.Failed(new DeviceException("input/output error")), nowNanos);
        assertThat(new Call(1, read, 0).submit().failure).hasMessage("input/output error");
        assertThat(new Call(1, new DeviceOperation.Read(0, MEMORY.asSlice(0, 4096), true), 0).submit().started).isTrue();
        assertThat(new Call(1, new DeviceOperation.Read(0, read.into(), false), 0).submit().started).isTrue();
        new Call(1, write(4096), 0).submit().end();
        assertThat(new Call(1, read, 0).submit().started).isTrue();
    }
}
