package dev.cairn.fuse.transport;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.Libc;
import dev.cairn.linux.MountCalls;
import java.io.IOException;
import java.lang.foreign.Arena;
import org.junit.jupiter.api.Test;

class KernelCacheTest {
    @Test
    void a_kernel_without_epochs_is_not_sent_one() throws IOException {
        assertThat(firstNoticeBytes(43)).as("INVAL_INODE").isEqualTo(40);
        assertThat(firstNoticeBytes(44)).as("INC_EPOCH").isEqualTo(16);
    }

    private static long firstNoticeBytes(int minor) throws IOException {
        int[] pair = MountCalls.socketPair(MountCalls.SOCK_SEQPACKET);
        try (var arena = Arena.ofConfined()) {
            var cache = new KernelCache(pair[0], minor);
            cache.dropAllNames();
            cache.attributesChanged(1);
            Libc.close(pair[0]);
            return Libc.read(pair[1], arena.allocate(100), 100);
        } finally {
            Libc.close(pair[1]);
        }
    }
}
