package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.block.FencedException;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.IoPriority;
import dev.cairn.block.ShutOutException;
import dev.cairn.block.WritesLostException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.DeviceFailure;
import dev.cairn.proto.DeviceLabel;
import dev.cairn.proto.DeviceReply;
import dev.cairn.proto.DeviceRequest;
import dev.cairn.proto.DeviceSession;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.OpenDevice;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class RemoteDeviceTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final DeviceUser MOUNT = new DeviceUser(1, 1);
    private static final int BLOCK = 4096, BUDGET_MIB = 8;

    private final ConcurrentLinkedQueue<LinkBudget> budgets = new ConcurrentLinkedQueue<>();
    private final SimulatedDevice medium = SimulatedDevice.create("disk", BLOCK, 4096);
    private volatile CountDownLatch stall;         // what the next write waits for
    private final DeviceGate gate = DeviceGate.start(KIT.system(), new ForwardingDevice(medium) {
        @Override
        public void write(long byteOffset, MemorySegment from) throws DeviceException {
            var waits = stall;
            stall = null;
            if (waits != null) awaitIt(waits);
            super.write(byteOffset, from);
        }
    });
    private final ExecutorService io = Executors.newFixedThreadPool(8);
    private final Arena arena = Arena.ofShared();
    private volatile boolean known = true;         // whether the server knows the mount
    private int starts;
    private long labelBytes;
    private volatile boolean settling;
    private LinkServer server;
    private CuttingProxy proxy;
    private LinkClient client;

    private static LinkSettings settings(Map<Integer, LinkService> services) {
        return new LinkSettings(1, new Keyring(new Secret(new byte[32])), Duration.ofSeconds(5), services);
    }

    private static void awaitIt(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            throw new AssertionError(e);
        }
    }

    /// A start of the node that has the device.
    private void serve() throws IOException {
        serve(gate, false);
    }

    private void serve(DeviceGate gate, boolean shared) throws IOException {
        var node = DeviceSession.newBuilder().setNodeIncarnation(++starts).build();
        var service = new DeviceService(DeviceGate.start(KIT.system(), SimulatedDevice.create("meta", 65536, 16)), gate, Optional.of(node).filter(_ -> shared), this::admits,
                this::newBudget, labelBytes);
        server = LinkServer.start(settings(Map.of(DeviceService.NUMBER, service)), new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
        if (proxy == null) proxy = new CuttingProxy(server.port());
        else proxy.aim(server.port());
    }

    /// As the server does it.
    private CompletionStage<Boolean> admits(FindMount mount) {
        if (!mount.hasUnsettled()) return CompletableFuture.completedFuture(known);
        settling = true;
        return gate.fence(mount.getUnsettled().getId(), Long.MAX_VALUE).thenApply(_ -> known);
    }

    @BeforeEach
    void start() throws IOException {
        serve();
        client = LinkClient.start(settings(Map.of()), List.of(proxy.address()));
    }

    @AfterEach
    void stop() throws IOException {
        client.close();
        proxy.close();
        server.close();
        io.shutdown();
        arena.close();
    }

    @AfterAll
    static void end() {
        KIT.shutdownTestKit();
    }

    private BlockDevice open(DeviceUser caller, Duration patience) {
        return new RemoteDevice(client, Role.DATA, caller, patience);
    }

    private BlockDevice open() {
        return open(MOUNT, Duration.ofSeconds(20));
    }

    private MemorySegment filled(int blocks, int value) {
        return arena.allocate((long) blocks * BLOCK).fill((byte) value);
    }

    @Test
    void the_label_area_is_neither_read_nor_changed() throws Exception {
        server.close();
        labelBytes = 64 * BLOCK;
        serve();
        var device = open();
        assertThatThrownBy(() -> device.read(63 * BLOCK, filled(2, 0))).hasMessageContaining("label area is not served");
        assertThatThrownBy(() -> device.write(16 * BLOCK, filled(1, 1))).hasMessageContaining("label area is not served");
        assertThatThrownBy(() -> device.discard(new Extent(0, 100))).hasMessageContaining("label area is not served");
        device.read(64 * BLOCK, filled(1, 0));
    }

    @Test
    void what_is_written_is_read_and_flushed_and_discarded() throws Exception {
        var device = open();
        int large = 700;             // more than goes in one piece
        var bytes = filled(large, 0);
        for (long i = 0; i < bytes.byteSize(); i += 8) bytes.set(ValueLayout.JAVA_LONG, i, i);
        device.write(3 * BLOCK, bytes);
        device.flush();
        var back = filled(large, 0);
        device.read(3 * BLOCK, back);
        assertThat(back.mismatch(bytes)).isEqualTo(-1);
        assertThat(medium.flushes()).isEqualTo(1);
        assertThat(device.blocks()).isEqualTo(4096);
        device.discard(new Extent(3, 10));
        device.read(3 * BLOCK, back);
        assertThat(back.get(ValueLayout.JAVA_LONG, 10 * BLOCK - 8)).isZero();
        assertThat(back.get(ValueLayout.JAVA_LONG, 10 * BLOCK)).isEqualTo(10 * BLOCK);
    }

    @Test
    void what_the_device_cannot_do_is_said_in_its_own_words() throws Exception {
        medium.failWrites(new Extent(100, 1));
        medium.failReads(new Extent(100, 1));
        var device = open();
        assertThatThrownBy(() -> device.write(100 * BLOCK, filled(1, 1))).isInstanceOf(DeviceException.class).hasMessageContaining("disk: write of block 100")
                .hasMessageContaining("EIO");
        assertThatThrownBy(() -> device.read(100 * BLOCK, filled(1, 1))).isInstanceOf(DeviceException.class).hasMessageContaining("disk: read of block 100");
        device.write(101 * BLOCK, filled(1, 1));
    }

    @Test
    void a_fence_holds_where_the_device_is() throws Exception {
        var device = open();
        device.write(0, filled(1, 1));
        var stuck = new CountDownLatch(1);
        stall = stuck;
        var write = CompletableFuture.runAsync(() -> {
            try {
                device.write(0, filled(1, 2));
            } catch (DeviceException e) {
                throw new AssertionError(e);
            }
        });
        await().until(() -> stall == null);
        var fence = gate.fence(MOUNT.rid(), MOUNT.epoch()).toCompletableFuture();
        assertThatThrownBy(() -> device.write(0, filled(1, 3))).isInstanceOf(FencedException.class);
        assertThat(fence).isNotDone();
        stuck.countDown();
        fence.join();
        write.join();
        open(new DeviceUser(MOUNT.rid(), 2), Duration.ofSeconds(20)).write(0, filled(1, 4));
    }

    /// Its node has forgotten the fence with its start.
    @Test
    void who_is_unknown_to_the_server_does_not_get_in() {
        known = false;
        assertThatThrownBy(() -> open().write(0, filled(1, 1))).isInstanceOf(FencedException.class).hasMessageContaining("does not know mount");
    }

    @Test
    void a_refused_open_lets_no_call_through() {
        known = false;
        var link = client.link().toCompletableFuture().join();
        var open = OpenDevice.newBuilder().setRid(MOUNT.rid()).setEpoch(MOUNT.epoch()).setDevice(DeviceLabel.Role.DATA);
        var discard = new Extent(100, 1).toMessage();
        var replies = Stream.of(DeviceRequest.newBuilder().setOpen(open), DeviceRequest.newBuilder().setDiscard(discard))
                .map(request -> link.ask(DeviceService.NUMBER, request.setOpener(7).build(), DeviceReply.parser()).toCompletableFuture().join());

        assertThat(replies.map(reply -> reply.getFailure().getKind())).containsExactly(DeviceFailure.Kind.FENCED, DeviceFailure.Kind.NOT_OPEN);
        assertThat(medium.history()).isEmpty();
    }

    @Test
    void a_write_that_hangs_does_not_come_behind_the_next_one_over_another_link() throws Exception {
        var device = open();
        var stuck = new CountDownLatch(1);
        stall = stuck;
        var both = CompletableFuture.runAsync(() -> {
            try {
                device.write(0, filled(1, 1));
                device.write(0, filled(1, 2));
            } catch (DeviceException e) {
                throw new AssertionError(e);
            }
        });
        await().until(() -> stall == null);
        proxy.cut();
        // A new link is there, and it does not get the device.
        await().until(() -> client.trouble().isEmpty() && client.link().toCompletableFuture().isDone());
        assertThatThrownBy(() -> both.get(500, TimeUnit.MILLISECONDS)).isInstanceOf(TimeoutException.class);
        assertThat(medium.history()).isEmpty();
        stuck.countDown();
        both.join();
        assertThat(medium.history().stream().map(event -> ((SimulatedDevice.Write) event).bytes()[0])).endsWith((byte) 2).doesNotContainSequence((byte) 2, (byte) 1);
    }

    /// Each thread writes to blocks of its own, and reads back what it wrote last, while every link is cut after some milliseconds.
    @Test
    void cut_links_lose_nothing() throws Exception {
        var device = open();
        var over = new AtomicBoolean();
        var wrong = Collections.synchronizedList(new ArrayList<String>());
        var threads = new ArrayList<Thread>();
        for (int i = 0; i < 4; i++) {
            int thread = i;
            threads.add(Thread.ofPlatform().start(() -> {
                var random = new SplittableRandom(thread);
                var last = new int[8];
                try (var mine = Arena.ofConfined()) {
                    var bytes = mine.allocate(BLOCK);
                    for (int n = 1; !over.get(); n++) {
                        int block = random.nextInt(last.length);
                        long at = (thread * 8L + block) * BLOCK;
                        device.read(at, bytes);
                        if (bytes.get(ValueLayout.JAVA_INT, 128) != last[block]) wrong.add("read " + bytes.get(ValueLayout.JAVA_INT, 128) + ", wrote " + last[block]);
                        bytes.set(ValueLayout.JAVA_INT, 128, n);
                        device.write(at, bytes);
                        last[block] = n;
                        if (random.nextInt(10) == 0) device.flush();
                    }
                } catch (DeviceException | RuntimeException e) {
                    wrong.add(e.toString());
                }
            }));
        }
        var random = new SplittableRandom(99);
        for (int cuts = 0; cuts < 30; cuts++) {
            int events = medium.history().size();
            int more = random.nextInt(200);
            await().pollDelay(Duration.ZERO).pollInterval(Duration.ofMillis(5)).until(() -> !wrong.isEmpty() || medium.history().size() > events + more);
            proxy.cut();
        }
        over.set(true);
        for (var thread : threads) thread.join();
        assertThat(wrong).isEmpty();
    }

    @Test
    void a_new_start_of_the_node_loses_nothing_that_its_machine_has_kept() throws Exception {
        var device = open();
        device.write(0, filled(700, 1));
        var last = filled(1, 0);
        last.asSlice(0, 10).fill((byte) 2);
        device.write(700 * BLOCK, last);
        device.write(700 * BLOCK + 10, filled(1, 3).asSlice(0, 20));
        server.close();
        serve();
        device.write(700 * BLOCK + 30, filled(1, 4).asSlice(0, 20));
        device.flush();
        assertThat(medium.flushes()).isEqualTo(1);
    }

    @Test
    void a_flush_fails_when_the_page_cache_shows_writes_that_the_device_lacks() throws Exception {
        var device = open();
        device.write(0, filled(1, 1));
        server.close();
        serve(DeviceGate.start(KIT.system(), new ForwardingDevice(medium) {
            @Override
            public void readUncached(long byteOffset, MemorySegment into) {
                into.fill((byte) 0);
            }
        }), false);
        assertThatThrownBy(device::flush).isInstanceOf(WritesLostException.class);
    }

    @Test
    void a_flush_across_a_power_loss_of_the_node_fails() throws Exception {
        var device = open();
        var careful = open(new DeviceUser(2, 1), Duration.ofSeconds(20));
        careful.write(BLOCK, filled(1, 1));
        careful.flush();
        device.write(0, filled(1, 1));
        server.close();
        serve(DeviceGate.start(KIT.system(), medium.flushedOnly(medium.recording().now())), false);
        assertThatThrownBy(device::flush).isInstanceOf(WritesLostException.class).hasMessageContaining("has restarted");
        assertThatThrownBy(device::flush).isInstanceOf(WritesLostException.class);
        careful.write(BLOCK, filled(1, 2));
        careful.flush();
    }

    /// They share the device: what one has taken and not flushed is flushed by the other. What one has not begun, because it was paused or
    /// had much to do, is not done any more when the mount has gone on to the other.
    @Test
    void a_mount_goes_on_over_another_node_and_the_first_one_does_nothing_late() throws Exception {
        var paused = new ConcurrentLinkedQueue<Runnable>();
        var pausing = new AtomicBoolean();
        server.close();
        serve(DeviceGate.start(KIT.system(), medium, task -> {
            if (pausing.get()) paused.add(task);
            else io.execute(task);
        }), true);
        var device = open();
        device.write(0, filled(1, 1));
        pausing.set(true);
        var write = CompletableFuture.runAsync(() -> {
            try {
                device.write(BLOCK, filled(1, 2));
            } catch (DeviceException e) {
                throw new AssertionError(e);
            }
        });
        await().until(() -> !paused.isEmpty());
        var first = server;
        serve(DeviceGate.start(KIT.system(), medium), true);
        proxy.cut();
        write.join();
        device.flush();
        device.write(BLOCK, filled(1, 3));
        paused.forEach(Runnable::run);
        first.close();
        var back = filled(1, 0);
        device.read(BLOCK, back);
        assertThat(back.get(ValueLayout.JAVA_BYTE, 0)).isEqualTo((byte) 3);
    }

    @Test
    void a_mount_goes_on_over_another_node_when_the_device_takes_no_writes_of_the_first_one() throws Exception {
        server.close();
        var refused = new AtomicBoolean();
        serve(DeviceGate.start(KIT.system(), new ForwardingDevice(medium) {
            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                refused.set(true);
                throw new ShutOutException("disk: write: operation not permitted");
            }
        }), true);
        var device = open();
        try (var first = server) {
            device.flush();
            serve(gate, true);
            device.write(0, filled(1, 2));
        }
        assertThat(refused).isTrue();
        assertThat(medium.flushes()).isEqualTo(1);
        var back = filled(1, 0);
        device.read(0, back);
        assertThat(back.get(ValueLayout.JAVA_BYTE, 0)).isEqualTo((byte) 2);
    }

    @Test
    void without_a_link_a_call_waits_so_long_and_says_for_what() throws Exception {
        var device = open(MOUNT, Duration.ofSeconds(1));
        // On a busy machine the handshake takes longer than this device waits.
        await().atMost(Duration.ofSeconds(30)).ignoreExceptionsInstanceOf(DeviceException.class).untilAsserted(() -> device.write(0, filled(1, 1)));
        server.close();
        proxy.close();
        assertThatThrownBy(() -> device.write(0, filled(1, 1))).isInstanceOf(DeviceException.class)
                .hasMessageContaining("data device of localhost").hasMessageContaining("cannot be reached for 1 s");
    }

    @Test
    void a_node_that_is_paused_just_before_a_write_is_fenced_before_another_node_writes() throws Exception {
        server.close();
        serve(gate, true);
        var device = open();
        var paused = new CountDownLatch(1);
        stall = paused;
        try (var _ = server) {
            var both = io.submit(() -> {
                device.write(0, filled(1, 1));
                device.write(0, filled(1, 2));
                return null;
            });
            await().atMost(Duration.ofSeconds(30)).until(() -> stall == null);
            serve(DeviceGate.start(KIT.system(), medium), true);
            proxy.cut();
            await().atMost(Duration.ofSeconds(30)).until(() -> settling || both.isDone());
            assertThat(medium.history()).isEmpty();
            paused.countDown();
            both.get(30, TimeUnit.SECONDS);
        } finally {
            paused.countDown();
        }
        assertThat(medium.history().stream().map(event -> ((SimulatedDevice.Write) event).bytes()[0])).endsWith((byte) 1, (byte) 2);
    }

    private LinkBudget newBudget() {
        var budget = new LinkBudget(BUDGET_MIB << 20);
        budgets.add(budget);
        return budget;
    }

    /// Running and waiting calls both take memory.
    private long takenMebibytes() {
        return budgets.stream().mapToLong(LinkBudget::takenBytes).max().orElse(0) >> 20;
    }

    @Test
    void a_stalled_device_holds_up_no_other_device_on_the_same_link() throws Exception {
        server.close();
        var held = new LinkedBlockingQueue<Runnable>();
        serve(DeviceGate.start(KIT.system(), medium, held::add), false);
        var data = DeviceGate.start(KIT.system(), "data", BLOCK, user -> open(user, Duration.ofSeconds(20)));
        var write = new DeviceCall(MOUNT, new DeviceOperation.Write(0, filled(256, 7), false, IoPriority.INTERACTIVE), Duration.ZERO);
        var writes = IntStream.range(0, 100).mapToObj(_ -> data.ask(write)).toList();
        await().atMost(Duration.ofSeconds(60)).until(() -> takenMebibytes() >= BUDGET_MIB / 2);

        new RemoteDevice(client, Role.METADATA, MOUNT, Duration.ofSeconds(20)).write(0, filled(256, 1));

        assertThat(takenMebibytes()).isLessThanOrEqualTo(BUDGET_MIB);
        await().atMost(Duration.ofSeconds(60)).pollInterval(Duration.ofMillis(5)).until(() -> {
            for (var call = held.poll(); call != null; call = held.poll()) call.run();
            return writes.stream().allMatch(CompletableFuture::isDone);
        });
        writes.forEach(CompletableFuture::join);
    }

    @Test
    void writers_at_a_slow_device_stay_within_the_budget_and_all_get_through() throws Exception {
        server.close();
        var held = new LinkedBlockingQueue<Runnable>();
        serve(DeviceGate.start(KIT.system(), medium, held::add), false);
        var writes = new ArrayList<FutureTask<Void>>();
        for (int n = 0; n < 14; n++) {
            long at = (long) n << 20;
            // Opening the device waits for the earlier writes of the same mount.
            var mount = new DeviceUser(n + 1, 1);
            writes.add(new FutureTask<>(() -> {
                open(mount, Duration.ofSeconds(20)).write(at, filled(256, 7));
                return null;
            }));
            Thread.ofPlatform().daemon().start(writes.getLast());
        }
        await().during(Duration.ofMillis(500)).atMost(Duration.ofSeconds(60)).until(() -> takenMebibytes() == BUDGET_MIB);
        await().atMost(Duration.ofSeconds(60)).until(() -> {
            for (var call = held.poll(); call != null; call = held.poll()) call.run();
            return writes.stream().allMatch(FutureTask::isDone);
        });
        for (var write : writes) write.get();
        var back = filled(14 * 256, 0);
        medium.read(0, back);
        assertThat(back.mismatch(filled(14 * 256, 7))).isEqualTo(-1);
    }
}
