package dev.cairn.filesystem.prefetch;

import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.ReadStamp;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.replication.io.TransferMemory;
import java.lang.foreign.MemorySegment;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A range of a large file that is read ahead of a program, without a pin. The lock of [StreamPrefetcher] guards it, except for the
/// bytes, which belong to the fetching thread until [#arrived] completes.
@NullMarked
final class StreamPiece {
    final StreamPredictor.File file;
    final long offset;
    final long bytes;
    /// Whether the bytes have come.
    final CompletableFuture<Boolean> arrived = new CompletableFuture<>();
    /// Its stream, the fetching thread, and the reads that copy from it.
    int holders;
    long usedBytes;
    private @Nullable ReadStamp stamp;
    private TransferMemory memory = TransferMemory.NONE;

    StreamPiece(StreamPredictor.File file, long offset, long bytes) {
        this.file = file;
        this.offset = offset;
        this.bytes = bytes;
    }

    long end() {
        return offset + bytes;
    }

    /// Returns the memory for the transfer, or null if the piece has been cancelled.
    @Nullable MemorySegment begin(DataPlan plan) {
        if (arrived.isDone()) {
            return null;
        }
        memory = new TransferMemory(Math.ceilDiv(bytes, Sizes.BLOCK_BYTES) * Sizes.BLOCK_BYTES);
        stamp = ReadStamp.of(plan);
        return memory.segment();
    }

    /// Has no effect once the transfer has begun.
    void cancel() {
        if (stamp == null) {
            arrived.complete(false);
        }
    }

    /// Whether the transfer has begun, and the file has had the same blocks with the same contents from then until this plan.
    boolean isCurrent(DataPlan plan) {
        return stamp != null && stamp.isOfSameBlocksAs(plan);
    }

    /// Copies what the piece has of the blocks that begin at this offset of the file.
    void copyTo(long blocksOffset, MemorySegment blocks) {
        long from = Math.max(offset, blocksOffset);
        long end = Math.min(offset + memory.segment().byteSize(), blocksOffset + blocks.byteSize());
        if (from < end) {
            MemorySegment.copy(memory.segment(), from - offset, blocks, from - blocksOffset, end - from);
        }
    }

    void free() {
        memory.close();
        memory = TransferMemory.NONE;
    }
}
