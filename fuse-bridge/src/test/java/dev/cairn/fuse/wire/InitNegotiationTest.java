package dev.cairn.fuse.wire;

import static dev.cairn.fuse.wire.FuseProtocol.*;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.junit.jupiter.api.Test;

final class InitNegotiationTest {
    private final MemorySegment in = Arena.ofAuto().allocate(64), out = Arena.ofAuto().allocate(80);

    private InitNegotiation negotiate(int major, int minor, long flags, CachePolicy cache) throws IOException {
        in.set(U32, INIT_IN_MAJOR, major);
        in.set(U32, INIT_IN_MINOR, minor);
        in.set(U32, INIT_IN_MAX_READAHEAD, 128 << 10);
        in.set(U32, INIT_IN_FLAGS, (int) flags);
        in.set(U32, INIT_IN_FLAGS2, (int) (flags >>> 32));
        return InitNegotiation.of(in, 0, 64, cache, false, false, false);
    }

    @Test
    void the_smaller_minor_is_spoken() throws IOException {
        assertThat(negotiate(7, 99, -1, CachePolicy.exclusive()).minor()).isEqualTo(45);
        assertThat(negotiate(7, 31, -1, CachePolicy.exclusive()).minor()).isEqualTo(31);
    }

    @Test
    void an_old_kernel_or_another_major_is_refused_with_a_reason() {
        assertThatThrownBy(() -> negotiate(7, 30, -1, CachePolicy.exclusive())).isInstanceOf(IOException.class)
                .hasMessage("the kernel speaks FUSE 7.30; Cairn needs at least 7.31 (Linux 5.4)");
        assertThatThrownBy(() -> negotiate(8, 0, -1, CachePolicy.exclusive())).isInstanceOf(IOException.class);
        assertThatThrownBy(() -> InitNegotiation.of(in, 0, 12, CachePolicy.exclusive(), false, false, false))
                .isInstanceOf(IOException.class);
    }

    @Test
    void nothing_is_asked_that_the_kernel_does_not_offer() throws IOException {
        long offered = BIG_WRITES | ASYNC_DIO | WRITEBACK_CACHE;
        assertThat(negotiate(7, 45, offered, CachePolicy.exclusive()).flags()).isEqualTo(BIG_WRITES | ASYNC_DIO);
    }

    @Test
    void never_writeback_and_pages_are_dropped_on_remote_changes_only_where_there_are_any() throws IOException {
        var alone = negotiate(7, 45, -1, CachePolicy.exclusive());
        var shared = negotiate(7, 45, -1, CachePolicy.shared(() -> 0));
        assertThat(alone.has(WRITEBACK_CACHE) || shared.has(WRITEBACK_CACHE)).isFalse();
        assertThat(alone.has(EXPLICIT_INVAL_DATA)).isTrue();
        assertThat(alone.has(AUTO_INVAL_DATA)).isFalse();
        assertThat(shared.has(EXPLICIT_INVAL_DATA)).isFalse();
        assertThat(shared.has(AUTO_INVAL_DATA)).isTrue();
    }

    @Test
    void syncfs_is_taken_where_the_kernel_offers_it() throws IOException {
        negotiate(7, 47, INIT_EXT | 1L << 44, CachePolicy.exclusive()).write(out, 0);
        assertThat(out.get(U32, INIT_OUT_FLAGS2)).isEqualTo(1 << 12);
    }

    @Test
    void the_reply_fills_its_struct() throws IOException {
        out.fill((byte) 0x55);
        assertThat(negotiate(7, 40, -1, CachePolicy.exclusive()).write(out, 16)).isEqualTo(64);
        assertThat(out.get(U32, 16 + INIT_OUT_MINOR)).isEqualTo(40);
        assertThat(out.get(U32, 16 + INIT_OUT_MAX_READAHEAD)).isEqualTo(128 << 10);
        assertThat(out.get(U32, 16 + INIT_OUT_MAX_WRITE)).isEqualTo(1 << 20);
        assertThat(out.get(U16, 16 + INIT_OUT_MAX_PAGES)).isEqualTo((short) 256);
        assertThat(out.get(U64, 16 + INIT_OUT_BYTES - 8)).isZero();
        assertThat(out.get(U64, 0)).isEqualTo(0x5555555555555555L);
    }
}
