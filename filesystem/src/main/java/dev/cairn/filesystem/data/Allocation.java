package dev.cairn.filesystem.data;

import static dev.cairn.transaction.Errno.EFBIG;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.EISDIR;
import static dev.cairn.transaction.Errno.ENODEV;
import static dev.cairn.transaction.Errno.ENOSPC;
import static dev.cairn.transaction.Errno.EOPNOTSUPP;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Mapping;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import java.util.ArrayList;

/// fallocate. Whole blocks are mapped or unmapped here. Before that, a write of zeros clears the ends of a punched or zeroed range
/// that share a block with other data ([#planZero]).
public final class Allocation {
    /// Extents looked at or reserved by one operation.
    private static final int EXTENTS_PER_STEP = 256;
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    private static void check(int mode, long offset, long length) {
        if (offset < 0 || length <= 0) throw EINVAL.failure();
        switch (mode) {
            case 0, Flags.FALLOC_KEEP_SIZE, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE,
                    Flags.FALLOC_ZERO_RANGE, Flags.FALLOC_ZERO_RANGE | Flags.FALLOC_KEEP_SIZE -> {}
            default -> throw EOPNOTSUPP.failure();
        }
        if (length > Sizes.FILE_BYTES_MAX - offset) throw EFBIG.failure();
    }

    private static Inode loadRegular(Tx tx, long ino) {
        var inode = Inodes.load(tx, ino);
        if (inode.isDirectory()) throw EISDIR.failure();
        if (!inode.isRegular()) throw ENODEV.failure();
        return inode;
    }

    /// Mode 0, [Flags#FALLOC_KEEP_SIZE], PUNCH_HOLE or ZERO_RANGE with or without KEEP_SIZE as fallocate(2) has it;
    /// EOPNOTSUPP for others. Bounded: not atomic for large ranges.
    ///
    /// @param killPriv clear suid and sgid; null: do not
    /// @return how many bytes of the range are done; less than `length`: call again for the rest (0 is possible, when
    ///         something else had to be done first)
    public static long fallocate(Tx tx, long ino, int mode, long offset, long length, Time now, KillPriv killPriv) {
        check(mode, offset, length);
        tx.lockInode(ino, LockMode.WRITE);
        var inode = loadRegular(tx, ino);
        Retention.requireChangeable(tx, inode);
        if (inode.truncating()) {
            Attributes.step(tx, inode);
            return 0;
        }
        boolean punch = (mode & Flags.FALLOC_PUNCH_HOLE) != 0, zero = (mode & Flags.FALLOC_ZERO_RANGE) != 0;
        Attributes.killPriv(inode, killPriv);
        Xattrs.dropCapability(tx, inode);
        long end = offset + length;
        // Blocks that the range has for itself. The last block of the file is one when all of its file bytes are inside.
        long ownFrom = Extents.blocks(offset), ownEnd = Math.max(ownFrom, end >= inode.size ? Extents.blocks(end) : end / BLOCK);
        if (punch) {
            // A hole within an extent makes two of one. Without a limit such holes would use up the metadata that deleting needs.
            var around = ownFrom < ownEnd ? Extents.at(tx, inode, ownFrom) : null;
            if (around != null && around.first() < ownFrom && around.end() > ownEnd && !tx.maySplitExtent()) throw ENOSPC.failure();
            long done = Extents.free(tx, inode, ownFrom, ownEnd, Attributes.EXTENTS_PER_STEP);
            inode.touched(now);
            Inodes.storeContents(tx, inode);
            return done == ownEnd ? length : done * BLOCK - offset;
        }
        // Archived contents that become zeros are as good as a hole.
        if (zero && inode.offlineBlocks > 0 && Extents.take(tx, inode, ownFrom, ownEnd, EXTENTS_PER_STEP, Mapping::offline).done() < ownEnd) {
            Inodes.storeContents(tx, inode);
            return 0;
        }
        long done = fill(tx, inode, offset / BLOCK, Extents.blocks(end), zero ? ownFrom : 0, zero ? ownEnd : 0);
        long endDone = Math.min(end, done * BLOCK);
        if ((mode & Flags.FALLOC_KEEP_SIZE) == 0 && endDone > inode.size) {
            Attributes.extend(tx, inode, endDone);
            inode.touched(now);
            Inodes.storeContents(tx, inode);
        } else if (zero) {
            inode.touched(now);
            Inodes.storeContents(tx, inode);
        } else {
            // The contents are what they were, but ext4 and XFS move mtime for any fallocate, and programs know it so.
            inode.touched(now);
            Inodes.store(tx, inode);
        }
        return endDone - offset;
    }

