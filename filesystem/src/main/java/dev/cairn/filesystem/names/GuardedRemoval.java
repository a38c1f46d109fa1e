package dev.cairn.filesystem.names;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Outcome;
import dev.cairn.filesystem.values.Time;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The rule of a restore: a name goes only if it leads to what the plan has seen and a snapshot holds.
@NullMarked
public final class GuardedRemoval {
    /// Its value is the inode's number in decimal, so it means nothing in an undeleted file, which has another number.
    private static final byte[] MARK = "cairn.hide.removed-by-restore".getBytes(StandardCharsets.US_ASCII);
    /// The same, for a file whose blocks the restore waits for.
    private static final byte[] DONOR_MARK = "cairn.hide.donor-of-restore".getBytes(StandardCharsets.US_ASCII);

    private GuardedRemoval() {}

    public static @Nullable Inode held(ReadTx snapshot, RestoreGuard guard) {
        return Inodes.loadOrNull(snapshot, guard.getIno());
    }

    /// Takes the one lock that a rename within the directory needs beyond those of [#require].
    public static void lockSource(Tx tx, RestoreGuard guard, byte[] name) {
        var source = Directories.find(tx, guard.getDir(), name);
        if (source != null) {
            tx.lockInode(source.ino(), LockMode.WRITE);
        }
    }

    /// Locks the name and its inode, and fails with ECANCELED if either has changed.
    ///
    /// @param held the inode in the guard's snapshot
    public static Inode require(Tx tx, RestoreGuard guard, @Nullable Inode held) {
        Inodes.lockBoth(tx, guard.getDir(), guard.getIno(), LockMode.WRITE);
        var entry = Directories.find(tx, guard.getDir(), guard.getName().toByteArray());
        if (entry == null || entry.ino() != guard.getIno()) {
            throw Errno.ECANCELED.failure();
        }
        var live = Inodes.load(tx, entry.ino());
        boolean isPlanned = live.isDirectory() || (live.ctimeSec == guard.getCtimeSec() && live.ctimeNsec == guard.getCtimeNsec());
        boolean isHeld = guard.getSnapshotNr() == 0 || (held != null && held.nlink > 0 && held.dataVersion == live.dataVersion);
        if (!isPlanned || !isHeld) {
            throw Errno.ECANCELED.failure();
        }
        return live;
    }

    /// An open(2) may have looked the name up already. It must not get a file whose writes vanish at its close, or whose
    /// blocks the restore is waiting for.
    public static void mark(Tx tx, Inode inode, RestoreGuard guard, Time now) {
        if (inode.isRegular() && inode.nlink == 1) {
            Xattrs.set(tx, inode.ino, MARK, markOf(inode), 0, false, now);
            if (guard.getCountsReaders()) {
                Xattrs.set(tx, inode.ino, DONOR_MARK, markOf(inode), 0, false, now);
            }
        }
    }

    public static boolean refusesOpen(ReadTx tx, Inode inode, boolean writes) {
        return inode.nlink == 0 && Arrays.equals(Xattrs.valueOrNull(tx, inode, writes ? MARK : DONOR_MARK), markOf(inode));
    }

    /// Frees a bounded part of a removed donor, which no program may have open. A descriptor with O_PATH then leads to an empty file,
    /// whose contents it could not open anyway. Any other file stays as it is.
    ///
    /// @return as [Orphans#deleteStep]
    public static long freeDonorStep(Tx tx, long ino, long from) {
        tx.lockInode(ino, LockMode.WRITE);
        var inode = Inodes.loadOrNull(tx, ino);
        return inode != null && refusesOpen(tx, inode, false) ? Orphans.emptyStep(tx, inode, from) : Outcome.STEPS_DONE;
    }

    private static byte[] markOf(Inode inode) {
        return Long.toString(inode.ino).getBytes(StandardCharsets.US_ASCII);
    }
}
