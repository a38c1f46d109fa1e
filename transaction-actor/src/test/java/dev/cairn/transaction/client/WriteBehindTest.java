package dev.cairn.transaction.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceOperation;
import dev.cairn.block.Extent;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.Throughput;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.simulated.SimulatedDevice;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("slow")
class WriteBehindTest {
    private static final int BLOCK = 4096;
    private static final int BLOCKS = 8192;
    /// So many blocks leave without a flush.
    private static final int LARGE = 64;

    private final SimulatedDevice disk = SimulatedDevice.create("disk", BLOCK, BLOCKS);
    private final WriteBehind behind = over(new Remote(disk), Runnable::run);
    private final AtomicLong nowNanos = new AtomicLong();
    /// The writes of `stalling`, which end when a test says so.
    private final List<Stalled> stalled = new ArrayList<>();
    private final WriteBehind stalling = new WriteBehind(new Remote(disk), (write, _) -> {
        stalled.add(new Stalled(write, new CompletableFuture<>()));
        return stalled.getLast().result;
    }, () -> nowNanos.addAndGet(Throughput.STALL_NANOS + 1));

    private record Stalled(DeviceOperation.Write write, CompletableFuture<Void> result) {}

    private static WriteBehind over(BlockDevice device, Executor threads) {
        return new WriteBehind(device, (write, _) -> CompletableFuture.runAsync(() -> {
            try {
                device.write(write.byteOffset(), write.from());
            } catch (DeviceException e) {
                throw new CompletionException(e);
            }
        }, threads));
    }

    private static class Remote extends ForwardingDevice {
        Remote(BlockDevice device) {
            super(device);
        }

        @Override
        public boolean isRemote() {
            return true;
        }
    }

    /// Keeps no history, so it takes gigabytes.
    private static final class Memory extends Remote {
        final MemorySegment bytes = MemorySegment.ofArray(new byte[BLOCKS * BLOCK]);

        Memory(BlockDevice device) {
            super(device);
        }

        @Override
        public void write(long byteOffset, MemorySegment from) {
            bytes.asSlice(byteOffset).copyFrom(from);
        }

        @Override
        public void read(long byteOffset, MemorySegment into) {
            into.copyFrom(bytes.asSlice(byteOffset, into.byteSize()));
        }
    }

    private static MemorySegment blocks(int count, int stamp) {
        return Arena.ofAuto().allocate((long) count * BLOCK).fill((byte) stamp);
    }

    private static long firstDifference(BlockDevice device, long block, MemorySegment expected) throws DeviceException {
        var found = Arena.ofAuto().allocate(expected.byteSize());
        device.read(block * BLOCK, found);
        return found.mismatch(expected);
    }

    private static void assertHas(BlockDevice device, long block, int count, int stamp) throws DeviceException {
        assertThat(firstDifference(device, block, blocks(count, stamp))).as("first wrong byte from block %d", block).isEqualTo(-1);
    }

    @Test
    void adjacent_writes_reach_the_device_as_one_before_the_flush() throws Exception {
        for (int block = 0; block < 10; block++) {
            behind.writeBehind((long) block * BLOCK, blocks(1, 7));
        }
        assertThat(disk.history()).isEmpty();
        behind.flush();
        assertThat(disk.history()).hasExactlyElementsOfTypes(SimulatedDevice.Write.class, SimulatedDevice.Flush.class);
        assertHas(disk, 0, 10, 7);
    }

    @Test
    void a_write_through_reaches_the_device_also_where_the_buffer_has_older_bytes() throws Exception {
        behind.writeBehind(0, blocks(2, 7));
        behind.writeThrough(0, blocks(1, 8));
        assertHas(disk, 0, 1, 8);
        behind.flush();
        assertHas(disk, 0, 1, 8);
    }

