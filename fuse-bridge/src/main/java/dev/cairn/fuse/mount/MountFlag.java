package dev.cairn.fuse.mount;

import dev.cairn.linux.MountCalls;
import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;

/// What mount(8) can say of any mount, named as there. Bits of mount(2), see `linux/mount.h`.
public enum MountFlag {
    /// set-user-id bits and file capabilities do not count.
    NOSUID(MountCalls.MS_NOSUID),
    /// Device nodes are no devices.
    NODEV(MountCalls.MS_NODEV),
    /// Nothing can be executed.
    NOEXEC(MountCalls.MS_NOEXEC),
    /// Symbolic links are not followed.
    NOSYMFOLLOW(MountCalls.MS_NOSYMFOLLOW),
    /// Reading leaves access times alone.
    NOATIME(MountCalls.MS_NOATIME),
    /// Listing directories leaves theirs alone.
    NODIRATIME(MountCalls.MS_NODIRATIME),
    /// What changes names or xattrs is durable before it returns.
    DIRSYNC(MountCalls.MS_DIRSYNC),
    /// All changes are.
    SYNC(MountCalls.MS_SYNCHRONOUS),
    /// Cairn's own, unknown to the kernel: a call that needs offline blocks fails with ENODATA instead of recalling them.
    NORECALL(0),
    /// Cairn's own too: Samba finds the offline attribute in the xattr `user.DOSATTRIB`.
    DOS_OFFLINE(0),
    /// Cairn's own too: all that an SMB, NFS or S3 server needs. See docs/design/gateways.md.
    GATEWAY(0),
    /// Cairn's own too: the bind mounts of the node's earlier mounts stay dead.
    NOREBIND(0);

    final long bit;

    MountFlag(long bit) {
        this.bit = bit;
    }

    public boolean isKnownToKernel() {
        return bit != 0;
    }

    public String text() {
        return name().toLowerCase(Locale.ROOT);
    }

    public static Optional<MountFlag> of(String text) {
        return Arrays.stream(values()).filter(flag -> flag.text().equals(text)).findFirst();
    }
}
