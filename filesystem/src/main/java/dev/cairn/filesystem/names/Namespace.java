package dev.cairn.filesystem.names;

import static dev.cairn.transaction.Errno.EBUSY;
import static dev.cairn.transaction.Errno.EEXIST;
import static dev.cairn.transaction.Errno.EINVAL;
import static dev.cairn.transaction.Errno.EISDIR;
import static dev.cairn.transaction.Errno.EMLINK;
import static dev.cairn.transaction.Errno.ENAMETOOLONG;
import static dev.cairn.transaction.Errno.ENOENT;
import static dev.cairn.transaction.Errno.ENOSPC;
import static dev.cairn.transaction.Errno.ENOTDIR;
import static dev.cairn.transaction.Errno.ENOTEMPTY;
import static dev.cairn.transaction.Errno.EPERM;
import static dev.cairn.transaction.Errno.ESTALE;
import static dev.cairn.transaction.Errno.EXDEV;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.ProjectTop;
import dev.cairn.filesystem.Retention;
import dev.cairn.filesystem.S3Gateway;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.filesystem.values.Time;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;

/// The calls that make, find, move and remove names. A name is the raw bytes between two slashes.
public final class Namespace {
    /// The directory in the volume's root with the policies and the state of tiers.
    public static final String TIERS_HOME = ".cairn";

    public static boolean hasRoot(Tx tx) {
        tx.lockInode(Inode.ROOT_INO, LockMode.READ);
        return Inodes.loadOrNull(tx, Inode.ROOT_INO) != null;
    }

    /// Makes the root directory unless there is one. It belongs to the user who makes the volume.
    public static void makeRoot(Tx tx, Time now, int uid, int gid) {
        tx.lockInode(Inode.ROOT_INO, LockMode.WRITE);
        if (Inodes.loadOrNull(tx, Inode.ROOT_INO) != null) return;
        var root = new Inode(Inode.ROOT_INO);
        root.mode = Inode.S_IFDIR | 0755;
        root.uid = uid;
        root.gid = gid;
        root.nlink = 2;
        root.nextPosition = Directories.POSITION_FIRST;
        root.nextFileIno = Inode.ROOT_INO + 1;
        root.nextXattrId = 1;
        root.atime(now);
        root.mtimeExactly(now);
        root.ctimeExactly(now);
        root.crtime(now);
        Inodes.storeNew(tx, root);
    }

    /// The inode behind a name of a directory, `.` and `..` included. ENOENT, ENOTDIR, ENAMETOOLONG.
    public static Inode lookup(ReadTx tx, long dir, byte[] name) {
        var inode = find(tx, dir, name);
        if (inode == null) throw ENOENT.failure();
        return inode;
    }

    /// As [#lookup], but null when there is no such name. That is no surprise: the kernel asks before it makes one.
    public static Inode find(ReadTx tx, long dir, byte[] name) {
        tx.lockToRead(dir);
        if (Directories.isDot(name)) {
            var inode = Inodes.load(tx, dir);
            // By export handle: what was deleted is not to be opened again.
            if (inode.nlink == 0) throw ESTALE.failure();
            return inode;
        }
        if (Directories.isDotDot(name)) {
            Inodes.requireDirectory(tx, dir);
            long parent = Directories.parent(tx, dir);
            if (parent == 0) return null;
            tx.lockToRead(parent);
            return Inodes.load(tx, parent);
        }
        Directories.check(name);
        var entry = Directories.find(tx, dir, name);
        if (entry == null) {
            // Only now: a name that is there needs no look at the directory.
            Inodes.requireDirectory(tx, dir);
            return null;
        }
        tx.lockToRead(entry.ino());
        return target(tx, dir, entry);
    }

    private static Inode target(ReadTx tx, long dir, Entry entry) {
        var inode = Inodes.loadOrNull(tx, entry.ino());
        if (inode == null)
            throw Inode.damaged(dir, "names inode %d at position %d, which is not there".formatted(entry.ino(), entry.pos()));
        return inode;
    }

    static void checkNew(byte[] name) {
        if (Directories.isDot(name) || Directories.isDotDot(name)) throw EEXIST.failure();
        Directories.check(name);
    }

