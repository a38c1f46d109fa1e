package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.EISDIR;
import static dev.cairn.transaction.Errno.ENOENT;
import static dev.cairn.transaction.Errno.ENOTDIR;
import static dev.cairn.transaction.Errno.ESTALE;

import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Items;

/// Inode items and the two index items that go with each, always changed together.
public final class Inodes {
    /// Of items that are all key. Shared: nobody changes a value.
    public static final byte[] EMPTY = new byte[0];
    /// Inode numbers that one lock covers: see [Tx#newInodeGroup].
    public static final int GROUP = Tx.GROUP_INODES;
    /// A lock of its own costs little beside the transfer of such a file.
    private static final long LARGE_FILE_BYTES = 16 << 20;
    private static final int SECTOR_BYTES = 512, UNFINISHED_SECONDS = 60;

    /// The lock is the caller's business.
    public static Inode load(Items items, long ino) {
        var inode = loadOrNull(items, ino);
        if (inode == null) throw ESTALE.failure();
        return inode;
    }

    public static Inode loadOrNull(Items items, long ino) {
        var inode = stored(items, ino);
        return inode == null || inode.deleted() ? null : inode;
    }

    /// Also one of the deleted files. Null when there is no such item.
    public static Inode stored(Items items, long ino) {
        byte[] value = items.get(Keys.inode(ino));
        return value == null ? null : Inode.decode(ino, value);
    }

    public static Inode loadRegular(ReadTx tx, long ino) {
        var inode = load(tx, ino);
        if (inode.isDirectory()) throw EISDIR.failure();
        if (!inode.isRegular()) throw EINVAL.failure();
        return inode;
    }

    public static Inode loadDirectory(Tx tx, long ino) {
        var inode = load(tx, ino);
        if (!inode.isDirectory()) throw ENOTDIR.failure();
        return inode;
    }

    /// That there is such a directory, for who needs nothing of its inode.
    public static void requireDirectory(ReadTx tx, long ino) {
        byte[] value = tx.get(Keys.inode(ino));
        if (value == null) throw ESTALE.failure();
        if (!Inode.isDirectory(ino, value)) throw ENOTDIR.failure();
    }

    /// A directory that can get new names: one that was removed, but is still somebody's working directory, cannot.
    public static Inode loadLiveDirectory(Tx tx, long ino) {
        var inode = loadDirectory(tx, ino);
        if (inode.nlink == 0) throw ENOENT.failure();
        return inode;
    }

    public static void lockBoth(Tx tx, long a, long b, LockMode mode) {
        tx.lockInode(Math.min(a, b), mode);
        tx.lockInode(Math.max(a, b), mode);
    }

    /// The next number for a file of `dir`, whose inode remembers it and has to be stored. A directory is the first of its inode
    /// group and its files follow it there, so one lock covers them all, and mounts that work in different directories never
    /// meet. One with more files takes another group for the next thousand, and each mount that makes files there has its own.
    ///
    /// A file also begins a group if its predecessor is large, or another mount may still be writing that one. Machines that transfer the
    /// two files would otherwise hand one lock back and forth.
    public static long numberOfFile(Tx tx, Inode dir, Time now) {
        skipLostNumbers(tx, dir);
        long ino = tx.numberOfFile(dir.ino, dir.nextFileIno, (previous, foreign) -> {
            if (previous == dir.ino) return false;
            tx.lockInode(previous, LockMode.WRITE);
            var file = loadOrNull(tx, previous);
            return file != null && file.isRegular() && (file.size >= LARGE_FILE_BYTES || (foreign && seemsUnfinished(file, now)));
        });
        dir.nextFileIno = ino + 1;
        dir.hasNumberedFile = true;
        return ino;
    }

    /// A lost transaction takes the directory's counter back, but file handles still have the numbers that it gave out. So the
    /// directory's first change after a loss leaves the rest of the group unused. The server never gives a group out twice.
    private static void skipLostNumbers(Tx tx, Inode dir) {
        if (!dir.hasNumberedFile && dir.metaSeq != tx.seq() && dir.metaSeq < tx.lossSeq()) dir.nextFileIno = 0;
    }

    /// A stream grows by whole sectors, and few finished files end at one.
    private static boolean seemsUnfinished(Inode file, Time now) {
        return file.size % SECTOR_BYTES == 0 && now.sec() - file.ctimeSec < UNFINISHED_SECONDS;
    }

