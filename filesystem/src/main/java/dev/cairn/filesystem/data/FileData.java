package dev.cairn.filesystem.data;

import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.ENOSPC;
import static dev.cairn.transaction.Errno.ENXIO;

import dev.cairn.block.Disk;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;

/// Finds the contents of a file on the device: for reads, copies and lseek. [Writes] changes them.
public final class FileData {
    /// Of one plan; the kernel's writes are 1 MiB at most.
    static final long BYTES_PER_PLAN = 16 << 20;
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    // ---- reading

    /// Resolves a read: clipped at the end of the file, zeros for holes. EISDIR, EINVAL for what has no data.
    public static void planRead(ReadTx tx, long ino, long offset, long length, DataPlan plan) {
        if (offset < 0 || length < 0) throw EINVAL.failure();
        tx.lockToRead(ino);
        var inode = Inodes.loadRegular(tx, ino);
        plan.reset(DataPlan.Kind.READ, inode, offset);
        if (offset >= inode.size || length == 0) return;
        plan.bytes = Math.min(inode.size - offset, Math.min(length, BYTES_PER_PLAN));
        long first = offset / BLOCK, end = Extents.blocks(plan.end());
        var walk = new Extents.Walk(tx, inode, first);
        for (Mapping mapping; (mapping = walk.nextBefore(end)) != null; ) {
            var part = mapping.slice(Math.max(first, mapping.first()), Math.min(end, mapping.end()));
            if (part.offline()) throw part.absent(ino, part.first(), part.count(), mapping.end() - part.end());
            if (part.online()) plan.stored.add(part);
            plan.extentsSeq = Math.max(plan.extentsSeq, walk.committedSeq() == 0 ? ReadStamp.UNCOMMITTED : walk.committedSeq());
        }
        if (plan.stored.isEmpty()) return;
        if (plan.bytes >= Disk.STREAM_READ_BYTES) Checksums.prefetch(tx, inode, first, end);
        plan.sums = Checksums.get(tx, ino, first, end);
        plan.tenure = tx.tenure(ino);
        plan.pin(tx.pinToRead());
    }

    /// Null when the volume is full.
    static Extent reserve(Tx tx, long count, Preallocation.Wish wish) {
        try {
            var extent = tx.reserveData(count, wish.goal(), wish.lead(), wish.room());
            if (extent.count() > count || extent.start() == 0)
                throw new IllegalStateException("asked for %d blocks, got %s".formatted(count, extent));
            return extent;
        } catch (Errno.Failure failure) {
            if (failure.errno() != ENOSPC) throw failure;
            return null;
        }
    }

    // ---- copying

    /// The next stretch of a copy from `offset` on: a plan to read up to `bytesMax` bytes of data; or, without segments, a
    /// hole of [DataPlan#bytes] bytes, for [Allocation#planZero] and [Allocation#copyHole] at the other end; or no bytes at the end of the
    /// file.
    public static void planCopy(ReadTx tx, long ino, long offset, long length, long bytesMax, DataPlan plan) {
        if (offset < 0 || length < 0) throw EINVAL.failure();
        tx.lockToRead(ino);
        var inode = Inodes.loadRegular(tx, ino);
        plan.reset(DataPlan.Kind.READ, inode, offset);
        if (offset >= inode.size || length == 0) return;
        long end = length > inode.size - offset ? inode.size : offset + length;
        long dataAt = end, dataEnd = end;
        var walk = new Extents.Walk(tx, inode, offset / BLOCK);
        for (Mapping mapping; (mapping = walk.next()) != null && mapping.first() * BLOCK < end; ) {
            boolean data = mapping.online() || mapping.offline();
            if (dataAt == end && data) dataAt = Math.max(offset, mapping.first() * BLOCK);
            else if (dataAt == end) continue;
            else if (!data || mapping.first() * BLOCK > dataEnd) break;
            dataEnd = Math.min(end, mapping.end() * BLOCK);
            if (dataEnd - offset >= bytesMax) break;
        }
        if (dataAt > offset) plan.bytes = dataAt - offset;
        else planRead(tx, ino, offset, Math.min(bytesMax, dataEnd - offset), plan);
    }

    // ---- lseek

    /// @param whence [Flags#SEEK_DATA] or [Flags#SEEK_HOLE]. ENXIO beyond the end.
    public static long lseek(ReadTx tx, long ino, long offset, int whence) {
        if (whence != Flags.SEEK_DATA && whence != Flags.SEEK_HOLE) throw EINVAL.failure();
        tx.lockToRead(ino);
        var inode = Inodes.loadRegular(tx, ino);
        if (offset < 0 || offset >= inode.size) throw ENXIO.failure();
        var walk = new Extents.Walk(tx, inode, offset / BLOCK);
        long at = offset;
        for (Mapping mapping; (mapping = walk.next()) != null && at < inode.size; ) {
            // Archived data is data, wherever it is just now.
            boolean data = mapping.online() || mapping.offline();
            if (whence == Flags.SEEK_DATA) {
                if (!data) continue;
                at = Math.max(at, mapping.first() * BLOCK);
                if (at < inode.size) return at;
                break;
            }
            if (!data || mapping.first() * BLOCK > at) return at;
            at = mapping.end() * BLOCK;
        }
        if (whence == Flags.SEEK_DATA) throw ENXIO.failure();
        return Math.min(at, inode.size);
    }

    @FunctionalInterface
    public interface ExtentSink {
        /// @param place on the data device; of what is offline, the data_version that the contents had
        /// @return false when there is no room for it
        boolean extent(long logical, long place, long count, boolean unwritten, boolean offline);
    }

    /// Delivers a file's extents, in blocks, from the one that covers or follows `firstBlock`.
    public static void mapExtents(ReadTx tx, long ino, long firstBlock, ExtentSink sink) {
        tx.lockToRead(ino);
        var inode = Inodes.loadRegular(tx, ino);
        if (firstBlock < 0 || firstBlock > Extents.BLOCKS_MAX) throw EINVAL.failure();
        var walk = new Extents.Walk(tx, inode, firstBlock);
        for (Mapping mapping; (mapping = walk.next()) != null; )
            if (!sink.extent(mapping.first(), mapping.place(), mapping.count(), mapping.unwritten(), mapping.offline())) return;
    }

    private FileData() {}
}