    /// A regular file. EEXIST when the name is there: the bridge looks up and answers with that one unless O_EXCL.
    public static Inode create(Tx tx, long dir, byte[] name, int mode, Creator caller, Time now) {
        return mknod(tx, dir, name, Inode.S_IFREG | mode & Inode.PERMISSIONS, 0, caller, now);
    }

    /// @param mode with the file type: regular, FIFO, socket, or device with `rdev` (as FUSE encodes it)
    public static Inode mknod(Tx tx, long dir, byte[] name, int mode, int rdev, Creator caller, Time now) {
        int type = mode & Inode.S_IFMT;
        switch (type) {
            case 0 -> mode |= Inode.S_IFREG;
            case Inode.S_IFREG, Inode.S_IFIFO, Inode.S_IFSOCK, Inode.S_IFCHR, Inode.S_IFBLK -> {}
            default -> throw EINVAL.failure();
        }
        var inode = newInode(tx, dir, name, mode, caller, now);
        if (type == Inode.S_IFCHR || type == Inode.S_IFBLK) inode.rdev = rdev;
        Inodes.storeNew(tx, inode);
        return inode;
    }

    public static Inode mkdir(Tx tx, long dir, byte[] name, int mode, Creator caller, Time now) {
        var inode = newInode(tx, dir, name, Inode.S_IFDIR | mode & Inode.PERMISSIONS, caller, now);
        Inodes.storeNew(tx, inode);
        return inode;
    }

    /// Any kind of new inode. What goes beside it (a symlink's target) is the caller's.
    private static Inode newInode(Tx tx, long dirIno, byte[] name, int mode, Creator caller, Time now) {
        checkNew(name);
        int type = mode & Inode.S_IFMT;
        boolean directory = type == Inode.S_IFDIR;
        tx.lockInode(dirIno, LockMode.WRITE);
        tx.want(Directories.firstKey(dirIno, name));
        var dir = Inodes.loadLiveDirectory(tx, dirIno);
        long n = Directories.newNumber(tx, dirIno, name);
        long ino = directory ? tx.newInodeGroup() : Inodes.numberOfFile(tx, dir, now);
        tx.lockInode(ino, LockMode.WRITE);
        if (directory) addSubdirectory(dir);
        var inode = Inodes.create(tx, dir, ino, type | mode & Inode.PERMISSIONS, caller, now);
        if (!directory || !S3Gateway.isExempt(tx, dir, name)) Retention.inherit(tx, inode, dir);
        Directories.add(tx, dir, name, n, ino, inode.type());
        dir.touched(now);
        Inodes.store(tx, dir);
        return inode;
    }

    /// A regular file without a name (O_TMPFILE) in the file system of `dir`: an orphan, as after [#unlink], which [#link]
    /// may give a name.
    public static Inode tmpfile(Tx tx, long dirIno, int mode, Creator caller, Time now) {
        tx.lockToRead(dirIno);
        var dir = Inodes.loadLiveDirectory(tx, dirIno);
        // The directory does not change, so it cannot remember a number.
        long ino = tx.newInodeGroup();
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.create(tx, dir, ino, Inode.S_IFREG | mode & Inode.PERMISSIONS, caller, now);
        inode.nlink = 0;
        inode.flags |= Inode.NAMELESS;
        tx.create(Keys.orphan(ino), Inodes.EMPTY);
        Inodes.storeNew(tx, inode);
        return inode;
    }

    static void addSubdirectory(Inode dir) {
        if (dir.nlink == Sizes.LINKS_MAX) throw EMLINK.failure();
        dir.nlink++;
    }

    public static Inode symlink(Tx tx, long dir, byte[] name, byte[] target, Creator caller, Time now) {
        if (target.length == 0) throw ENOENT.failure();
        if (target.length > Sizes.SYMLINK_BYTES_MAX) throw ENAMETOOLONG.failure();
        var inode = newInode(tx, dir, name, Inode.S_IFLNK | 0777, new Creator(caller.uid(), caller.gid(), 0), now);
        inode.size = target.length;
        tx.create(Keys.symlink(inode.ino), target.clone());
        Inodes.storeNew(tx, inode);
        return inode;
    }

