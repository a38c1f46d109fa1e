package dev.cairn.filesystem.prefetch;

import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The blocks of one small file, read without a pin. `docs/design/prefetch.md` argues why [#isCurrent] admits no stale byte.
@NullMarked
final class PrefetchedFile {
    /// The kernel's read-ahead and [StreamPrefetcher] serve larger files.
    static final long BYTES_MAX = 1 << 20;

    final long ino;
    final List<Mapping> extents;
    final long bytes;
    private final Object tenure;
    private final long dataVersion;
    /// Complete before the cache has the file, and so is [#blocks].
    final List<RangeRead> reads = new ArrayList<>();
    MemorySegment blocks = MemorySegment.NULL;
    /// Guarded by the cache.
    long usedBytes;

    private PrefetchedFile(long ino, List<Mapping> extents, Object tenure, long dataVersion) {
        this.ino = ino;
        this.extents = extents;
        this.tenure = tenure;
        this.dataVersion = dataVersion;
        bytes = extents.getLast().end() * Sizes.BLOCK_BYTES;
    }

    /// Null unless the file is small, and all its blocks are online and have checksums.
    ///
    /// @param tenure of the file's lock, which the mount holds
    static @Nullable PrefetchedFile locate(ReadTx tx, long ino, Object tenure) {
        tx.lockToRead(ino);
        try {
            var inode = Inodes.loadOrNull(tx, ino);
            if (inode == null || !inode.isRegular() || inode.size == 0 || inode.size > BYTES_MAX) {
                return null;
            }
            long end = Extents.blocks(inode.size);
            var extents = new ArrayList<Mapping>();
            var walk = new Extents.Walk(tx, inode, 0);
            for (Mapping extent; (extent = walk.nextBefore(end)) != null && extent.online(); ) {
                extents.add(extent.slice(extent.first(), Math.min(end, extent.end())));
            }
            boolean isWhole = extents.stream().mapToLong(Mapping::count).sum() == end
                    && Arrays.stream(Checksums.get(tx, ino, 0, end)).allMatch(sum -> sum != Checksums.NONE);
            return isWhole ? new PrefetchedFile(ino, extents, tenure, inode.dataVersion) : null;
        } catch (Errno.Failure _) {
            // A program that reads the file hears of its lost items.
            return null;
        }
    }

    /// Whether the file has had these blocks, with these contents, from [#locate] until this plan.
    boolean isCurrent(DataPlan plan) {
        return tenure.equals(plan.tenure()) && dataVersion == plan.dataVersion();
    }

    boolean isSameAs(@Nullable PrefetchedFile other) {
        return other != null && tenure.equals(other.tenure) && dataVersion == other.dataVersion;
    }

    void copyTo(long offset, MemorySegment into) {
        into.copyFrom(blocks.asSlice(offset, into.byteSize()));
    }

    boolean isPending() {
        return !reads.stream().allMatch(RangeRead::hasEnded);
    }

    /// Returns whether all blocks have come.
    boolean await() {
        return reads.stream().allMatch(RangeRead::await);
    }
}
