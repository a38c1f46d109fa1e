package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.simulated.SimulatedDevice;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// A guard refuses a call that the gate has started, as it does when the caller's link is lost.
class RefusedCallTest {
    private static final ActorTestKit KIT = ActorTestKit.create();
    private static final int BLOCK_BYTES = 4096;
    private static final MemorySegment MEMORY = Arena.ofAuto().allocate(1 << 20, BLOCK_BYTES);
    private static final long MOUNT = 1;
    private static final long CUT_OFF = 2;
    private static final long STREAM = 3;

    /// The first blocks of the writes that a power cut would lose.
    private final Set<Long> cached = new HashSet<>();
    /// The transfers that the gate has started. The test runs them.
    private final ArrayDeque<Runnable> started = new ArrayDeque<>();
    private final DeviceGate gate = DeviceGate.start(KIT.system(), new ForwardingDevice(SimulatedDevice.create("disk", BLOCK_BYTES, 1024)) {
        @Override
        public void write(long byteOffset, MemorySegment from) {
            cached.add(byteOffset / BLOCK_BYTES);
        }

        @Override
        public void flush() {
            cached.clear();
        }

        @Override
        public void flushRange(Extent blocks) {
            cached.removeIf(block -> block >= blocks.start() && block < blocks.end());
        }
    }, started::add);

    RefusedCallTest() {
        gate.requireMap(1).toCompletableFuture().join();
    }

    @AfterAll
    static void stop() {
        KIT.shutdownTestKit();
    }

    static List<DeviceOperation> flushes() {
        return List.of(new DeviceOperation.Flush(), write(900, BLOCK_BYTES, true));
    }

    private static DeviceOperation write(long block, int bytes, boolean durable) {
        return new DeviceOperation.Write(block * BLOCK_BYTES, MEMORY.asSlice(0, bytes), durable);
    }

    private CompletableFuture<Void> ask(long rid, DeviceOperation operation) {
        return gate.ask(new DeviceCall(new DeviceUser(rid, 1), operation, 1, 0, Duration.ZERO, () -> {
            if (rid == CUT_OFF) {
                throw new UnreachableException("the link is lost", null);
            }
        }));
    }

    private void run(long rid, DeviceOperation operation) {
        var reply = ask(rid, operation);
        awaitActor();
        started.removeLast().run();
        awaitActor();
        reply.join();
    }

    /// Another thread may be running the actor's mailbox.
    private void awaitActor() {
        gate.drain(_ -> false).toCompletableFuture().join();
    }

    private void refuse(DeviceOperation operation) {
        assertThatThrownBy(() -> run(CUT_OFF, operation)).hasCauseInstanceOf(UnreachableException.class);
    }

    @ParameterizedTest
    @MethodSource("flushes")
    void a_range_flush_covers_what_its_mount_wrote_before_the_refused_flush_of_another(DeviceOperation flush) {
        run(MOUNT, write(100, BLOCK_BYTES, false));
        refuse(flush);
        run(STREAM, write(512, 1 << 20, false));
        assertThat(started).as("the write-back").hasSize(1);

        run(MOUNT, write(101, BLOCK_BYTES, false));
        run(MOUNT, new DeviceOperation.Flush());

        assertThat(cached).containsExactly(512L);
    }

    @ParameterizedTest
    @MethodSource("flushes")
    void a_refusal_is_neither_a_failure_nor_work_of_the_disk(DeviceOperation flush) {
        refuse(flush);

        assertThat(gate.health().failures().count()).isZero();
        assertThat(gate.health().progress().workedNanos()).isEmpty();
        assertThat(gate.latency()).isZero();
    }

    @ParameterizedTest
    @MethodSource("flushes")
    void writes_before_a_refused_flush_still_count_towards_the_next_write_back(DeviceOperation flush) {
        run(MOUNT, write(100, BLOCK_BYTES, false));
        refuse(flush);
        assertThat(started).isEmpty();

        run(MOUNT, write(400, BLOCK_BYTES, false));

        assertThat(started).as("the write-back").hasSize(1);
    }

    @Test
    void a_refused_write_needs_no_write_back() {
        refuse(write(512, 1 << 20, false));

        assertThat(started).isEmpty();
    }
}