    public static byte[] readlink(ReadTx tx, long ino) {
        tx.lockToRead(ino);
        tx.want(Keys.symlink(ino));
        var inode = Inodes.load(tx, ino);
        if (!inode.isSymlink()) throw EINVAL.failure();
        byte[] target = tx.get(Keys.symlink(ino));
        if (target == null || target.length != inode.size)
            throw Inode.damaged(ino, "symlink of %d bytes has %s".formatted(inode.size,
                    target == null ? "no target" : target.length));
        return target.clone();
    }

    /// A further name for an inode that is no directory, or the first one of a [#tmpfile]. EMLINK beyond [Sizes#LINKS_MAX];
    /// ENOENT for what was unlinked; EXDEV in a directory of another project.
    public static Inode link(Tx tx, long ino, long dirIno, byte[] name, Time now) {
        checkNew(name);
        Inodes.lockBoth(tx, ino, dirIno, LockMode.WRITE);
        tx.want(Directories.firstKey(dirIno, name));
        tx.want(Keys.inode(ino));
        var dir = Inodes.loadLiveDirectory(tx, dirIno);
        var inode = Inodes.load(tx, ino);
        if (inode.isDirectory()) throw EPERM.failure();
        if (inode.nlink == 0 && (inode.flags & Inode.NAMELESS) == 0) throw ENOENT.failure();
        long n = Directories.newNumber(tx, dirIno, name);
        if (inode.nlink == 0) {
            Inodes.named(tx, inode);
            inode.project = dir.project;
            inode.home = dirIno;
        }
        if (inode.project != dir.project) throw EXDEV.failure();
        if (inode.nlink == Sizes.LINKS_MAX) throw EMLINK.failure();
        Retention.stays(tx, inode);
        Retention.inherit(tx, inode, dir);
        Directories.add(tx, dir, name, n, ino, inode.type());
        dir.touched(now);
        Inodes.store(tx, dir);
        inode.nlink++;
        inode.changed(now);
        Inodes.store(tx, inode);
        return inode;
    }

    /// @return the inode that lost a name; at `nlink` 0 it has become an orphan: it stays readable and writable until its
    ///         last user here has gone, and then [Orphans#deleteStep] frees it
    public static Inode unlink(Tx tx, long dirIno, byte[] name, Time now) {
        if (Directories.isDot(name) || Directories.isDotDot(name)) throw EISDIR.failure();
        return removeName(tx, dirIno, name, false, now);
    }

    /// @return as [#unlink]
    public static Inode rmdir(Tx tx, long dirIno, byte[] name, Time now) {
        if (Directories.isDot(name)) throw EINVAL.failure();
        if (Directories.isDotDot(name)) throw ENOTEMPTY.failure();
        return removeName(tx, dirIno, name, true, now);
    }

    private static Inode removeName(Tx tx, long dirIno, byte[] name, boolean directory, Time now) {
        Directories.check(name);
        tx.lockInode(dirIno, LockMode.WRITE);
        tx.want(Directories.firstKey(dirIno, name));
        var dir = Inodes.loadDirectory(tx, dirIno);
        var entry = Directories.find(tx, dirIno, name);
        if (entry == null) throw ENOENT.failure();
        tx.lockInode(entry.ino(), LockMode.WRITE);
        var inode = target(tx, dirIno, entry);
        if (directory && !inode.isDirectory()) throw ENOTDIR.failure();
        if (!directory && inode.isDirectory()) throw EISDIR.failure();
        if (directory && inode.entries != 0) throw ENOTEMPTY.failure();
        Retention.requireNotNeeded(tx, inode);
        RemovedNames.leave(tx, dirIno, entry, inode, false);
        Directories.remove(tx, dir, entry);
        if (directory) dir.nlink--;
        dir.touched(now);
        Inodes.store(tx, dir);
        dropLink(tx, inode, dirIno, entry, now);
        return inode;
    }

