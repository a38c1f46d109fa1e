package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.SplittableRandom;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;

/// Users write and flush beside a stream, and their calls are done, refused or failed in any order. The disk makes only durable what it is
/// asked to.
class RangeFlushTest {
    private static final MemorySegment MEMORY = MemorySegment.ofArray(new byte[1 << 20]);
    private static final int STREAM_RID = 4;

    private final DeviceQueue queue = new DeviceQueue("disk", 4096, Long.MAX_VALUE, true);
    private final List<Call> running = new ArrayList<>();
    /// The acknowledged writes that a power cut could lose.
    private final Set<Call> volatileWrites = new HashSet<>();
    private long nowNanos;
    private int rangeFlushes;

    private final class Call implements DeviceQueue.Entry {
        private final DeviceCall call;
        private final long sinceNanos = nowNanos;
        private final Set<Call> promised = new HashSet<>(volatileWrites);
        private final Set<Call> covered = new HashSet<>();

        Call(long rid, DeviceOperation operation) {
            call = new DeviceCall(new DeviceUser(rid, 1), operation, Duration.ZERO);
            promised.removeIf(write -> rid != 0 && write.call.user().rid() != rid);
            promised.add(this);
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
            covered.addAll(volatileWrites);
            covered.add(this);
            running.add(this);
        }

        @Override
        public void startRangeFlush(Extent blocks) {
            rangeFlushes++;
            start();
            covered.removeIf(other -> other.call.operation() instanceof DeviceOperation.Write write
                    && (write.byteOffset() < blocks.start() * 4096 || write.byteOffset() + write.bytes() > blocks.end() * 4096));
        }

        @Override
        public void fail(DeviceException why) {
            throw new AssertionError(why);
        }

        void end(CallOutcome outcome) {
            boolean succeeds = outcome instanceof CallOutcome.Done;
            if (succeeds && call.operation() instanceof DeviceOperation.Write) {
                volatileWrites.add(this);
            }
            if (succeeds && call.operation().flushes()) {
                volatileWrites.removeAll(covered);
                assertThat(promised).noneMatch(volatileWrites::contains);
            }
            queue.ended(this, outcome, nowNanos);
            if (queue.wantsWriteBack()) {
                queue.submit(new Call(0, new DeviceOperation.StartWriteBack()));
            }
        }
    }

    private static DeviceOperation operation(long rid, SplittableRandom random) {
        if (rid == STREAM_RID) {
            return new DeviceOperation.Write(random.nextLong(1L << 30), MEMORY);
        }
        return random.nextInt(4) == 0 ? new DeviceOperation.Flush() : new DeviceOperation.Write((rid << 19) + random.nextInt(1200 << 10),
                MEMORY.asSlice(0, random.nextInt(1, 9000)), random.nextInt(3) == 0);
    }

    @RepeatedTest(8)
    void a_flush_covers_all_earlier_writes_of_its_user(RepetitionInfo run) {
        var random = new SplittableRandom(run.getCurrentRepetition());
        queue.requireMap(1, () -> {});
        for (int step = 0; step < 4000; step++) {
            // A slow disk has a small window, and so is mostly in a write-back.
            nowNanos += random.nextLong(400_000_000);
            if (running.size() > random.nextInt(6) || (!running.isEmpty() && queue.hasWaiting() && random.nextBoolean())) {
                running.remove(random.nextInt(running.size())).end(switch (random.nextInt(20)) {
                    case 0 -> new CallOutcome.Failed(new DeviceException("the call has failed"));
                    case 1, 2 -> new CallOutcome.Refused(new UnreachableException("the link is lost", null));
                    default -> new CallOutcome.Done();
                });
            } else {
                long rid = random.nextInt(STREAM_RID + 1);
                queue.submit(new Call(rid, operation(rid, random)));
            }
        }
        assertThat(rangeFlushes).isGreaterThan(20);
    }
}
