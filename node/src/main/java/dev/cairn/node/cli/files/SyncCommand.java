package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ShortPath;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.proto.AdminReply;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.SyncMount;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "sync",
        description = {"Commits everything that has been written through a mount and waits until it is durable.", "",
            "sync(1) does not reach file systems in user space; this does. Exits with 1, once, after",
            "the mount has lost changes."})
final class SyncCommand extends Cairn.Subcommand {
    @Parameters(paramLabel = "DIR", description = "The mount, or any directory of it.")
    Path dir;

    @Override
    public void run() {
        var path = environment().absolute(dir);
        var found = Libc.stat(FileNames.text(path));
        if (found.errno() == Libc.EIO || found.errno() == Libc.ENOTCONN || found.errno() == Libc.ECONNABORTED) {
            throw new CommandFailure(path + " could not be committed: its mount has failed or ended; 'cairn status' says what to do");
        }
        if (found.errno() == Libc.ENOENT || found.errno() == Libc.ENOTDIR || (found.errno() == 0 && !found.stat().isDirectory())) {
            throw new CommandFailure(path + ": no such directory");
        }
        if (found.errno() != 0) {
            throw new CommandFailure(path + ": " + Libc.reason(found.errno()));
        }
        var reply = askMount(path);
        if (reply == null) fsync(path);
        else if (reply.getErrno() != 0) throw new CommandFailure(path + " could not be committed: " + reply.getWhy());
    }

    /// Returns null if the mount does not take the request, as those of version 0.2 do not.
    private AdminReply askMount(Path path) {
        try {
            var reply = environment().volume().call(path, AdminRequest.newBuilder().setSyncMount(SyncMount.getDefaultInstance()).build());
            return reply.getErrno() == 0 || reply.getErrno() == Errno.EIO.number() ? reply : null;
        } catch (IOException _) {
            return null;
        }
    }

    /// Commits the mount's whole transaction too, but reports only what this directory has lost.
    private static void fsync(Path path) {
        try (var near = new ShortPath(path); var channel = FileChannel.open(near.path(), StandardOpenOption.READ)) {
            channel.force(true);
        } catch (IOException e) {
            throw new CommandFailure(path + " could not be committed: " + e.getMessage() + "; the node's log says why", e);
        }
    }
}