    /// Between directories of two projects what moves counts for the new one from then on. EXDEV where something would be left behind: for
    /// a directory that is not empty, and for a file with other names. mv(1) copies then.
    ///
    /// @param flags  [Flags#RENAME_EXCHANGE], or any of [Flags#RENAME_NOREPLACE] and [Flags#RENAME_WHITEOUT], which leaves a character
    ///               device of number 0 and mode 0 in the old name's place: what overlayfs takes for "deleted"; otherwise EINVAL
    /// @param caller whose the whiteout is
    /// @return the inode that was replaced, as [#unlink], or null
    public static Inode rename(Tx tx, long fromDirIno, byte[] fromName, long toDirIno, byte[] toName, int flags, Creator caller, Time now) {
        if (flags != Flags.RENAME_EXCHANGE && (flags & ~(Flags.RENAME_NOREPLACE | Flags.RENAME_WHITEOUT)) != 0)
            throw EINVAL.failure();
        boolean exchange = flags == Flags.RENAME_EXCHANGE;
        for (var name : new byte[][] {fromName, toName}) {
            if (Directories.isDot(name) || Directories.isDotDot(name)) throw EBUSY.failure();
            Directories.check(name);
        }
        Inodes.lockBoth(tx, fromDirIno, toDirIno, LockMode.WRITE);
        tx.want(Directories.firstKey(fromDirIno, fromName));
        tx.want(Directories.firstKey(toDirIno, toName));
        tx.want(Keys.inode(toDirIno));
        var fromDir = Inodes.loadDirectory(tx, fromDirIno);
        boolean across = fromDirIno != toDirIno;
        var toDir = across ? Inodes.loadDirectory(tx, toDirIno) : fromDir;

        var from = Directories.find(tx, fromDirIno, fromName);
        if (from == null) throw ENOENT.failure();
        var to = Directories.find(tx, toDirIno, toName);
        if (toDir.nlink == 0 || exchange && to == null) throw ENOENT.failure();
        if ((flags & Flags.RENAME_NOREPLACE) != 0 && to != null) throw EEXIST.failure();
        // Two names of one inode: POSIX wants nothing done.
        if (to != null && to.ino() == from.ino()) return null;

        tx.lockInode(to == null ? from.ino() : Math.min(from.ino(), to.ino()), LockMode.WRITE);
        if (to != null) {
            tx.lockInode(Math.max(from.ino(), to.ino()), LockMode.WRITE);
            tx.want(Keys.inode(to.ino()));
        }
        // Renaming is never refused for space, but for this: names that only get longer would use up what deleting needs.
        if (to == null && toName.length > fromName.length && tx.metadataScarce()) throw ENOSPC.failure();
        var moved = target(tx, fromDirIno, from);
        if (across && (moved.isDirectory() || exchange)) {
            // Two renames that each check their own ancestry could together cut a cycle off the tree; one at a time cannot.
            tx.lockRename();
            if (moved.isDirectory() && isWithin(tx, toDirIno, from.ino())) throw EINVAL.failure();
            if (exchange && isWithin(tx, fromDirIno, to.ino())) throw EINVAL.failure();
        }
        var other = to == null ? null : target(tx, toDirIno, to);
        Retention.requireNotNeeded(tx, moved);
        if (other != null) Retention.requireNotNeeded(tx, other);
        // A scratch directory is exempt from retention only under its name.
        if (across || S3Gateway.isScratchDirectory(fromName)) enter(tx, fromDir, toDir, moved);
        if (exchange) {
            if (across || S3Gateway.isScratchDirectory(toName)) enter(tx, toDir, fromDir, other);
            RemovedNames.leave(tx, fromDirIno, from, moved, true);
            RemovedNames.leave(tx, toDirIno, to, other, true);
            exchange(tx, fromDir, from, moved, toDir, to, other, now);
            return null;
        }
        RemovedNames.leave(tx, fromDirIno, from, moved, true);
        var whiteout = (flags & Flags.RENAME_WHITEOUT) == 0 ? null : whiteout(tx, fromDir, caller, now);
        if (other != null) {
            if (moved.isDirectory() && !other.isDirectory()) throw ENOTDIR.failure();
            if (!moved.isDirectory() && other.isDirectory()) throw EISDIR.failure();
            if (other.entries != 0) throw ENOTEMPTY.failure();
            RemovedNames.leave(tx, toDirIno, to, other, false);
            Directories.retarget(tx, toDir, to, from.ino(), moved.type());
            leave(tx, fromDir, from, whiteout);
            if (other.isDirectory()) toDir.nlink--;
        } else if (across || whiteout != null) {
            leave(tx, fromDir, from, whiteout);
            Directories.add(tx, toDir, toName, Directories.newNumber(tx, toDirIno, toName), from.ino(), moved.type());
        } else {
            Directories.rename(tx, fromDir, from, toName);
        }
        if (moved.isDirectory()) {
            fromDir.nlink--;
            addSubdirectory(toDir);
        }
        touchBoth(tx, fromDir, toDir, now);
        moved.changed(now);
        Inodes.store(tx, moved);
        if (other != null) dropLink(tx, other, toDirIno, to, now);
        return other;
    }