    @Test
    void small_appends_cost_no_transfers_of_their_own() throws Exception {
        var expected = blocks(100, 0);
        var tail = blocks(1, 0);
        for (long at = 0; at < expected.byteSize(); at += 512) {
            var block = expected.asSlice(at - at % BLOCK, BLOCK);
            if (at % BLOCK == 0) {
                behind.writeBehind(at, block);
            }
            var read = new CheckedRead(at - at % BLOCK, tail, false, (_, found) -> found.mismatch(block) < 0);
            assertThat(behind.readChecked(read).accepted()).isTrue();
            behind.write(at, expected.asSlice(at, 512).fill((byte) (at / 512)));
        }
        behind.flush();
        assertThat(disk.history()).filteredOn(SimulatedDevice.Write.class::isInstance).hasSize(2);
        assertThat(firstDifference(disk, 0, expected)).isEqualTo(-1);
    }

    @Test
    void the_batches_of_two_streams_end_at_multiples_of_eight_blocks_whatever_the_size_of_their_writes() throws Exception {
        for (int count : new int[] {1, 3, 13, 65, 255}) {
            var sent = new ArrayList<DeviceOperation.Write>();
            var buffer = new WriteBehind(new Remote(disk), (write, _) -> {
                sent.add(write);
                return CompletableFuture.completedFuture(null);
            });
            for (long block = 5; block < 1000; block += count) {
                buffer.writeBehind(block * BLOCK, blocks(count, 7));
                buffer.writeBehind((block + 4001) * BLOCK, blocks(count, 8));
            }
            assertThat(sent).hasSizeBetween(8, 40).allMatch(write -> (write.byteOffset() + write.bytes()) % (8 * BLOCK) == 0);
        }
    }

    private WriteBehind withParity() {
        return over(new Remote(disk) {
            @Override
            public int sectorBlocks(long byteOffset) {
                return 4;
            }

            @Override
            public boolean acceptsPartialWrite(long byteOffset) {
                return false;
            }

            @Override
            public void write(long byteOffset, MemorySegment from) throws DeviceException {
                assertThat(List.of(byteOffset, from.byteSize())).as("whole sectors").allMatch(bytes -> bytes % (4 * BLOCK) == 0);
                super.write(byteOffset, from);
            }
        }, Runnable::run);
    }

    @ParameterizedTest
    @CsvSource({"1, 10240", "3, 1000001", "32, 10240", "32, 777"})
    void with_parity_unaligned_streams_reach_the_device_in_whole_sectors(int streams, int recordBytes) throws Exception {
        var buffer = withParity();
        long streamBytes = (long) BLOCKS / 8 / streams * 4 * BLOCK;
        var expected = blocks(BLOCKS, 0).asSlice(0, streams * streamBytes);
        for (long done = 0; done < streamBytes; done += recordBytes) {
            for (long at = done; at < expected.byteSize(); at += streamBytes) {
                long end = at + Math.min(recordBytes, streamBytes - done);
                expected.asSlice(at, end - at).fill((byte) (at % 251));
                append(buffer, expected, at, end);
            }
        }
        assertThat(disk.history()).isNotEmpty();
        buffer.flush();
        assertThat(firstDifference(disk, 0, expected)).isEqualTo(-1);
        assertThat(buffer.acceptsPartialWrite(streamBytes - BLOCK)).as("after the flush").isFalse();
    }

    /// Makes the calls of a file's append: the rest of its last block, whole blocks, and a new last block.
    private static void append(WriteBehind buffer, MemorySegment contents, long from, long end) throws DeviceException {
        long first = Math.ceilDiv(from, BLOCK) * BLOCK;
        long last = end / BLOCK * BLOCK;
        if (from < first) {
            assertThat(buffer.acceptsPartialWrite(from)).isTrue();
            buffer.write(from, contents.asSlice(from, Math.min(first, end) - from));
        }
        if (first < last) {
            buffer.writeBehind(first, contents.asSlice(first, last - first));
        }
        if (first <= last && last < end) {
            buffer.writeBehind(last, contents.asSlice(last, BLOCK));
        }
    }

    @Test
    void a_local_device_is_written_at_once() throws Exception {
        over(disk, Runnable::run).writeBehind(0, blocks(1, 7));
        assertHas(disk, 0, 1, 7);
    }

