package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Acls;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Credentials;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotNodes;
import org.jspecify.annotations.NullMarked;

/// Keeps NFS from giving a user what an ACL withholds: see docs/design/gateways.md.
///
/// Ganesha judges its clients by the mode or by its translation of the ACL, and then opens, links and sets attributes as root. Its requests
/// do not say for whom it works, so they fail for everybody if that judgement would give anybody too much.
@NullMarked
final class NfsRights {
    private NfsRights() {}

    /// Ganesha also opens a directory before each lookup in it, so this covers the files below. Executing a file takes a read.
    static void checkOpen(Request request, ReadTx tx, Inode inode, int flags) {
        int access = flags & FuseProtocol.O_ACCMODE;
        int reading = access == FuseProtocol.O_WRONLY ? 0 : Credentials.READ | Credentials.SEARCH;
        check(request, tx, inode, reading | (access == FuseProtocol.O_RDONLY ? 0 : Credentials.WRITE));
    }

    /// Serves the check of an OPENDIR, which otherwise needs no inode.
    static void checkOpenDirectory(Request request) {
        if (!request.caller.isGanesha()) {
            return;
        }
        long node = request.buffer.node();
        if (!SnapshotNodes.isInSnapshot(node)) {
            request.read(OperationKind.GETATTR, tx -> {
                check(request, tx, Attributes.get(tx, node), Credentials.READ | Credentials.SEARCH);
                return true;
            }, _ -> {});
        } else if (SnapshotNodes.tag(node) != 0) {
            request.mayWait();
            request.calls.client.snapshots.readTagged(SnapshotNodes.tag(node), (view, _) ->
                    check(request, view, Attributes.get(view, SnapshotNodes.ino(node)), Credentials.READ | Credentials.SEARCH));
        }
    }

    /// For a change that anybody with the right to write may make: a new link in a directory, or a new size or time of a file.
    static void checkChange(Request request, ReadTx tx, long ino) {
        if (request.caller.isGanesha()) {
            check(request, tx, Attributes.get(tx, ino), Credentials.WRITE);
        }
    }

    /// When Ganesha has taken a client's credentials, the kernel has checked the ACL itself.
    private static void check(Request request, ReadTx tx, Inode inode, int wanted) {
        if (!request.caller.isGanesha() || request.buffer.uid() != 0) {
            return;
        }
        boolean modeAdmitsTooMany = (Acls.withheld(tx, inode) & wanted) != 0;
        boolean translationAdmitsTooMany = (Acls.withheldFromTranslation(tx, inode) & wanted) != 0;
        if (translationAdmitsTooMany
                || (modeAdmitsTooMany && !request.calls.gateways.ganesha(request.caller).readsAcls(request::mayWait))) {
            throw Errno.EACCES.failure();
        }
    }
}
