package dev.cairn.filesystem;

import dev.cairn.transaction.ReadTx;
import java.util.Set;
import org.jspecify.annotations.NullMarked;

/// A caller whose permissions the node checks itself, because the answer names files that the kernel has not looked up.
@NullMarked
public record Credentials(boolean privileged, int uid, Set<Integer> gids) {
    public static final Credentials ROOT = new Credentials(true, 0, Set.of());
    public static final int READ = 4;
    public static final int WRITE = 2;
    public static final int SEARCH = 1;

    public boolean may(ReadTx tx, Inode inode, int wanted) {
        var acl = privileged || inode.uid == uid ? null : Acls.stored(tx, inode, Acls.ACCESS);
        return acl == null ? mayByMode(inode, wanted) : acl.permits(this, inode.gid, wanted);
    }

    /// Whether a directory with this mode and these owners lets somebody in whom a former one kept out.
    public static boolean admitsMore(int mode, int uid, int gid, int formerMode, int formerUid, int formerGid) {
        return (formerMode & 055) != 055
                && ((mode & ~formerMode & 055) != 0 || (uid != formerUid && uid != 0) || (gid != formerGid && (mode & 050) != 0));
    }

    public boolean mayByMode(Inode inode, int wanted) {
        int shift = inode.uid == uid ? 6 : gids.contains(inode.gid) ? 3 : 0;
        return privileged || ((inode.mode >> shift) & wanted) == wanted;
    }
}