    private static void enter(Tx tx, Inode from, Inode to, Inode moved) {
        if (moved.home == from.ino) moved.home = to.ino;
        Retention.inherit(tx, moved, to);
        // A tree takes its quota along.
        if (ProjectTop.hasQuota(tx, moved, from)) return;
        // A project's total is what is below its directories. What cannot be counted anew at once stays outside.
        if (from.project == to.project || moved.project == to.project) return;
        if (moved.isDirectory() ? moved.entries > 0 : moved.nlink > 1) throw EXDEV.failure();
        moved.project = to.project;
    }

    private static Inode whiteout(Tx tx, Inode dir, Creator caller, Time now) {
        long ino = Inodes.numberOfFile(tx, dir, now);
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.create(tx, dir, ino, Inode.S_IFCHR, caller, now);
        Inodes.storeNew(tx, inode);
        return inode;
    }

    private static void leave(Tx tx, Inode dir, Entry entry, Inode whiteout) {
        if (whiteout == null) Directories.remove(tx, dir, entry);
        else Directories.retarget(tx, dir, entry, whiteout.ino, whiteout.type());
    }

    private static void exchange(Tx tx, Inode fromDir, Entry from, Inode moved, Inode toDir, Entry to, Inode other, Time now) {
        Directories.retarget(tx, toDir, to, from.ino(), moved.type());
        Directories.retarget(tx, fromDir, from, to.ino(), other.type());
        if (moved.isDirectory()) fromDir.nlink--;
        if (other.isDirectory()) toDir.nlink--;
        if (moved.isDirectory()) addSubdirectory(toDir);
        if (other.isDirectory()) addSubdirectory(fromDir);
        touchBoth(tx, fromDir, toDir, now);
        moved.changed(now);
        other.changed(now);
        Inodes.store(tx, moved);
        Inodes.store(tx, other);
    }

    private static void touchBoth(Tx tx, Inode fromDir, Inode toDir, Time now) {
        fromDir.touched(now);
        Inodes.store(tx, fromDir);
        if (toDir != fromDir) {
            toDir.touched(now);
            Inodes.store(tx, toDir);
        }
    }

    /// Is `dir` the same as, or somewhere below, `ancestor`? Under the rename lock, so the answer stays true.
    private static boolean isWithin(Tx tx, long dir, long ancestor) {
        for (int depth = 0; depth < Directories.DEPTH_MAX; depth++) {
            if (dir == ancestor) return true;
            if (dir == Inode.ROOT_INO || dir == 0) return false;
            tx.lockToRead(dir);
            dir = Directories.parent(tx, dir);
        }
        throw Inode.damaged(dir, "is its own ancestor");
    }

    /// Takes the link of a name away that a directory had (both of a directory, which has only one name). Without any it becomes an orphan.
    private static void dropLink(Tx tx, Inode inode, long dir, Entry name, Time now) {
        inode.nlink = inode.isDirectory() ? 0 : inode.nlink - 1;
        inode.changed(now);
        if (inode.nlink > 0 && inode.home == dir) inode.home = Directories.parent(tx, inode.ino);
        if (inode.nlink == 0) {
            byte[] value = inode.isRegular() || inode.xattrs > 0 ? DeletedFiles.lastName(tx, dir, name) : Inodes.EMPTY;
            // What is being cut is listed already.
            if (inode.truncating()) tx.put(Keys.orphan(inode.ino), value);
            else tx.create(Keys.orphan(inode.ino), value);
        }
        Inodes.store(tx, inode);
    }

    private Namespace() {}
}
