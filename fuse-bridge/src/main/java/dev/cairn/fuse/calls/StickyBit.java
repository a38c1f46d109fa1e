package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.linux.Capability;
import dev.cairn.transaction.Tx;
import java.util.LinkedHashSet;
import java.util.SequencedSet;

/// Makes the sticky bit hold between machines.
///
/// The kernel judges the inode that it has looked up, but UNLINK, RMDIR and RENAME carry only names. In between, another machine may
/// have put somebody else's file under the name. So a request that would remove a stranger's file gets ESTALE, which makes the kernel
/// look the name up again and judge again. If the same thread then comes back for the same file, the kernel has allowed it, by rules
/// that only the kernel knows in full: capabilities in user namespaces, and the credentials that overlayfs borrows.
final class StickyBit {
    private static final int STICKY = 01000;
    private static final int SENT_BACK_MAX = 1000;

    /// The inodes of strangers that a request removes from sticky directories; 0 stands for none.
    record Removal(int uid, int pid, long source, long target) {}

    private final SequencedSet<Removal> sentBack = new LinkedHashSet<>();

    static boolean isSet(Tx tx, long dir) {
        return (Attributes.get(tx, dir).mode & STICKY) != 0;
    }

    /// The inode's number if the sticky bit protects it from this caller, or 0.
    static long ifProtected(RequestBuffer request, Tx tx, long dirIno, Inode inode) {
        if (inode == null || inode.uid == request.uid()) {
            return 0;
        }
        var dir = Attributes.get(tx, dirIno);
        boolean open = (dir.mode & STICKY) == 0 || dir.uid == request.uid() || Privileges.isRootWith(request, Capability.FOWNER);
        return open ? 0 : inode.ino;
    }

    synchronized boolean wasSentBack(Removal removal) {
        return sentBack.contains(removal);
    }

    synchronized void sendBack(Removal removal) {
        sentBack.add(removal);
        if (sentBack.size() > SENT_BACK_MAX) {
            sentBack.removeFirst();
        }
    }

    synchronized void done(Removal removal) {
        sentBack.remove(removal);
    }
}
