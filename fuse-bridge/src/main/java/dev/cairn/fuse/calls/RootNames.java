package dev.cairn.fuse.calls;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.fuse.wire.FuseProtocol;
import dev.cairn.fuse.wire.RequestBuffer;
import dev.cairn.transaction.Errno;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/// Cairn's own names in the volume's root, which the owner of that directory must not be able to take.
public final class RootNames {
    private static final byte[] TIERS_HOME_BYTES = Namespace.TIERS_HOME.getBytes(StandardCharsets.UTF_8);

    private RootNames() {}

    /// Root's agents obey and write the files below that name, so whoever could replace it would command them.
    static void requireMayChange(RequestBuffer request) {
        if (changes(request, TIERS_HOME_BYTES) && !Privileges.isOperator(request)) {
            throw Errno.EPERM.failure();
        }
    }

    /// Listings leave the tiers' directory out, or `rsync --delete` and `chown -R` on the root would end the tiers.
    static boolean isUnlisted(long dir, byte[] name) {
        return dir == Inode.ROOT_INO && Arrays.equals(name, TIERS_HOME_BYTES);
    }

    /// Whether the request makes, removes or replaces this name in the volume's root.
    static boolean changes(RequestBuffer request, byte[] name) {
        return switch (request.opcode()) {
            case FuseProtocol.SYMLINK, FuseProtocol.UNLINK, FuseProtocol.RMDIR -> names(request, request.node(), 0, name);
            case FuseProtocol.MKNOD -> names(request, request.node(), FuseProtocol.MKNOD_BYTES, name);
            case FuseProtocol.MKDIR -> names(request, request.node(), FuseProtocol.MKDIR_BYTES, name);
            case FuseProtocol.CREATE -> names(request, request.node(), FuseProtocol.CREATE_BYTES, name);
            case FuseProtocol.LINK -> names(request, request.node(), FuseProtocol.LINK_BYTES, name);
            case FuseProtocol.RENAME -> renames(request, FuseProtocol.RENAME_BYTES, name);
            case FuseProtocol.RENAME2 -> renames(request, FuseProtocol.RENAME2_BYTES, name);
            default -> false;
        };
    }

    private static boolean renames(RequestBuffer request, int namesAt, byte[] name) {
        if (!request.has(namesAt)) {
            return false;
        }
        long toDir = request.argU64(FuseProtocol.RENAME_NEW_DIR);
        return names(request, request.node(), namesAt, name)
                || (toDir == Inode.ROOT_INO && names(request, toDir, namesAt + request.name(namesAt).length + 1, name));
    }

    private static boolean names(RequestBuffer request, long dir, int at, byte[] name) {
        return dir == Inode.ROOT_INO && request.has(at) && Arrays.equals(request.name(at), name);
    }
}