    /// Makes a range a hole, as far as it has blocks for itself, and the file at least so long. As bounded as [#fallocate].
    ///
    /// @return as [#fallocate]
    public static long copyHole(Tx tx, long ino, long offset, long length, Time now, KillPriv killPriv) {
        long done = fallocate(tx, ino, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE, offset, length, now, killPriv);
        var inode = loadRegular(tx, ino);
        // Not before all is punched: what a truncation has still to free is freed by then.
        if (done == length && offset + length > inode.size) Attributes.extend(tx, inode, offset + length);
        Inodes.storeContents(tx, inode);
        return done;
    }

    /// Maps what is a hole between two blocks, and takes the contents of those from `unwriteFrom` up to `unwriteEnd`.
    /// @return the block up to which it is done, always some progress
    private static long fill(Tx tx, Inode inode, long from, long end, long unwriteFrom, long unwriteEnd) {
        var found = new ArrayList<Mapping>();
        var walk = new Extents.Walk(tx, inode, from);
        long stop = end;
        for (Mapping mapping; (mapping = walk.next()) != null && mapping.first() < end; ) {
            found.add(mapping);
            if (found.size() == EXTENTS_PER_STEP) {
                stop = Math.min(end, mapping.end());
                break;
            }
        }
        long at = from, goal = 0, zeroBlocksLeft = (long) EXTENTS_PER_STEP * Checksums.GROUP_BLOCKS;
        int reserved = 0;
        for (int i = 0; at < stop; i++) {
            var mapping = i < found.size() ? found.get(i) : null;
            long holeEnd = mapping == null ? stop : Math.min(stop, mapping.first());
            while (at < holeEnd) {
                var fresh = reserved++ == EXTENTS_PER_STEP ? null : FileData.reserve(tx, holeEnd - at, new Preallocation.Wish(goal, 0, 0));
                if (fresh == null && at == from) throw ENOSPC.failure();
                if (fresh == null) return at;
                tx.referData(fresh);
                Extents.add(tx, inode, new Mapping(at, fresh.count(), fresh.start(), Extents.UNWRITTEN));
                at += fresh.count();
                goal = fresh.end();
            }
            if (mapping == null) continue;
            long cutFrom = Math.max(Math.max(at, mapping.first()), unwriteFrom);
            long cutEnd = Math.min(Math.min(stop, mapping.end()), unwriteEnd);
            // Marking the old blocks UNWRITTEN would let the next write change them while the last commit still refers to them.
            while (mapping.online() && cutFrom < cutEnd) {
                if (reserved++ == EXTENTS_PER_STEP || zeroBlocksLeft == 0) return cutFrom;
                var fresh = tx.reserveReplacement(Math.min(cutEnd - cutFrom, zeroBlocksLeft), goal);
                if (fresh == null && cutFrom == from) throw tx.lackOfData();
                if (fresh == null) return cutFrom;
                Checksums.remove(tx, inode, mapping.slice(cutFrom, cutFrom + fresh.count()));
                Extents.replace(tx, inode, new Mapping(cutFrom, fresh.count(), fresh.start(), Extents.UNWRITTEN));
                cutFrom += fresh.count();
                zeroBlocksLeft -= fresh.count();
                goal = fresh.end();
            }
            at = Math.max(at, Math.min(stop, mapping.end()));
            if (mapping.mapped()) goal = mapping.place() + mapping.count();
        }
        return at;
    }

    /// Plans zeros for the two ends of a range that share their blocks with other bytes; call it before a fallocate
    /// that punches or zeroes, and carry it out and finish it like a write (there is no buffer) if it has bytes.
    /// @param punch the range is to be a hole; otherwise zeros that keep their blocks, for which ENOSPC is said here already when
    ///              the allocation would be refused
    public static void planZero(Tx tx, long ino, long offset, long length, boolean punch, DataPlan plan) {
        if (offset < 0 || length <= 0) throw EINVAL.failure();
        if (length > Sizes.FILE_BYTES_MAX - offset) throw EFBIG.failure();
        tx.lockInode(ino, LockMode.WRITE);
        var inode = loadRegular(tx, ino);
        Retention.requireChangeable(tx, inode);
        // It would be refused afterwards, with its ends zeroed already.
        if (!punch && tx.metadataLow()) throw ENOSPC.failure();
        Writes.planZero(tx, inode, offset, offset + length, plan);
    }

    private Allocation() {}
}
