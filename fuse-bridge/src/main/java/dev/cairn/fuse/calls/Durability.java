package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.FuseProtocol;
import java.util.Set;

/// Which changes are durable before they are answered. The kernel asks for an fsync itself after what is written through its
/// cache on a `sync` mount; of `dirsync`, and of the rest of `sync`, it leaves everything to the file system.
public final class Durability {
    private final boolean names;
    private final boolean all;
    private volatile boolean forced;

    /// @param options as /proc/self/mountinfo has them
    Durability(Set<String> options) {
        names = options.contains("dirsync");
        all = options.contains("sync");
    }

    /// While this is set, what a POSIX call changes is durable before the answer. The kernel does not know that, and asks for no fsync.
    public void force(boolean forced) {
        this.forced = forced;
    }

    /// A call asks after its change, so that either it commits, or a commit that follows [#force] has the change.
    boolean isForced() {
        return forced;
    }

    public boolean all() {
        return all;
    }

    boolean wants(int opcode, boolean changes) {
        return changes && (all || forced || (names && (FuseProtocol.isOfNames(opcode) || isOfXattrs(opcode))));
    }

    /// `dirsync` covers xattrs for S3 gateways, which keep tags and locks there and never call fsync.
    static boolean isOfXattrs(int opcode) {
        return opcode == FuseProtocol.SETXATTR || opcode == FuseProtocol.REMOVEXATTR;
    }
}
