package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;

/// What the parts of a repair share while they mend the findings of one check.
record Round(Draft items, Losses losses, Suspects suspects, Versions versions, Verdicts verdicts, Repair.Settings settings) {
    /// Null when the draft has none.
    Inode inode(long ino) {
        return Inodes.stored(items, ino);
    }

    void store(Inode inode) {
        items.put(Keys.inode(inode.ino), inode.encode());
    }

    /// An inode that only the user who repairs may use. That user can read the devices anyway.
    Inode privateInode(long ino, int type) {
        var inode = new Inode(ino);
        inode.mode = type;
        makePrivate(inode);
        inode.gid = settings.gid();
        inode.createdSeq = 1;
        inode.atime(settings.now());
        inode.mtimeExactly(settings.now());
        inode.ctimeExactly(settings.now());
        inode.crtime(settings.now());
        resetCounts(inode);
        return inode;
    }

    void makePrivate(Inode inode) {
        inode.uid = settings.uid();
        inode.mode = (inode.mode & Inode.S_IFMT) | (inode.isSymlink() ? 0777 : inode.isDirectory() ? 0700 : 0600);
    }

    /// For an inode whose counts are unknown or outdated. A directory takes a new group for its next file, so no number is used twice.
    static void resetCounts(Inode inode) {
        inode.flags = 0;
        inode.nlink = inode.isDirectory() ? 2 : 1;
        inode.nextXattrId = Math.max(inode.nextXattrId, 1);
        if (inode.isDirectory()) {
            inode.nextPosition = Math.max(inode.nextPosition, Directories.POSITION_FIRST);
            inode.nextFileIno = (inode.ino / Inodes.GROUP + 1) * Inodes.GROUP;
        }
    }
}
