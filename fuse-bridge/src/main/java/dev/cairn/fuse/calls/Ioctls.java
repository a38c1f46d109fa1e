package dev.cairn.fuse.calls;

import static dev.cairn.fuse.wire.FuseProtocol.*;

import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.Tx;
import java.lang.foreign.ValueLayout;

/// The numbers of Cairn's own ioctls, and the ioctls by which lsattr(1) and chattr(1) read and set projects.
public final class Ioctls {
    /// Both ways. FUSE lets pass what the number itself says, at most 16 383 bytes.
    public static final int ADMIN_BUFFER_BYTES = 8192;
    /// `_IOWR(0xCA, N, char[8192])` with N = 1, 2, 3, 4 and 8. `AdminTable` says which one carries a request. All but a QUESTION change
    /// something or take long, and go to a thread that may wait at once, except for the notes of agents.
    public static final int QUESTION = 3 << 30 | ADMIN_BUFFER_BYTES << 16 | 0xCA << 8 | 1, ORDER = QUESTION + 1, ARCHIVE = QUESTION + 2,
            LOOK = QUESTION + 3, SNAPSHOTS = QUESTION + 7;
    private static final int GET_FLAGS = 0x8008_6601, SET_FLAGS = 0x4008_6602, GET_PROJECT = 0x801C_581F;
    static final int SET_PROJECT = 0x401C_5820;
    /// `struct fsxattr`
    private static final int FLAGS_AT = 0, PROJECT_AT = 12, FSXATTR_BYTES = 28;
    /// What is made in a directory has its project, always: the same flag in both kinds of ioctl.
    private static final int INHERITS = 0x2000_0000, INHERITS_X = 0x200;

    private Ioctls() {}

    /// 0 for another request than a whole IOCTL.
    public static int command(RequestBuffer request) {
        return request.opcode() == IOCTL && request.has(IOCTL_BYTES) ? request.argU32(IOCTL_COMMAND) : 0;
    }

    static boolean isAdmin(RequestBuffer request) {
        int command = command(request);
        return command >= QUESTION && command <= LOOK || command == SNAPSHOTS;
    }

    static void answer(RequestBuffer r, ReadTx tx) {
        r.need(IOCTL_BYTES);
        switch (r.argU32(IOCTL_COMMAND)) {
            case GET_FLAGS -> reply(r, 4, flags(Attributes.get(tx, r.node())), 0);
            case SET_FLAGS -> {
                r.need(IOCTL_BYTES + 4);
                if (r.argU32(IOCTL_BYTES) != flags(Attributes.get(tx, r.node()))) throw Errno.EOPNOTSUPP.failure();
                reply(r, 0, 0, 0);
            }
            case GET_PROJECT -> {
                var inode = Attributes.get(tx, r.node());
                // The kernel has 32 bits for them.
                if (inode.project >>> 32 != 0) throw Errno.EOVERFLOW.failure();
                reply(r, FSXATTR_BYTES, inode.isDirectory() ? INHERITS_X : 0, (int) inode.project);
            }
            // An unknown ioctl is ENOTTY to the caller; ENOSYS would make the kernel stop asking for good.
            default -> throw Errno.ENOTTY.failure();
        }
    }

    static void setProject(RequestBuffer r, Tx tx) {
        r.need(IOCTL_BYTES + FSXATTR_BYTES);
        var inode = Attributes.get(tx, r.node());
        if (r.argU32(IOCTL_BYTES + FLAGS_AT) != (inode.isDirectory() ? INHERITS_X : 0)) throw Errno.EOPNOTSUPP.failure();
        long project = Integer.toUnsignedLong(r.argU32(IOCTL_BYTES + PROJECT_AT));
        if (project != inode.project && !Privileges.isRoot(r)) throw Errno.EPERM.failure();
        Attributes.setProject(tx, new long[] {r.node()}, project);
        reply(r, 0, 0, 0);
    }

    private static int flags(Inode inode) {
        return inode.isDirectory() ? INHERITS : 0;
    }

    private static void reply(RequestBuffer r, int bytes, int flags, int project) {
        r.body().asSlice(0, IOCTL_OUT_BYTES + FSXATTR_BYTES).fill((byte) 0);
        r.body().set(ValueLayout.JAVA_INT_UNALIGNED, IOCTL_OUT_BYTES + FLAGS_AT, flags);
        r.body().set(ValueLayout.JAVA_INT_UNALIGNED, IOCTL_OUT_BYTES + PROJECT_AT, project);
        r.bodyIs(IOCTL_OUT_BYTES + bytes);
    }
}