    /// A new inode in `dir`, both locked, not stored yet.
    /// @param mode as asked for: umask or default ACL are applied here
    public static Inode create(Tx tx, Inode dir, long ino, int mode, Creator caller, Time now) {
        var inode = new Inode(ino);
        inode.mode = mode;
        inode.uid = caller.uid();
        inode.gid = caller.gid();
        // In a setgid directory everything belongs to the directory's group, and so it goes on below.
        if ((dir.mode & Inode.S_ISGID) != 0) {
            inode.gid = dir.gid;
            if (inode.isDirectory()) inode.mode |= Inode.S_ISGID;
        }
        inode.nlink = inode.isDirectory() ? 2 : 1;
        inode.nextPosition = inode.isDirectory() ? Directories.POSITION_FIRST : 0;
        inode.nextFileIno = inode.isDirectory() ? ino + 1 : 0;
        inode.nextXattrId = 1;
        Acls.inherit(tx, dir, inode, caller);
        inode.project = dir.project;
        inode.home = dir.ino;
        inode.atime(now);
        inode.mtimeExactly(now);
        inode.ctimeExactly(now);
        inode.crtime(now);
        return inode;
    }

    /// The first store of a new inode: nothing to move away from.
    public static void storeNew(Tx tx, Inode inode) {
        long seq = tx.seq();
        inode.metaSeq = inode.createdSeq = seq;
        tx.create(Keys.index(false, seq, inode.ino), EMPTY);
        if (inode.isRegular()) {
            inode.dataSeq = seq;
            tx.create(Keys.index(true, seq, inode.ino), EMPTY);
        }
        tx.create(Keys.inode(inode.ino), inode.encode());
        count(tx, inode);
    }

    /// Any change of an inode: its meta_seq moves to this transaction's.
    public static void store(Tx tx, Inode inode) {
        long seq = tx.seq();
        if (inode.metaSeq != seq) {
            if (inode.isDirectory()) skipLostNumbers(tx, inode);
            move(tx, false, inode.metaSeq, seq, inode.ino);
            inode.metaSeq = seq;
        }
        tx.put(Keys.inode(inode.ino), inode.encode());
        count(tx, inode);
    }

    /// What archives and readers have noted in an inode: nobody needs to look at it again.
    public static void storeUnchanged(Tx tx, Inode inode) {
        tx.put(Keys.inode(inode.ino), inode.encode());
    }

    private static void count(Tx tx, Inode inode) {
        var usage = inode.usage();
        usage.addTo(tx::add, inode.counted);
        TreeUsage.count(tx, inode, inode.counted, usage);
        inode.counted = usage;
    }

    /// A change of a regular file's contents: data_seq moves as well, and the version counts it.
    public static void storeContents(Tx tx, Inode inode) {
        S3Gateway.dropChecksums(tx, inode);
        inode.dataVersion++;
        storeDataSeq(tx, inode);
    }

    /// The operation tells its caller the file's data_version, so it is answered only when that version is committed. After a crash the
    /// count goes on from the committed version, and would give an uncommitted one to other contents. Version 0 is always an empty file.
    public static void publishVersion(ReadTx tx, Inode inode) {
        if (inode.dataVersion > 0) tx.answerAfterCommit(inode.dataSeq);
    }

    /// Says "look at the contents again" without a new version: a truncation to the size the file has already.
    public static void storeDataSeq(Tx tx, Inode inode) {
        long seq = tx.seq();
        if (inode.dataSeq != seq) {
            move(tx, true, inode.dataSeq, seq, inode.ino);
            inode.dataSeq = seq;
        }
        store(tx, inode);
    }

    private static void move(Tx tx, boolean data, long from, long to, long ino) {
        tx.delete(Keys.index(data, from, ino));
        tx.create(Keys.index(data, to, ino), EMPTY);
    }

    /// The last of an inode: its item, its index items, its place among the orphans.
    public static void remove(Tx tx, Inode inode) {
        unlist(tx, inode);
        tx.delete(Keys.inode(inode.ino));
    }

    /// It is in no index any more, and counts for nobody.
    public static void unlist(Tx tx, Inode inode) {
        tx.delete(Keys.index(false, inode.metaSeq, inode.ino));
        if (inode.isRegular()) tx.delete(Keys.index(true, inode.dataSeq, inode.ino));
        tx.delete(Keys.orphan(inode.ino));
        if (inode.dataVersion > 0) Digests.remove(tx, inode.ino);
        inode.counted.takeFrom(tx::add);
    }

    /// The first name of what was made without one: no orphan any more. Counting the link is the caller's.
    public static void named(Tx tx, Inode inode) {
        if (!inode.truncating()) tx.delete(Keys.orphan(inode.ino));
        inode.flags &= ~Inode.NAMELESS;
        inode.createdSeq = tx.seq();
    }

    private Inodes() {}
}
