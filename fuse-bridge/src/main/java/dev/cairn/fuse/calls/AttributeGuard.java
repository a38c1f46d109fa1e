package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.fuse.cache.FileHandles;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.proto.RestoreGuard;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.LockMode;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.zip.CRC32C;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Makes one thread's SETATTR, SETXATTR and REMOVEXATTR of one inode conditional. They fail with ECANCELED once anybody else has changed
/// the inode since the guard was set. New and removed names in a directory do not count.
@NullMarked
public final class AttributeGuard {
    private final FileHandles handles;
    private final RestoreGuard guard;
    private int checksumAfter;

    private AttributeGuard(FileHandles handles, RestoreGuard guard) {
        this.handles = handles;
        this.guard = guard;
    }

    static @Nullable AttributeGuard of(Request request) {
        var buffer = request.buffer;
        if (buffer.opcode() == FuseProtocol.SETATTR || Durability.isOfXattrs(buffer.opcode())) {
            for (var guard : request.calls.handles.guards()) {
                if (guard.getOfAttributes() && guard.getPid() == buffer.pid() && guard.getUid() == buffer.uid()
                        && guard.getIno() == buffer.node()) {
                    return new AttributeGuard(request.calls.handles, guard);
                }
            }
        }
        return null;
    }

    /// Covers all that a restore sets, and the contents that new rights would show.
    public static int checksum(ReadTx tx, long ino) {
        var inode = Attributes.get(tx, ino);
        var fields = ByteBuffer.allocate(4 * Integer.BYTES + 2 * Long.BYTES).putInt(inode.mode).putInt(inode.uid).putInt(inode.gid);
        if (!inode.isDirectory()) {
            fields.putLong(inode.dataVersion).putLong(inode.mtimeSec).putInt(inode.mtimeNsec);
        }
        var sum = new CRC32C();
        sum.update(fields.flip());
        byte[] names = Xattrs.list(tx, ino, false);
        sum.update(names);
        int start = 0;
        for (int end = 0; end < names.length; end++) {
            if (names[end] == 0) {
                sum.update(Xattrs.get(tx, ino, Arrays.copyOfRange(names, start, end)));
                start = end + 1;
            }
        }
        return (int) sum.getValue();
    }

    /// Runs in each attempt, before its change.
    void admit(Tx tx) {
        tx.lockInode(guard.getIno(), LockMode.WRITE);
        if (checksum(tx, guard.getIno()) != guard.getChecksum()) {
            throw Errno.ECANCELED.failure();
        }
    }

    /// Runs in each attempt, after its change.
    void changed(Tx tx) {
        checksumAfter = checksum(tx, guard.getIno());
    }

    /// The thread's next call expects what this one has left.
    void done() {
        handles.replaceGuard(guard, guard.toBuilder().setChecksum(checksumAfter).build());
    }
}
