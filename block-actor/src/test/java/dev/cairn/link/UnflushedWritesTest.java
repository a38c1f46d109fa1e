package dev.cairn.link;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceOperation.Verify;
import dev.cairn.block.TestSeeds;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class UnflushedWritesTest {
    private static final int BLOCK = 4096;
    private static final int BLOCKS = 16;

    private UnflushedWrites writes = new UnflushedWrites();
    private byte[] device = new byte[BLOCKS * BLOCK];

    private void write(long incarnation, int offset, byte... bytes) {
        System.arraycopy(bytes, 0, device, offset, bytes.length);
        writes.acknowledged(incarnation, offset, MemorySegment.ofArray(bytes));
    }

    private boolean isIntact(long incarnation) {
        return writes.inDoubt(incarnation, writes.flushBegins()).stream().allMatch(range -> range.equals(Verify.range(
                range.getByteOffset(), MemorySegment.ofArray(device).asSlice(range.getByteOffset(), range.getBytes()))));
    }

    @Test
    void a_flush_vouches_only_for_the_writes_of_its_own_incarnation() {
        write(1, 0, (byte) 1);
        assertThat(writes.vouches(1, writes.flushBegins())).isTrue();
        write(2, 1, (byte) 1);
        assertThat(writes.vouches(2, writes.flushBegins())).isFalse();
    }

    @Test
    void a_new_start_harms_nobody_whose_writes_were_flushed() {
        write(1, 0, (byte) 1);
        writes.forget(writes.flushBegins());
        write(2, 1, (byte) 1);
        assertThat(writes.vouches(2, writes.flushBegins())).isTrue();
    }

    @Test
    void a_write_during_the_flush_waits_for_the_next_one() {
        long mark = writes.flushBegins();
        write(1, 0, (byte) 1);
        writes.forget(mark);
        assertThat(writes.vouches(2, writes.flushBegins())).isFalse();
    }

    /// Files get whole blocks, and appends into the zeros of their last block.
    @Tag("simulation")
    @Test
    void verification_passes_when_all_bytes_survived_and_fails_when_any_byte_did_not() {
        for (int seed : TestSeeds.chosenOr(0, 99).toArray()) {
            var random = new SplittableRandom(seed);
            writes = new UnflushedWrites();
            device = new byte[BLOCKS * BLOCK];
            for (int block = 0; block < BLOCKS; block++) {
                int used = random.nextInt(BLOCK + 1);
                write(1, block * BLOCK, Arrays.copyOf(bytes(random, used), BLOCK));
                while (used < BLOCK && random.nextBoolean()) {
                    var more = bytes(random, 1 + random.nextInt(BLOCK - used));
                    write(1, block * BLOCK + used, more);
                    used += more.length;
                }
            }
            assertThat(isIntact(2)).as("seed %d", seed).isTrue();
            device[random.nextInt(device.length)] ^= 1;
            assertThat(isIntact(2)).as("seed %d", seed).isFalse();
        }
    }

    /// Half of the bytes are zero, so that contents can look like padding.
    private static byte[] bytes(SplittableRandom random, int count) {
        var bytes = new byte[count];
        for (int i = 0; i < count; i++) bytes[i] = (byte) random.nextInt(2);
        return bytes;
    }
}
