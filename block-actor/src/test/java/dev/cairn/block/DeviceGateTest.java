package dev.cairn.block;

import dev.cairn.block.simulated.SimulatedDevice;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

@Tag("slow")
class DeviceGateTest {
    private static final ActorTestKit KIT = ActorTestKit.create();

    private final SimulatedDevice device = SimulatedDevice.create("sim", 4096, 1024);

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    @Test
    void a_stream_is_written_back_before_anybody_flushes() throws Exception {
        var writeBacks = new AtomicLong();
        var opened = DeviceGate.start(KIT.system(), new ForwardingDevice(device) {
            @Override
            public void startWriteBack() {
                writeBacks.incrementAndGet();
            }
        }).open(new DeviceUser(1, 1));
        opened.write(0, Arena.ofAuto().allocate(IoScheduler.TRACK_BYTES, 4096));
        await().until(() -> writeBacks.get() == 1);
    }

    /// Each mount has a block of its own, by which the device knows whose write it is. Threads write for all mounts while
    /// one mount after the other is fenced, comes back with its next epoch, and is fenced again.
    @RepeatedTest(20)
    void no_write_of_a_fenced_epoch_goes_on_when_its_fence_holds(RepetitionInfo run) throws Exception {
        int mounts = 3, epochs = 40, writers = 4;
        var allowed = new AtomicIntegerArray(new int[] {1, 1, 1});      // by mount, its lowest epoch whose fence does not hold
        var wrong = Collections.synchronizedList(new ArrayList<String>());
        var written = new AtomicLong();
        var gate = DeviceGate.start(KIT.system(), new ForwardingDevice(device) {
            @Override
            public void write(long byteOffset, MemorySegment from) {
                int mount = (int) (byteOffset / 4096) % mounts, epoch = (int) (byteOffset / 4096) / mounts;
                if (epoch < allowed.get(mount)) wrong.add("begins in epoch " + epoch);
                Thread.onSpinWait();
                if (epoch < allowed.get(mount)) wrong.add("goes on in epoch " + epoch);
                written.incrementAndGet();
            }
        });
        var current = new AtomicIntegerArray(new int[] {1, 1, 1});
        var threads = new ArrayList<Thread>();
        var refused = new AtomicLong();
        for (int i = 0; i < writers; i++) {
            var random = new SplittableRandom(run.getCurrentRepetition() * 100L + i);
            threads.add(Thread.ofPlatform().start(() -> {
                try (var arena = Arena.ofConfined()) {
                    var bytes = arena.allocate(4096);
                    while (current.get(mounts - 1) <= epochs) {
                        int mount = random.nextInt(mounts), epoch = current.get(mount);
                        var opened = gate.open(new DeviceUser(mount, epoch));
                        try {
                            for (int n = random.nextInt(50); n >= 0; n--) opened.write((epoch * mounts + mount) * 4096L, bytes);
                        } catch (FencedException e) {
                            refused.incrementAndGet();
                        } catch (DeviceException e) {
                            wrong.add(e.getMessage());
                        }
                    }
                }
            }));
        }
        // On a busy machine all fences could pass before a writer has run.
        await().pollInterval(Duration.ofMillis(1)).until(() -> written.get() > 0);
        for (int epoch = 1; epoch <= epochs; epoch++)
            for (int mount = 0; mount < mounts; mount++) {
                gate.fence(mount, epoch).toCompletableFuture().join();
                allowed.set(mount, epoch + 1);
                if (refused.get() == 0) await().pollInterval(Duration.ofMillis(1)).until(() -> refused.get() > 0);
                current.set(mount, epoch + 1);
            }
        for (var thread : threads) thread.join();
        assertThat(wrong).isEmpty();
        assertThat(written.get()).isPositive();
        assertThat(refused.get()).isPositive();
    }

    /// A fence holds for the epochs up to its own, whatever comes late; others are not concerned.
    @Test
    void a_fence_refuses_one_mount_up_to_one_epoch() throws Exception {
        var gate = DeviceGate.start(KIT.system(), device);
        gate.fence(1, 5).toCompletableFuture().join();
        gate.fence(1, 3).toCompletableFuture().join();
        assertThatThrownBy(() -> gate.open(new DeviceUser(1, 5)).flush()).isInstanceOf(FencedException.class)
                .hasMessage("sim: mount 0000000000000001 is fenced (epoch 5)");
        gate.open(new DeviceUser(1, 6)).flush();
        gate.open(new DeviceUser(2, 1)).flush();
        assertThat(gate.health().failures().count()).as("a fence is no failure of the device").isZero();
    }

