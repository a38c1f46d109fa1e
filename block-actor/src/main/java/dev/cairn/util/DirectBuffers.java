package dev.cairn.util;

import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.PooledByteBufAllocator;

/// The one pool of direct memory for frames and transfers, whose buffers are a little larger than 1 MiB.
///
/// Netty's adaptive allocator does not pool such buffers. Its default pool holds three of them in a chunk and frees each chunk that
/// becomes empty, so a stream would allocate and zero new memory all the time.
public final class DirectBuffers {
    private static final int PAGE_BYTES = 8192;
    /// A chunk has 2^11 pages, which is 16 MiB.
    private static final int CHUNK_ORDER = 11;
    private static final int ARENAS = Math.ceilDiv(Runtime.getRuntime().availableProcessors(), 8);

    public static final ByteBufAllocator POOL = new PooledByteBufAllocator(true, 0, ARENAS, PAGE_BYTES, CHUNK_ORDER,
            PooledByteBufAllocator.defaultSmallCacheSize(), PooledByteBufAllocator.defaultNormalCacheSize(), false);

    private DirectBuffers() {}
}
