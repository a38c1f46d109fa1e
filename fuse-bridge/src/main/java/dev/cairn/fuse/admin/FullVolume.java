package dev.cairn.fuse.admin;

import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.AwaitFull;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.security.SecureRandom;

/// The way of an agent to hear that the data device is full. While it releases files, who writes waits for the blocks instead of getting
/// ENOSPC. For one thread.
public final class FullVolume {
    private final Path dir;
    private final long agent = new SecureRandom().nextLong();

    /// @param dir any directory of the mount
    public FullVolume(Path dir) {
        this.dir = dir;
    }

    /// Returns when data blocks are wanted, which may take for ever. Call it again after each release of some files: the server counts on an
    /// agent for half a minute, and writers wait for ten seconds after blocks have last become free.
    ///
    /// @param canFree whether anything could be released. Nobody waits for an agent that has nothing
    /// @param copies  the agent copies files before it frees them: writers wait for ten seconds after each call with `canFree`
    /// @throws IOException when the mount has ended
    public void await(boolean canFree, boolean copies) throws IOException {
        // What has been released is free when it is committed.
        try (var directory = FileChannel.open(dir)) {
            directory.force(true);
        }
        var request = AdminRequest.newBuilder().setAwaitFull(AwaitFull.newBuilder().setAgent(agent).setCanFree(canFree).setCopies(copies)).build();
        while (true) {
            var reply = AdminIoctl.call(dir, request);
            if (reply.getErrno() == 0) return;
            if (reply.getErrno() != Errno.EAGAIN.number()) throw new IOException(dir + ": " + reply.getWhy());
        }
    }
}
