package dev.cairn.fuse.calls;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.OperationKind;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.values.Time;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.Tx;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;

/// Who may enter `.snapshots`. The operator says so with chmod, chown and chgrp, and the kernel of every machine checks it.
///
/// From format 4 on, a hidden attribute of the volume's root has the answer as text: the mode in octal digits, the uid and the gid,
/// separated by spaces. Without the attribute everybody may enter.
public final class SnapshotAccess {
    private static final byte[] ATTRIBUTE = "cairn.hide.snapshots.access".getBytes(StandardCharsets.US_ASCII);
    private static final Pattern VALUE = Pattern.compile("([0-7]{1,3}) ([0-9]{1,10}) ([0-9]{1,10})");
    private static final int OPEN = 0555;
    private static final int CLOSED = 0500;
    private static final int ACCESS_BITS = 0777;

    private SnapshotAccess() {}

    /// The attributes of the volume's root, with the mode and the owners of `.snapshots`.
    public static Inode directory(Tx tx) {
        var inode = Attributes.get(tx, Inode.ROOT_INO);
        byte[] stored = Xattrs.valueOrNull(tx, inode, ATTRIBUTE);
        if (stored == null) {
            inode.mode = Inode.S_IFDIR | OPEN;
            return inode;
        }
        // A value that makes no sense opens the snapshots to nobody but root.
        var value = VALUE.matcher(new String(stored, StandardCharsets.US_ASCII));
        boolean valid = value.matches();
        inode.mode = Inode.S_IFDIR | (valid ? Integer.parseInt(value.group(1), 8) : CLOSED);
        inode.uid = valid ? (int) Long.parseLong(value.group(2)) : 0;
        inode.gid = valid ? (int) Long.parseLong(value.group(3)) : 0;
        return inode;
    }

    /// Serves a SETATTR of the directory, without replying.
    static void change(Request request) {
        var buffer = request.buffer;
        buffer.need(FuseProtocol.SETATTR_BYTES);
        int valid = buffer.argU32(FuseProtocol.SETATTR_VALID);
        if ((valid & (FuseProtocol.FATTR_MODE | FuseProtocol.FATTR_UID | FuseProtocol.FATTR_GID)) == 0) {
            throw Errno.EROFS.failure();
        }
        if (!Privileges.isOperator(buffer)) {
            throw Errno.EPERM.failure();
        }
        request.run(OperationKind.SETXATTR, tx -> {
            // The mounts of an older version would go on letting everybody in.
            if (tx.format() < Formats.V4) {
                throw Errno.EROFS.failure();
            }
            tx.lockInode(Inode.ROOT_INO, LockMode.WRITE);
            // Until now the owner of the volume's root was shown as the owner, and "chmod 700" must keep that user out too.
            boolean first = Xattrs.valueOrNull(tx, Attributes.get(tx, Inode.ROOT_INO), ATTRIBUTE) == null;
            var before = directory(tx);
            int mode = (valid & FuseProtocol.FATTR_MODE) != 0 ? buffer.argU32(FuseProtocol.SETATTR_MODE) : before.mode;
            int uid = (valid & FuseProtocol.FATTR_UID) != 0 ? buffer.argU32(FuseProtocol.SETATTR_UID) : first ? buffer.uid() : before.uid;
            int gid = (valid & FuseProtocol.FATTR_GID) != 0 ? buffer.argU32(FuseProtocol.SETATTR_GID) : before.gid;
            request.protection.changesSnapshotAccess(before, mode, uid, gid);
            var value = Integer.toOctalString(mode & ACCESS_BITS) + " " + Integer.toUnsignedLong(uid) + " " + Integer.toUnsignedLong(gid);
            Xattrs.set(tx, Inode.ROOT_INO, ATTRIBUTE, value.getBytes(StandardCharsets.US_ASCII), 0, false, Time.now());
            return null;
        });
        request.commit();
    }
}
