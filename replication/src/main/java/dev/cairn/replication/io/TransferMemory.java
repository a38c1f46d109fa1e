package dev.cairn.replication.io;

import dev.cairn.util.DirectBuffers;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import java.lang.foreign.MemorySegment;

/// Memory for transfers that may be abandoned. It lives until its owner and each of its transfers have closed it.
public final class TransferMemory implements AutoCloseable {
    /// Has no bytes, and may be closed any number of times.
    public static final TransferMemory NONE = new TransferMemory(0);

    /// A read past the page cache needs aligned memory.
    private static final int ALIGNMENT = 4096;

    private final ByteBuf buffer;
    private final MemorySegment segment;

    public TransferMemory(long bytes) {
        buffer = bytes == 0 ? Unpooled.EMPTY_BUFFER : DirectBuffers.POOL.directBuffer(Math.toIntExact(bytes + ALIGNMENT));
        var whole = MemorySegment.ofBuffer(buffer.nioBuffer(0, buffer.capacity()));
        segment = bytes == 0 ? whole : whole.asSlice(Math.floorMod(-whole.address(), ALIGNMENT), bytes);
    }

    public MemorySegment segment() {
        return segment;
    }

    void retain() {
        buffer.retain();
    }

    @Override
    public void close() {
        buffer.release();
    }
}
