package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EFBIG;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.EISDIR;

import dev.cairn.filesystem.values.KillPriv;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.SpaceReport;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Tx;
import java.util.Arrays;

/// getattr, setattr, and the size of files.
///
/// Cutting a file persists its new size together with TRUNCATING, then frees the blocks behind it in bounded steps. A
/// crash between two steps leaves a short file with blocks behind its end, which nobody can see: reads stop at the size,
/// and whatever would make the file longer finishes the steps first. Until the last step it is listed with the orphans, so
/// that the next mount goes on with it.
public final class Attributes {
    /// Extents freed by one operation: few enough not to hold up the others, enough to make the commit worth it.
    public static final int EXTENTS_PER_STEP = 1000;
    private static final long BLOCK = Sizes.BLOCK_BYTES;

    /// As [#get], for a caller that is told the data_version: the operation is answered only when that version is committed.
    public static Inode getWithVersion(ReadTx tx, long ino) {
        var inode = get(tx, ino);
        Inodes.publishVersion(tx, inode);
        return inode;
    }

    /// ESTALE when there is no such inode (any more): numbers are never used again.
    public static Inode get(ReadTx tx, long ino) {
        tx.lockToRead(ino);
        return Inodes.load(tx, ino);
    }

    public static Inode getOrNull(ReadTx tx, long ino) {
        tx.lockToRead(ino);
        return Inodes.loadOrNull(tx, ino);
    }

