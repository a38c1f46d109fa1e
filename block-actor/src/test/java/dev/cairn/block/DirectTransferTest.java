package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.management.BufferPoolMXBean;
import java.lang.management.ManagementFactory;
import java.util.SplittableRandom;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;

class DirectTransferTest {
    private static final int BYTES = 3 << 20;

    /// Each transfer begins the next one before it ends, as callers do that wait for a device.
    @Test
    void many_transfers_at_once_take_little_direct_memory() throws DeviceException {
        var direct = ManagementFactory.getPlatformMXBeans(BufferPoolMXBean.class).stream().filter(pool -> pool.getName().equals("direct")).findFirst().orElseThrow();
        long before = direct.getMemoryUsed();
        nest(100, () -> assertThat(direct.getMemoryUsed() - before).isLessThan(32 << 20));
    }

    private static void nest(int depth, Runnable innermost) throws DeviceException {
        try (var arena = Arena.ofConfined()) {
            var into = arena.allocate(5000);
            DirectTransfer.read(4000, into, (_, memory) -> {
                memory.fill((byte) depth);
                if (depth == 0) innermost.run();
                else nest(depth - 1, innermost);
            });
            assertThat(into.toArray(ValueLayout.JAVA_BYTE)).containsOnly(depth);
        }
    }

    /// Whatever place and length: the device has the bytes that were written, and around them what was there.
    @RepeatedTest(50)
    void parts_of_blocks_are_read_and_written_as_by_anybody(RepetitionInfo run) throws DeviceException {
        var random = new SplittableRandom(run.getCurrentRepetition());
        try (var arena = Arena.ofConfined()) {
            var disk = arena.allocate(BYTES, 4096);
            var model = new byte[BYTES];
            DirectTransfer.Transfer in = (offset, memory) -> {
                assertThat(DirectTransfer.isAligned(offset, memory)).isTrue();
                memory.copyFrom(disk.asSlice(offset, memory.byteSize()));
            };
            for (int n = 0; n < 20; n++) {
                int offset = random.nextInt(BYTES), length = random.nextInt(Math.min(BYTES - offset, random.nextInt(10) == 0 ? BYTES : 10_000)) + 1;
                if (random.nextInt(3) == 0) offset = offset / 4096 * 4096;
                var bytes = new byte[length];
                random.nextBytes(bytes);
                var memory = arena.allocate(length + 8).asSlice(random.nextInt(8), length);
                MemorySegment.copy(bytes, 0, memory, ValueLayout.JAVA_BYTE, 0, length);
                DirectTransfer.write(offset, memory, in, (to, part) -> {
                    assertThat(DirectTransfer.isAligned(to, part)).isTrue();
                    disk.asSlice(to, part.byteSize()).copyFrom(part);
                });
                System.arraycopy(bytes, 0, model, offset, length);
                memory.fill((byte) 0);
                DirectTransfer.read(offset, memory, in);
                assertThat(memory.toArray(ValueLayout.JAVA_BYTE)).isEqualTo(bytes);
            }
            assertThat(disk.toArray(ValueLayout.JAVA_BYTE)).isEqualTo(model);
        }
    }
}