    @Test
    void a_stuck_write_holds_up_its_own_mounts_fence_only_and_is_named() {
        var stuck = new CountDownLatch(1);
        var gate = DeviceGate.start(KIT.system(), new ForwardingDevice(device) {
            @Override
            public void write(long byteOffset, MemorySegment from) {
                try {
                    stuck.await();
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            }
        });
        assertThat(gate.health().oldest()).isEmpty();
        var write = CompletableFuture.runAsync(() -> {
            try (var arena = Arena.ofConfined()) {
                gate.open(new DeviceUser(1, 1)).write(7 * 4096, arena.allocate(8192));
            } catch (DeviceException e) {
                throw new AssertionError(e);
            }
        });
        await().until(() -> gate.health().oldest().isPresent());
        assertThat(gate.health().oldest().orElseThrow().what()).isEqualTo("sim: write of block 7 (8192 bytes)");
        var fence = gate.fence(1, 1).toCompletableFuture();
        gate.fence(2, 1).toCompletableFuture().join();
        assertThat(fence).isNotDone();
        stuck.countDown();
        fence.join();
        write.join();
        await().until(() -> gate.health().oldest().isEmpty());
    }

    @Test
    void a_call_ends_at_its_deadline_while_the_device_stalls_and_no_dispatcher_thread_waits() {
        var stuck = new Semaphore(0);
        var threads = new ConcurrentLinkedQueue<String>();
        var gate = DeviceGate.start(KIT.system(), new DeviceLayer(device) {
            @Override
            protected void carryOut(DeviceOperation operation) {
                threads.add(Thread.currentThread().getName());
                stuck.acquireUninterruptibly();
            }
        });
        var user = new DeviceUser(1, 1);
        gate.discard(user, List.of(new Extent(9, 1)), () -> {});
        var flushes = IntStream.range(0, 200).mapToObj(_ -> gate.ask(new DeviceCall(user, new DeviceOperation.Flush(), Duration.ZERO))).toList();

        assertThatThrownBy(gate.open(user, Duration.ofMillis(50))::flush).isInstanceOf(DeadlineException.class)
                .hasMessage("sim: flush has had no answer within 50 ms");

        await().until(() -> threads.size() == DeviceQueue.RUNNING_MAX);
        assertThat(threads).allMatch(name -> name.startsWith("cairn-device-"));
        stuck.release(1000);
        flushes.forEach(CompletableFuture::join);
    }

    @Test
    void a_closed_gate_finishes_its_calls_and_then_has_no_actor() {
        var held = new CompletableFuture<Runnable>();
        var gate = DeviceGate.start(KIT.system(), device, held::complete);
        var flush = new DeviceCall(new DeviceUser(1, 1), new DeviceOperation.Flush(), Duration.ZERO);
        var running = gate.ask(flush);
        var transfer = held.join();
        gate.close();
        var fence = gate.fence(1, 1).toCompletableFuture();
        assertThat(fence).isNotDone();

        transfer.run();

        running.join();
        fence.join();
        assertThatThrownBy(gate.ask(flush)::join).hasCauseInstanceOf(UnreachableException.class);
        assertThatThrownBy(() -> gate.call(flush)).hasMessage("sim: is closed");
        gate.drain(_ -> true).toCompletableFuture().join();
    }

    @Test
    void a_call_fails_when_the_actor_has_ended() {
        var kit = ActorTestKit.create();
        var opened = DeviceGate.start(kit.system(), device).open(new DeviceUser(1, 1));
        kit.shutdownTestKit();

        assertThatThrownBy(opened::flush).isInstanceOf(DeviceException.class).hasMessage("sim: is closed");
    }

    @Test
    void failures_are_counted_and_the_last_one_remembered() throws Exception {
        var gate = DeviceGate.start(KIT.system(), device);
        device.failWrites(new Extent(100, 1));
        var opened = gate.open(new DeviceUser(1, 1));
        try (var arena = Arena.ofConfined()) {
            var block = arena.allocate(4096);
            opened.write(0, block);
            for (int i = 0; i < 2; i++)
                assertThatThrownBy(() -> opened.write(100 * 4096, block)).isInstanceOf(DeviceException.class);
        }
        await().until(() -> gate.health().failures().count() == 2);
        assertThat(gate.health().failures().last()).contains("sim").contains("block 100").contains("EIO");
    }
}