    @Test
    void a_read_that_may_not_wait_never_gets_the_former_bytes() throws Exception {
        behind.writeBehind(BLOCK, blocks(1, 7));
        assertThat(behind.readWithoutWaiting(0, blocks(2, 0))).isFalse();
        assertThat(behind.readWithoutWaiting(0, blocks(1, 0))).isTrue();
    }

    @Test
    void a_failed_write_fails_each_flush_until_it_has_reached_the_device_and_new_writes_fail_at_once() throws Exception {
        disk.failWrites(new Extent(0, BLOCKS));
        behind.writeBehind(0, blocks(LARGE, 7));
        assertThatThrownBy(() -> behind.writeBehind((long) LARGE * BLOCK, blocks(1, 8))).isInstanceOf(DeviceException.class);
        for (int i = 0; i < 2; i++) {
            assertThatThrownBy(behind::flush).as("the commit is tried again").isInstanceOf(UnreachableException.class);
        }
        disk.heal();
        behind.flush();
        assertHas(disk, 0, 1, 7);
    }

    @Test
    void a_full_buffer_makes_the_writer_wait_for_the_device() throws Exception {
        int buffered = WriteBuffer.BUFFER_BYTES / BLOCK;
        for (int block = 0; block <= buffered; block += 256) {
            stalling.writeBehind((long) block * BLOCK, blocks(256, 7));
        }
        assertThat(disk.history()).hasSize(1);
        assertHas(disk, buffered, 256, 7);
    }

    @Test
    void a_stream_gets_as_much_of_the_buffer_as_the_devices_take_in_a_short_time() throws Exception {
        assertThat(mebibytesBufferedAt(Duration.ofMillis(20))).isEqualTo(2);
        assertThat(mebibytesBufferedAt(Duration.ofMillis(5))).isEqualTo(8);
    }

    private int mebibytesBufferedAt(Duration perMebibyte) throws Exception {
        var flows = new AtomicBoolean(true);
        var held = new CompletableFuture<Void>();
        var buffer = new WriteBehind(new Remote(disk), (_, _) -> {
            nowNanos.addAndGet(perMebibyte.toNanos());
            return flows.get() ? CompletableFuture.completedFuture(null) : held;
        }, nowNanos::get);
        var mebibyte = blocks(256, 7);
        for (int nr = 0; nr < 20; nr++) {
            buffer.writeBehind(0, mebibyte);
        }
        flows.set(false);
        var taken = new AtomicInteger();
        var stream = new FutureTask<Void>(() -> {
            for (; taken.get() < 20; taken.incrementAndGet()) {
                buffer.writeBehind((long) taken.get() << 20, mebibyte);
            }
            return null;
        });
        var thread = Thread.ofPlatform().daemon().start(stream);
        await().until(() -> thread.getState() == Thread.State.TIMED_WAITING);
        int buffered = taken.get();
        buffer.writeBehind(30L << 20, blocks(1, 8));
        held.complete(null);
        stream.get();
        assertThat(disk.history()).as("writes past the buffer").isEmpty();
        return buffered;
    }

    @Test
    void nothing_is_written_after_the_end_and_no_flush_succeeds_without_it() throws Exception {
        behind.writeBehind(0, blocks(1, 7));
        behind.close();
        assertThatThrownBy(behind::flush).isInstanceOf(DeviceException.class);
        assertThat(disk.history()).isEmpty();
    }

    @Test
    void a_stalled_write_holds_up_no_call_for_other_blocks() throws Exception {
        var began = new CompletableFuture<Void>();
        var goesOn = new CompletableFuture<Void>();
        try (var threads = Executors.newCachedThreadPool()) {
            var device = over(new Remote(disk) {
                @Override
                public void write(long byteOffset, MemorySegment from) throws DeviceException {
                    if (byteOffset == 0) {
                        began.complete(null);
                        goesOn.join();
                    }
                    super.write(byteOffset, from);
                }
            }, threads);
            try {
                device.writeBehind(0, blocks(LARGE, 7));
                began.join();
                device.writeBehind((long) LARGE * BLOCK, blocks(1, 8));
                assertHas(device, LARGE, 1, 8);
            } finally {
                goesOn.complete(null);
            }
            assertHas(device, 0, 1, 7);
        }
    }

