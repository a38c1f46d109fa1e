package dev.cairn.transaction.state;

import dev.cairn.proto.LockName;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import org.agrona.collections.Long2ObjectHashMap;

/// Where this mount goes on numbering the files of large directories. Each mount has inode groups of its own there: with one for all, two
/// that make files in one directory would hand over two locks each time, the directory's and that of the newest files.
final class FileNumbers {
    /// Then all are forgotten. Their next files begin other groups.
    private static final int DIRECTORIES_MAX = 4096;

    private final LockClient locks;
    /// By directory, the lock of the group that its files were last put into; [Lock#nextFile] ends with the grant.
    private final Long2ObjectHashMap<Lock> groups = new Long2ObjectHashMap<>();

    FileNumbers(LockClient locks) {
        this.locks = locks;
    }

    /// @param next the directory's next number, as the last mount that made a file there has left it
    /// @return a number under a lock that this mount holds to write; 0: there is none
    long next(long dir, long next, Tx.GroupEnd end) {
        if (next % InodeGroups.INODES != 0) {
            var lock = lock(next);
            boolean held = inOneGroup(dir, next) || (lock.covers(LockMode.WRITE) && !lock.revoked);
            if (held && !end.isAt(next - 1, lock.lastFile != next - 1)) return next;
            locks.forget(lock);
        }
        var own = groups.get(dir);
        return own == null || own.revoked || own.nextFile == 0 || end.isAt(own.nextFile - 1, false) ? 0 : own.nextFile;
    }

    void used(long dir, long number) {
        var lock = lock(number);
        lock.nextFile = (number + 1) % InodeGroups.INODES == 0 ? 0 : number + 1;
        lock.lastFile = number;
        if (inOneGroup(dir, number) || groups.get(dir) == lock) return;
        if (groups.size() == DIRECTORIES_MAX) groups.clear();
        groups.put(dir, lock);
    }

    private Lock lock(long number) {
        return locks.get(LockClient.id(LockName.Kind.INODE_GROUP, number / InodeGroups.INODES));
    }

    private static boolean inOneGroup(long ino, long other) {
        return ino / InodeGroups.INODES == other / InodeGroups.INODES;
    }
}
