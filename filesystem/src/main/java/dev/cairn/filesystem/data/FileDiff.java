package dev.cairn.filesystem.data;

import static dev.cairn.filesystem.Checksums.GROUP_BLOCKS;

import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.DiffFileReply;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ManifestDiff;
import dev.cairn.transaction.ReadTx;
import java.util.stream.LongStream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds the blocks of a file that may differ between two snapshots, without reading them. All other blocks are proven equal, by the
/// rules that [Writes] and [Archive] keep:
///
/// * An online block can change in its place only by an append, and a snapshot keeps its place from being reused. So equal places and
///   equal [Writes#keptBytes] mean equal contents. An equal CRC proves nothing, but a different one refutes the rest.
/// * An offline block cannot change, and it names the data_version that its contents had.
/// * Within one data_version, data can only become a hole.
@NullMarked
public final class FileDiff {
    private static final int RANGES_MAX = 256;
    /// A page ends after about a second, even without a range.
    private static final int STEPS_MAX = 1 << 16;
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    private final Side before;
    private final Side after;
    /// Spares a large file the reading of the checksums that both snapshots have in the same runs.
    private final ManifestDiff checksumKeys;
    private boolean hasChecksumKey;
    private final DiffFileReply.Builder page = DiffFileReply.newBuilder();

    private static final class Side {
        final ReadTx tx;
        final Inode inode;
        final long endBlock;
        private final Extents.Walk walk;
        private @Nullable Mapping extent;

        Side(ReadTx tx, long ino, long firstBlock) {
            this.tx = tx;
            inode = Inodes.loadRegular(tx, ino);
            endBlock = Extents.blocks(inode.size);
            walk = new Extents.Walk(tx, inode, firstBlock);
            extent = walk.next();
        }

        /// Returns the blocks of one kind from `block` on. Holes, and all blocks behind the file's end, count as unwritten.
        Mapping from(long block) {
            while (extent != null && extent.end() <= block) {
                extent = walk.next();
            }
            if (extent == null || block >= endBlock) {
                return new Mapping(block, Extents.BLOCKS_MAX - block, 0, Extents.UNWRITTEN);
            }
            return extent.first() > block ? new Mapping(block, extent.first() - block, 0, Extents.UNWRITTEN)
                    : extent.slice(block, Math.min(extent.end(), endBlock));
        }
    }

    private FileDiff(ReadTx from, ReadTx to, long ino, long firstBlock) {
        before = new Side(from, ino, firstBlock);
        after = new Side(to, ino, firstBlock);
        checksumKeys = new ManifestDiff(from.committed(), to.committed(), Keys.checksums(ino, firstBlock / GROUP_BLOCKS),
                Keys.checksums(ino, Extents.BLOCKS_MAX / GROUP_BLOCKS));
        hasChecksumKey = checksumKeys.next();
    }

    /// Covers the file as `to` has it. Bytes behind its end in `from` count as zeros. ESTALE if either snapshot lacks the file.
    public static DiffFileReply page(ReadTx from, ReadTx to, long ino, long firstBlock) {
        if (firstBlock < 0 || firstBlock > Extents.BLOCKS_MAX) {
            throw Errno.EINVAL.failure();
        }
        var diff = new FileDiff(from, to, ino, firstBlock);
        long block = firstBlock;
        for (int steps = 0; block < diff.after.endBlock && steps < STEPS_MAX && diff.page.getRangesCount() < RANGES_MAX; steps++) {
            block = diff.compareFrom(block);
        }
        return diff.page.setNextBlock(block < diff.after.endBlock ? block : 0).build();
    }

    /// Returns the block up to which it has compared.
    private long compareFrom(long block) {
        var old = before.from(block);
        var now = after.from(block);
        long end = Math.min(Math.min(old.end(), now.end()), after.endBlock);
        if (isSameByVersion(old, now)) {
            return end;
        }
        if (old.online() && now.online() && old.place() == now.place()) {
            return compareInPlace(block, end);
        }
        add(block, end, now.unwritten());
        return end;
    }

    private boolean isSameByVersion(Mapping old, Mapping now) {
        if (old.unwritten() || now.unwritten() || old.isLost() || now.isLost()) {
            return old.unwritten() && now.unwritten();
        }
        return before.inode.dataVersion == after.inode.dataVersion
                || (now.offline() && (now.place() == before.inode.dataVersion || (old.offline() && old.place() == now.place())));
    }

    private long compareInPlace(long first, long end) {
        long group = first / GROUP_BLOCKS;
        long sameEnd = sameGroupsEnd(group);
        if (sameEnd > group) {
            return Math.min(end, sameEnd * GROUP_BLOCKS);
        }
        long groupEnd = Math.min(end, (group + 1) * GROUP_BLOCKS);
        try {
            long[] oldSums = Checksums.get(before.tx, before.inode.ino, first, groupEnd);
            long[] sums = Checksums.get(after.tx, after.inode.ino, first, groupEnd);
            for (int i = 0; i < sums.length; i++) {
                if (!isSameInPlace(first + i, oldSums[i], sums[i])) {
                    add(first + i, first + i + 1, false);
                }
            }
        } catch (Errno.Failure e) {
            if (e.errno() != Errno.EIO) {
                throw e;
            }
            // Without the checksums nothing is proven. Reading the blocks will show whether the newer snapshot has the damage.
            add(first, groupEnd, false);
        }
        return groupEnd;
    }

    /// A block from before format 3 has no sum until a scrub gives it one. It counts as fully written, and so takes no append.
    private boolean isSameInPlace(long block, long oldSum, long sum) {
        return Writes.keptBytes(before.inode, block, oldSum) == Writes.keptBytes(after.inode, block, sum)
                && (oldSum == sum || oldSum == Checksums.NONE || sum == Checksums.NONE);
    }

    /// Returns the end of the groups of checksums from `group` on that have the same item in both snapshots, and no block of which
    /// an inode hides a part.
    private long sameGroupsEnd(long group) {
        while (hasChecksumKey && checksumKeys.key().second() < group) {
            hasChecksumKey = checksumKeys.next();
        }
        if (checksumKeys.gapBefore()) {
            return group;
        }
        long end = !hasChecksumKey ? Extents.BLOCKS_MAX : checksumKeys.key().second() + (checksumKeys.mayDiffer() ? 0 : 1);
        return LongStream.of(before.inode.size, before.inode.zeroFrom, after.inode.size, after.inode.zeroFrom)
                .filter(offset -> offset % BLOCK != 0).map(offset -> offset / BLOCK / GROUP_BLOCKS).filter(cut -> cut >= group)
                .reduce(end, Math::min);
    }

    private void add(long first, long end, boolean hole) {
        var last = page.getRangesCount() == 0 ? null : page.getRangesBuilder(page.getRangesCount() - 1);
        if (last != null && last.getEndBlock() == first && last.getHole() == hole) {
            last.setEndBlock(end);
        } else {
            page.addRangesBuilder().setFirstBlock(first).setEndBlock(end).setHole(hole);
        }
    }
}