    @Test
    void reads_and_flushes_see_every_earlier_write_of_several_programs() throws Exception {
        int programs = 3;
        var memory = new Memory(disk);
        try (var threads = Executors.newCachedThreadPool()) {
            var device = over(memory, threads);
            var all = new ArrayList<Callable<Void>>();
            for (int nr = 0; nr < programs; nr++) {
                var random = new Random(Long.getLong("cairn.seed", 1) * programs + nr);
                int first = nr * (BLOCKS / programs);
                all.add(() -> play(device, memory, random, first, BLOCKS / programs));
            }
            for (var program : threads.invokeAll(all)) {
                program.get();
            }
        }
    }

    /// Each program has blocks of its own, as the gate of a file sees to.
    private static Void play(WriteBehind device, Memory memory, Random random, int first, int size) throws DeviceException {
        var model = new byte[size * BLOCK];
        for (int step = 0, next = 0; step < 1500; step++) {
            int count = 1 + random.nextInt(random.nextInt(4) == 0 ? 256 : 3);
            int at = random.nextBoolean() && next + count <= size ? next : random.nextInt(size - count);
            int kind = random.nextInt(100);
            if (kind == 0) {
                device.flush();
                assertThat(firstDifference(memory, first, MemorySegment.ofArray(model))).isEqualTo(-1);
            } else if (kind < 15) {
                var expected = MemorySegment.ofArray(model).asSlice((long) at * BLOCK, (long) count * BLOCK);
                assertThat(firstDifference(device, first + at, expected)).isEqualTo(-1);
            } else {
                Arrays.fill(model, at * BLOCK, (at + count) * BLOCK, (byte) step);
                var bytes = MemorySegment.ofArray(model).asSlice((long) at * BLOCK, (long) count * BLOCK);
                if (kind < 20) {
                    device.write((long) (first + at) * BLOCK, bytes);
                } else {
                    device.writeBehind((long) (first + at) * BLOCK, bytes);
                }
                next = at + count;
            }
        }
        return null;
    }

    @Test
    void the_only_write_of_a_flush_takes_the_flush_along() throws Exception {
        var announced = new ArrayList<Long>();
        var buffer = new WriteBehind(new Remote(disk), (write, _) -> {
            if (write.durable()) {
                announced.add(write.byteOffset());
            }
            return CompletableFuture.completedFuture(null);
        });
        buffer.writeBehind(0, blocks(LARGE, 7));
        buffer.writeBehind(100L * BLOCK, blocks(1, 7));
        buffer.flush();
        assertThat(announced).containsExactly(100L * BLOCK);
    }

    @Test
    void a_stalled_write_keeps_only_its_own_part_of_the_buffer() throws Exception {
        stalling.writeBehind(0, blocks(256, 1));
        for (int block = 256; block < BLOCKS; block += 256) {
            stalling.writeBehind((long) block * BLOCK, blocks(256, 7));
            stalled.getLast().result.complete(null);
        }
        assertThat(disk.history()).as("writes past the buffer").isEmpty();
        assertThat(stalled.getFirst().write.from().mismatch(blocks(256, 1))).isEqualTo(-1);
    }

    @Test
    void a_mount_that_is_given_up_begins_no_queued_write() throws Exception {
        for (int nr = 0; nr < 6; nr++) {
            stalling.writeBehind((long) nr * 256 * BLOCK, blocks(256, 7));
        }
        var begun = List.copyOf(stalled);
        stalling.abandon();
        begun.forEach(write -> write.result.complete(null));
        assertThat(stalled).hasSameSizeAs(begun);
        assertThatThrownBy(stalling::flush).hasMessageContaining("the mount has ended");
    }
}