    /// AGAIN only when the size grows while an earlier truncation is still freeing blocks. After DONE, when the inode
    /// (see getattr) is [Inode#truncating], call [#truncateStep] until it says so, in the background: nobody waits for it.
    public static Outcome set(Tx tx, long ino, SetAttr change, Time now) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.load(tx, ino);
        if (change.equals(SetAttr.NONE) || change.onlyTakesPrivileges() && isForTheWriteToCome(inode, change.killPriv())) return Outcome.DONE;
        Retention.requireChangeable(tx, inode);
        if (change.size() != null) {
            long size = change.size();
            if (inode.isDirectory()) throw EISDIR.failure();
            if (!inode.isRegular() || size < 0) throw EINVAL.failure();
            if (size > Sizes.FILE_BYTES_MAX) throw EFBIG.failure();
            if (size > inode.size && inode.truncating()) {
                step(tx, inode);
                return Outcome.AGAIN;
            }
        }
        int modeBefore = inode.mode, xattrsBefore = inode.xattrs;
        if (change.mode() != null) {
            inode.mode = inode.mode & Inode.S_IFMT | change.mode() & Inode.PERMISSIONS;
            Acls.followMode(tx, inode);
        }
        killPriv(inode, change.killPriv());      // while the group is the old one
        if (change.uid() != null) inode.uid = change.uid();
        if (change.gid() != null) inode.gid = change.gid();
        // Capabilities go whoever it is, unlike suid and sgid, which stay when a privileged caller does it.
        if (change.killPriv() != null || change.size() != null || change.uid() != null || change.gid() != null)
            Xattrs.dropCapability(tx, inode);
        boolean sized = change.size() != null, resized = sized && change.size() != inode.size;
        if (!resized && change.onlyTruncatesByName()) {
            boolean less = inode.mode != modeBefore || inode.xattrs != xattrsBefore;
            if (less) inode.changed(now);
            if (cutBehindEnd(tx, inode) || less) Inodes.store(tx, inode);
            return Outcome.DONE;
        }
        if (!sized) inode.changed(now);
        else {
            long size = change.size();
            inode.touched(now);
            if (size > inode.size) extend(tx, inode, size);
            else if (size < inode.size) cut(tx, inode, size);
            else cutBehindEnd(tx, inode);
        }
        if (change.atime() != null) inode.atime(change.atime());
        if (change.mtime() != null) inode.mtimeExactly(change.mtime());
        if (change.ctime() != null) inode.ctimeExactly(change.ctime());
        if (resized) Inodes.storeContents(tx, inode);
        else if (sized) Inodes.storeDataSeq(tx, inode);
        else Inodes.store(tx, inode);
        return Outcome.DONE;
    }

    /// What these count for from now on, and what is made in those of them that are directories. Those that are gone are passed over.
    /// stat(2) does not show it: ctime stays, and so does what the kernel has cached.
    public static void setProject(Tx tx, long[] inos, long project) {
        long[] sorted = inos.clone();
        Arrays.sort(sorted);
        for (long ino : sorted) {
            tx.lockInode(ino, LockMode.WRITE);
            var inode = Inodes.loadOrNull(tx, ino);
            if (inode == null || inode.project == project) continue;
            Retention.requireChangeable(tx, inode);
            inode.project = project;
            Inodes.store(tx, inode);
        }
    }

    /// As seen from a file: where its project has a limit, that is all there is.
    public static SpaceReport space(ReadTx tx, long ino) {
        var space = tx.space();
        // The inode's lock may be another machine's.
        if (!tx.hasLimits()) return space;
        tx.lockToRead(ino);
        var inode = Inodes.loadOrNull(tx, ino);
        var limited = inode == null ? null : tx.limited(new Total(Kind.PROJECT, inode.project));
        if (limited == null || limited.getLimits().getHardBlocks() == 0) return space;
        long total = limited.getLimits().getHardBlocks(), used = limited.getCounts(Total.ONLINE) + limited.getCounts(Total.OFFLINE);
        return space.toBuilder().clearReturning().setData(space.getData().toBuilder().setTotal(total).setUsed(used)
                .setFree(Math.min(space.getData().getFree(), Math.max(0, total - used)))).build();
    }

    private static final long DAY_SECONDS = 86_400;
    /// Reading takes a lock from other machines for the access time's sake at most so often: each time costs them a commit, and
    /// what one machine writes and others read would change hands all the time.
    private static final long ACCESS_SHARED_SECONDS = 60;

    /// Whether reading the inode at this time is to be followed by [#noteAccess]: by the rule of relatime. False while there
    /// is no metadata left, so that readers of a full volume do not fill its reserve.
    ///
    /// Reading from the kernel's cache is not seen: access times tell when something was last asked for, not each use.
    public static boolean accessDue(Tx tx, long ino, long nowSeconds) {
        tx.lockToRead(ino);
        var inode = Inodes.loadOrNull(tx, ino);
        return inode != null && accessDue(inode, nowSeconds)
                && (tx.holdsToWrite(ino) || nowSeconds - inode.atimeSec >= ACCESS_SHARED_SECONDS)
                && tx.space().getMetadata().getFree() > 0;
    }

    /// As relatime has it: whether reading the inode now is to be noted, because it changed after it was last read, or a day
    /// has passed since.
    private static boolean accessDue(Inode inode, long nowSeconds) {
        return olderOrSame(inode, inode.mtimeSec, inode.mtimeNsec) || olderOrSame(inode, inode.ctimeSec, inode.ctimeNsec)
                || nowSeconds - inode.atimeSec >= DAY_SECONDS;
    }

    private static boolean olderOrSame(Inode inode, long sec, int nsec) {
        return inode.atimeSec < sec || inode.atimeSec == sec && inode.atimeNsec <= nsec;
    }

    /// Whether a read on a read-only mount should move the access time. That takes the lock from all mounts, so it is only for files
    /// that a tier may release: those have a hidden place in an index. A young file is due sooner, because it may be released soon.
    public static boolean accessDueForTier(ReadTx tx, long ino, long nowSeconds) {
        tx.lockToRead(ino);
        var inode = Inodes.loadOrNull(tx, ino);
        return inode != null && inode.isRegular() && inode.xattrs > 0
                && nowSeconds - inode.atimeSec >= Math.clamp((nowSeconds - inode.crtimeSec) / 4, 1, DAY_SECONDS)
                && Xattrs.notes(tx, inode).stream().anyMatch(note -> note.tags().position() != null);
    }

    /// As [#noteAccess], for a read on a read-only mount. Returns whether the time has moved.
    public static boolean noteAccessForTier(Tx tx, long ino, Time now) {
        if (!accessDueForTier(tx, ino, now.sec()) || tx.space().getMetadata().getFree() == 0) return false;
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.load(tx, ino);
        inode.atime(now);
        Inodes.storeUnchanged(tx, inode);
        return true;
    }

    /// Sets atime. That is no change of the inode: ctime and meta_seq stay, so archives do not look again at a file that was only read.
    public static void noteAccess(Tx tx, long ino, Time now) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadOrNull(tx, ino);
        if (inode == null || !accessDue(inode, now.sec())) return;
        inode.atime(now);
        Inodes.storeUnchanged(tx, inode);
    }

    private static boolean isForTheWriteToCome(Inode inode, KillPriv by) {
        return !by.mayChangeMode(inode.uid) && modeWithout(inode, by) != inode.mode;
    }

    public static void killPriv(Inode inode, KillPriv by) {
        if (by == null) return;
        int mode = modeWithout(inode, by);
        if (mode == inode.mode) return;
        inode.mode = mode;
        by.tookAway();
    }

    private static int modeWithout(Inode inode, KillPriv by) {
        if (inode.isDirectory()) return inode.mode;
        int mode = inode.mode & ~Inode.S_ISUID;
        if ((mode & Inode.S_ISGID) == 0) return mode;
        // Without group execution the bit is no privilege (it once meant mandatory locking); a member leaves it.
        return (mode & Inode.S_IXGRP) != 0 || !by.isMember(inode.gid) ? mode & ~Inode.S_ISGID : mode;
    }

    /// Makes a file longer without writing: see [Inode#zeroFrom]. Only when it is not TRUNCATING.
    public static void extend(Tx tx, Inode inode, long size) {
        if (inode.zeroFrom == 0 && inode.size % BLOCK != 0) {
            Extents.requireContents(tx, inode, inode.size / BLOCK);
            inode.zeroFrom = inode.size;
        }
        inode.size = size;
    }

    private static void cut(Tx tx, Inode inode, long size) {
        inode.size = size;
        if (!Checksums.areKept(tx)) tx.cut(inode.ino);
        // Behind the end there is nothing to promise about what a block holds.
        if (inode.zeroFrom >= size) inode.zeroFrom = 0;
        freeBehindEnd(tx, inode, 0);
    }

    /// What was allocated beyond the end goes with a truncation, also with one to the size that the file has.
    ///
    /// @return whether there was anything
    private static boolean cutBehindEnd(Tx tx, Inode inode) {
        if (Extents.atOrAfter(tx, inode, Extents.blocks(inode.size)) == null) return false;
        cut(tx, inode, inode.size);
        return true;
    }

    /// @param from where the step before ended, or 0
    /// @return where the next one goes on, or STEPS_DONE
    private static long freeBehindEnd(Tx tx, Inode inode, long from) {
        long keep = Extents.blocks(inode.size);
        long done = Extents.free(tx, inode, Math.max(keep, from), Extents.BLOCKS_MAX, EXTENTS_PER_STEP);
        boolean all = done == Extents.BLOCKS_MAX;
        // Between two steps others may have ended this truncation, made the file longer and cut it again: that nothing is left
        // is known to a step that has looked from the end on.
        boolean was = inode.truncating();
        // A file without a name is listed with the orphans already, and stays so.
        boolean named = inode.nlink > 0;
        if (all && from <= keep) {
            inode.flags &= ~Inode.TRUNCATING;
            if (was && named) tx.delete(Keys.orphan(inode.ino));
            return Outcome.STEPS_DONE;
        }
        inode.flags |= Inode.TRUNCATING;
        if (!was && named) tx.create(Keys.orphan(inode.ino), Inodes.EMPTY);
        return all ? 0 : done;
    }

    /// One step of a truncation, stored.
    public static void step(Tx tx, Inode inode) {
        freeBehindEnd(tx, inode, 0);
        Inodes.store(tx, inode);
    }

    /// Frees a bounded number of blocks beyond the end of a truncated file.
    /// @param from 0, or where the step before said to go on: what it deleted need not be passed again
    /// @return where the next step goes on; [Outcome#STEPS_DONE] when there is nothing left
    public static long truncateStep(Tx tx, long ino, long from) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadOrNull(tx, ino);
        if (inode == null || !inode.truncating()) return Outcome.STEPS_DONE;
        long next = freeBehindEnd(tx, inode, from);
        Inodes.store(tx, inode);
        return next;
    }

    private Attributes() {}
}
