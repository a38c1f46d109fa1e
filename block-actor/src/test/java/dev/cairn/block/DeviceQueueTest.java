package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;

class DeviceQueueTest {
    private static final int BYTES_MAX = 40_000;
    private static final MemorySegment MEMORY = MemorySegment.ofArray(new byte[2 * BYTES_MAX]);

    private DeviceQueue queue = new DeviceQueue("disk", 4096, BYTES_MAX);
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
            queue.ended(this, null, nowNanos);
        }
    }

    private static DeviceOperation write(int bytes) {
        return new DeviceOperation.Write(0, MEMORY.asSlice(0, bytes));
    }

    @Test
    void write_back_is_due_after_a_mebibyte_that_no_flush_has_covered_and_one_runs_at_a_time() {
        var half = new DeviceOperation.Write(0, MemorySegment.ofArray(new byte[(int) DeviceQueue.WRITE_BACK_BYTES / 2]));
        queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE);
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

    @Test
    void in_any_history_each_call_is_answered_and_none_of_a_fenced_mount_outlasts_its_fence() {
        for (int seed = 0; seed < 300; seed++) {
            var random = new SplittableRandom(seed);
            queue = new DeviceQueue("disk", 4096, BYTES_MAX);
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
}
