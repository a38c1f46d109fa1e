package dev.cairn.filesystem.names;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Checksums;
import dev.cairn.filesystem.Extents;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import java.util.Arrays;

/// Inodes without names, from the last unlink (or from birth: O_TMPFILE) until their last user has gone; and files that are
/// being cut, until all behind their end is freed. The orphan item is put and deleted in the same transactions that take the
/// last name and delete the inode, or that make the first and the last step of a cut, so whoever mounts after a crash finds
/// every one. What has a copy in an archive does not go at the end, but becomes one of the [DeletedFiles].
public final class Orphans {
    /// An inode with more extents, or more items of xattrs, is not deleted together with others.
    private static final int SMALL_EXTENTS_MAX = 4, SMALL_XATTR_ITEMS_MAX = 8;
    private static final long[] NONE = {};

    /// The first orphan, or file that is being cut, whose inode number is greater than `after`, or 0.
    public static long next(Tx tx, long after) {
        if (after == -1) return 0;
        var cursor = tx.scan(Keys.orphan(after + 1), Keys.orphan(-1)).withLost();
        return cursor.next() ? cursor.key().first() : 0;
    }

    /// Frees a bounded part of an inode without names. Only when nobody uses it any more.
    /// @param from 0, or where the step before said to go on: what it deleted need not be passed again
    /// @return where the next step goes on; [Outcome#STEPS_DONE] when it is gone (or was, or has a name again), or waits with the deleted
    ///         files
    public static long deleteStep(Tx tx, long ino, long from) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadOrNull(tx, ino);
        return inode == null || inode.nlink > 0 ? Outcome.STEPS_DONE : deleteStep(tx, inode, from);
    }

    /// Whether what [#next] found is a file that is being cut: then it goes on with [Attributes#truncateStep], and must not be deleted.
    public static boolean isNamed(Tx tx, long ino) {
        tx.lockInode(ino, LockMode.READ);
        var inode = Inodes.loadOrNull(tx, ino);
        return inode != null && inode.nlink > 0;
    }

    /// Frees inodes without names, as [#deleteStep], but in one operation; only those that consist of few items, ten or so.
    /// @return the others, to be freed in steps; empty when there are none
    public static long[] deleteSmall(Tx tx, long[] inos) {
        var left = NONE;
        for (long ino : inos) {
            tx.lockInode(ino, LockMode.WRITE);
            var inode = Inodes.loadOrNull(tx, ino);
            if (inode == null || inode.nlink > 0) continue;
            if (inode.extents <= SMALL_EXTENTS_MAX && inode.onlineBlocks <= SMALL_EXTENTS_MAX * Checksums.GROUP_BLOCKS
                    && Xattrs.areFew(tx, inode, SMALL_XATTR_ITEMS_MAX) && deleteStep(tx, inode, 0) == Outcome.STEPS_DONE) continue;
            left = Arrays.copyOf(left, left.length + 1);
            left[left.length - 1] = ino;
        }
        return left;
    }

    private static long deleteStep(Tx tx, Inode inode, long from) {
        boolean atXattrs = from < 0;
        if (inode.isRegular() && !atXattrs) {
            long done = Extents.free(tx, inode, from, Extents.BLOCKS_MAX, Attributes.EXTENTS_PER_STEP);
            boolean all = done == Extents.BLOCKS_MAX;
            if (!all || from > 0 && inode.extents > 0) {
                storeHalf(tx, inode);
                return all ? 0 : done;
            }
        }
        if (!atXattrs && DeletedFiles.keep(tx, inode)) return Outcome.STEPS_DONE;
        long next = Xattrs.deleteStep(tx, inode, atXattrs ? from : 0);
        if (next != Outcome.STEPS_DONE) {
            storeHalf(tx, inode);
            return next;
        }
        if (inode.isSymlink()) tx.delete(Keys.symlink(inode.ino));
        Inodes.remove(tx, inode);
        return Outcome.STEPS_DONE;
    }

    /// As [#deleteStep] for a regular file that nobody can read any more, but leaves the inode to those who still know it.
    static long emptyStep(Tx tx, Inode inode, long from) {
        long done = Extents.free(tx, inode, from, Extents.BLOCKS_MAX, Attributes.EXTENTS_PER_STEP);
        storeHalf(tx, inode);
        return done == Extents.BLOCKS_MAX ? Outcome.STEPS_DONE : done;
    }

    // Half deleted it is an empty file: nothing that is left may lead to what has been freed.
    private static void storeHalf(Tx tx, Inode inode) {
        inode.flags &= ~Inode.NAMELESS;
        if (inode.isRegular()) {
            inode.size = 0;
            inode.zeroFrom = 0;
            inode.flags |= Inode.TRUNCATING;
        }
        Inodes.store(tx, inode);
    }

    private Orphans() {}
}
