package dev.cairn.chunks;

import dev.cairn.block.DirectBuffers;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.lang.foreign.MemorySegment;

/// Memory for transfers that may be abandoned. It lives until its owner and each of its transfers have closed it.
final class TransferMemory implements AutoCloseable {
    /// A read past the page cache needs aligned memory.
    private static final int ALIGNMENT = 4096;

    private final ByteBuf buffer;
    private final int bytes;

    /// @param bytes 0 for flushes and discards
    TransferMemory(long bytes) {
        this.bytes = Math.toIntExact(bytes);
        buffer = bytes == 0 ? Unpooled.EMPTY_BUFFER : DirectBuffers.POOL.directBuffer(this.bytes + ALIGNMENT);
    }

    MemorySegment segment() {
        var whole = MemorySegment.ofBuffer(buffer.nioBuffer(0, buffer.capacity()));
        return whole.asSlice(Math.floorMod(-whole.address(), ALIGNMENT), bytes);
    }

    void retain() {
        buffer.retain();
    }

    @Override
    public void close() {
        buffer.release();
    }
}
