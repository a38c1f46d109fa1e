package dev.cairn.filesystem;

import static dev.cairn.transaction.Errno.EPERM;
import static dev.cairn.transaction.Errno.EXDEV;

import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.util.Arrays;

/// Inodes that are kept as they are until a date: contents, attributes and names of files, names of directories. The server's clock
/// counts, so it ends for all machines at once.
///
/// What gets a name below a retained directory is retained as long. It settles first: a file can be changed until nobody has changed it for
/// an hour, a directory can be renamed for an hour. Otherwise nothing could be copied there: programs write, set times, and rename.
///
///     open --named below a retained directory--> settling --an hour--> retained --its date--> open
///       '----------------------- set -------------------------------------^
public final class Retention {
    public static final long WITHOUT_END = Long.MAX_VALUE;
    static final long SETTLES_SECONDS = 3600;

    public static boolean holds(ReadTx tx, Inode inode) {
        if (inode.retainedUntil == 0) return false;
        long now = tx.volumeSeconds();
        return now < inode.retainedUntil && ((inode.flags & Inode.SETTLING) == 0
                || now - (inode.isDirectory() ? inode.crtimeSec : inode.ctimeSec) >= SETTLES_SECONDS);
    }

    /// For contents and attributes. Those of a directory may change: it gets new names all the time.
    public static void requireChangeable(Tx tx, Inode inode) {
        if (!inode.isDirectory() && holds(tx, inode)) throw EPERM.failure();
    }

    /// For what takes a name away.
    public static void requireNotNeeded(Tx tx, Inode inode) {
        if (holds(tx, inode)) throw EPERM.failure();
    }

    /// What is allowed all the same moves ctime. That must not make the inode settle anew.
    public static void stays(Tx tx, Inode inode) {
        if (holds(tx, inode)) inode.flags &= ~Inode.SETTLING;
    }

    /// An inode gets a name in a directory. Below one that has something in it nothing would be retained: EXDEV, and mv(1) copies.
    public static void inherit(Tx tx, Inode inode, Inode dir) {
        if (dir.retainedUntil <= inode.retainedUntil || dir.retainedUntil <= tx.volumeSeconds()) return;
        if (inode.entries > 0) throw EXDEV.failure();
        if (!holds(tx, inode)) inode.flags |= Inode.SETTLING;
        inode.retainedUntil = dir.retainedUntil;
    }

    /// @param until 0: not at all
    public static void set(Tx tx, Inode inode, long until) {
        if (until < inode.retainedUntil && tx.compliance() && holds(tx, inode)) throw EPERM.failure();
        inode.retainedUntil = until;
        inode.flags &= ~Inode.SETTLING;
    }

    /// Keeps inodes as they are up to a time, in seconds since 1970; 0: no longer. Also what gets a name in those of them that are
    /// directories ([Retention]). Those that are gone are passed over. EPERM when it would end earlier, on a volume made with
    /// `--compliance`.
    public static void set(Tx tx, long[] inos, long until) {
        long[] sorted = inos.clone();
        Arrays.sort(sorted);
        for (long ino : sorted) {
            tx.lockInode(ino, LockMode.WRITE);
            var inode = Inodes.loadOrNull(tx, ino);
            if (inode == null) continue;
            set(tx, inode, until);
            Inodes.store(tx, inode);
        }
    }

    private Retention() {}
}
