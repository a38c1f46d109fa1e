package dev.cairn.fuse.calls;

import dev.cairn.fuse.wire.FuseProtocol;

/// Which changes are durable before they are answered. The kernel asks for an fsync itself after what is written through its
/// cache on a `sync` mount; of `dirsync`, and of the rest of `sync`, it leaves everything to the file system.
public final class Durability {
    private final boolean names;
    private final boolean all;
    private final boolean gateway;
    private volatile boolean forced;

    Durability(Calls.Settings settings) {
        names = settings.options().contains("dirsync");
        all = settings.options().contains("sync");
        gateway = settings.isGateway();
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

    /// Whether close(2) of a descriptor that can write waits for a commit.
    boolean commitsAtClose() {
        return gateway;
    }

    /// Whether this request's close(2) waits for a commit.
    boolean gatewayWantsAtClose(Request request) {
        return gateway && !isOfRestore(request);
    }

    /// Whether the option `gateway` makes a change other than a write wait for a commit. Ask after the change.
    ///
    /// @param file the file that the call has opened, or whose attributes it has changed; 0 for the other calls on names
    boolean gatewayWants(Request request, long file) {
        if (!gateway || isOfRestore(request)) {
            return false;
        }
        // A crash takes a file without a name anyway. SMB promises nothing for a file until its close, which commits.
        return file == 0 || (!request.calls.known.isUnlinked(file)
                && !(request.caller.isSamba() && request.calls.handles.awaitsClose(file, request.caller.pid())));
    }

    /// A caller from outside the node's PID namespace has no number, and so cannot be told from others.
    private static boolean isOfRestore(Request request) {
        for (var guard : request.calls.handles.guards()) {
            if (guard.getDefersCommits() && guard.getPid() != 0 && guard.getPid() == request.buffer.pid()) {
                return true;
            }
        }
        return false;
    }

    /// `dirsync` covers xattrs for S3 gateways, which keep tags and locks there and never call fsync.
    static boolean isOfXattrs(int opcode) {
        return opcode == FuseProtocol.SETXATTR || opcode == FuseProtocol.REMOVEXATTR;
    }
}
