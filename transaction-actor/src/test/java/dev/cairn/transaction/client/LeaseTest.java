package dev.cairn.transaction.client;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.block.simulated.SimulatedDevice;
import java.lang.foreign.Arena;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class LeaseTest {
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void a_read_that_must_not_wait_does_not_wait_for_the_lease() throws DeviceException {
        var lease = new Lease(() -> {});
        var device = lease.guard(SimulatedDevice.create("data", 4096, 1));
        try (var arena = Arena.ofConfined()) {
            var block = arena.allocate(4096, 4096);
            assertThat(device.readWithoutWaiting(0, block)).isFalse();
            lease.until(System.nanoTime() + Duration.ofHours(1).toNanos());
            assertThat(device.readWithoutWaiting(0, block)).isTrue();
        }
    }

    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void a_renewal_wakes_the_reads_and_writes_that_wait_for_it() throws Exception {
        var writesWoken = new CompletableFuture<Void>();
        var lease = new Lease(() -> writesWoken.complete(null));
        var read = new FutureTask<Void>(() -> {
            lease.guard(SimulatedDevice.create("data", 4096, 1)).read(0, Arena.ofAuto().allocate(4096, 4096));
            return null;
        });
        var reader = Thread.ofPlatform().start(read);
        while (reader.getState() != Thread.State.WAITING) {
            Thread.onSpinWait();
        }
        lease.until(System.nanoTime() + Duration.ofHours(1).toNanos());
        read.get();
        assertThat(writesWoken).isDone();
    }
}
