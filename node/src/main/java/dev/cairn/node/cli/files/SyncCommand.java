package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ShortPath;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "sync",
        description = {"Commits everything that has been written through a mount and waits until it is durable.", "",
            "sync(1) does not reach file systems in user space; this does."})
final class SyncCommand extends Cairn.Subcommand {
    @Parameters(paramLabel = "DIR", description = "The mount, or any directory of it.")
    Path dir;

    @Override
    public void run() {
        var path = environment().absolute(dir);
        var found = Libc.stat(FileNames.text(path));
        if (found.errno() != 0 || !found.stat().isDirectory()) throw new CommandFailure(path + ": no such directory");
        // fsync of a directory commits the mount's whole transaction.
        try (var near = new ShortPath(path); var channel = FileChannel.open(near.path(), StandardOpenOption.READ)) {
            channel.force(true);
        } catch (IOException e) {
            throw new CommandFailure(path + " could not be committed: " + e.getMessage() + "; the node's log says why", e);
        }
    }
}
