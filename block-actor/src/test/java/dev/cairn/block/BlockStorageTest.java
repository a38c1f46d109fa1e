package dev.cairn.block;

import dev.cairn.block.simulated.SimulatedDevice;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Semaphore;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

@Tag("slow")
class BlockStorageTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final DeviceUser MOUNT = new DeviceUser(0xabc, 1), OTHER = new DeviceUser(0xdef, 1);

    private static final String DONE = "done";

    private final SimulatedDevice device = SimulatedDevice.create("sim", 4096, 1024);
    /// Discards that may be carried out.
    private final Semaphore discards = new Semaphore(0);
    private final DeviceGate gate = DeviceGate.start(KIT.system(), new ForwardingDevice(device) {
        @Override
        public void discard(Extent blocks) throws DeviceException {
            discards.acquireUninterruptibly();
            super.discard(blocks);
        }
    });
    private final TestProbe<String> probe = KIT.createTestProbe(String.class);

    @AfterEach
    void end() {
        discards.release(1000);
    }

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    private void discard(DeviceUser caller, Extent blocks, TestProbe<String> to) {
        gate.discard(caller, List.of(blocks), () -> to.ref().tell(DONE));
    }

    private List<Extent> discarded() {
        return device.history().stream().map(event -> ((SimulatedDevice.Discard) event).extent()).toList();
    }

    @Test
    void a_large_extent_is_discarded_in_pieces_so_that_writes_get_their_turn_between() {
        discards.release(3);
        discard(MOUNT, new Extent(100, 600), probe);
        probe.expectMessage(DONE);
        assertThat(discarded()).containsExactly(new Extent(100, 256), new Extent(356, 256), new Extent(612, 88));
    }

    /// A refusal takes no time, and would make the pieces so large that one of them holds up a slow device for seconds.
    @Test
    void refused_discards_do_not_enlarge_the_pieces() {
        var pieces = new ConcurrentLinkedQueue<Long>();
        var large = DeviceGate.start(KIT.system(), new ForwardingDevice(device) {
            @Override
            public long discardBytesAtOnce() {
                return Long.MAX_VALUE;
            }

            @Override
            public void discard(Extent blocks) {
                pieces.add(blocks.count());
            }
        });
        large.fence(OTHER.rid(), OTHER.epoch()).toCompletableFuture().join();
        for (var user : List.of(OTHER, MOUNT)) {
            large.discard(user, List.of(new Extent(0, 1 << 16)), () -> probe.ref().tell(DONE));
            probe.expectMessage(DONE);
        }
        assertThat(pieces.element()).isEqualTo(256);
    }

    @Test
    void blocks_that_their_mount_waits_for_come_back_at_once_and_undone() {
        var needed = KIT.createTestProbe(String.class);
        var others = KIT.createTestProbe(String.class);
        discard(MOUNT, new Extent(100, 3), probe);
        discard(MOUNT, new Extent(200, 3), needed);
        discard(OTHER, new Extent(300, 3), others);
        gate.forgoDiscard(MOUNT);
        needed.expectMessage(DONE);
        discards.release(2);
        probe.expectMessage(DONE);
        others.expectMessage(DONE);
        assertThat(discarded()).containsExactly(new Extent(100, 3), new Extent(300, 3));
    }

    /// History that goes wrong otherwise: a mount says farewell, another gets its blocks and writes, and then they are wiped.
    @Test
    void when_a_mount_has_ended_its_discards_none_comes_after() {
        var ended = KIT.createTestProbe(String.class);
        discard(MOUNT, new Extent(100, 3), probe);
        discard(MOUNT, new Extent(200, 3), probe);
        gate.endDiscards(MOUNT, () -> ended.ref().tell(DONE));
        probe.expectMessage(DONE);
        ended.expectNoMessage();
        discards.release();
        probe.expectMessage(DONE);
        ended.expectMessage(DONE);
        assertThat(discarded()).containsExactly(new Extent(100, 3));
        gate.endDiscards(MOUNT, () -> ended.ref().tell(DONE));
        ended.expectMessage(DONE);
    }

    /// The same for a mount that has not said farewell: its discards must not wipe what the next owner writes.
    @Test
    void a_fence_waits_for_the_discard_that_runs_and_none_comes_after() {
        discard(MOUNT, new Extent(100, 600), probe);
        discard(OTHER, new Extent(800, 3), probe);
        await().until(discards::hasQueuedThreads);
        var fence = gate.fence(MOUNT.rid(), MOUNT.epoch()).toCompletableFuture();
        var other = gate.fence(0x123, 1).toCompletableFuture();
        other.join();
        assertThat(fence).isNotDone();
        discards.release(1000);
        fence.join();
        probe.expectMessage(DONE);
        probe.expectMessage(DONE);
        assertThat(discarded()).containsExactly(new Extent(100, 256), new Extent(800, 3));
    }
}
