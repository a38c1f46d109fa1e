package dev.cairn.fuse.transport;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.CpuCalls;
import java.lang.foreign.Arena;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.IntSupplier;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class RingPinsTest {
    private final RingPins pins = new RingPins();
    private final CountDownLatch end = new CountDownLatch(1);

    @AfterEach
    void end() {
        pins.stop();
        end.countDown();
    }

    @Test
    void a_ring_s_thread_stays_on_its_cpu_and_what_it_starts_does_not() {
        assumeTrue(cpusOf(0) > 1, "needs several CPUs");
        var started = new CompletableFuture<Integer>();
        int ring = threadThat(() -> {
            assertThat(RingPins.pin(0)).isZero();
            started.complete(threadThat(CpuCalls::threadId));
            return CpuCalls.threadId();
        });
        assertThat(cpusOf(started.join())).isEqualTo(1);
        pins.start();
        Awaitility.await().untilAsserted(() -> assertThat(cpusOf(started.join())).isGreaterThan(1));
        assertThat(cpusOf(ring)).isEqualTo(1);
    }

    /// A thread that has done this, said its number, and stays until the end.
    private int threadThat(IntSupplier begins) {
        var number = new CompletableFuture<Integer>();
        Thread.ofPlatform().daemon().start(() -> {
            try {
                number.complete(begins.getAsInt());
                end.await();
            } catch (InterruptedException | RuntimeException | Error e) {
                number.completeExceptionally(e);
            } finally {
                RingPins.unpin();
            }
        });
        return number.orTimeout(20, TimeUnit.SECONDS).join();
    }

    private static int cpusOf(int thread) {
        try (var arena = Arena.ofConfined()) {
            var mask = arena.allocate(CpuCalls.CPU_MASK_BYTES, 8);
            assertThat(CpuCalls.affinity(thread, mask)).isZero();
            return RingPins.cpus(mask);
        }
    }
}
