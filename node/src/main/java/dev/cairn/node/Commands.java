package dev.cairn.node;

import dev.cairn.node.cli.CommandSet;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.cli.archive.ArchiveCommands;
import dev.cairn.node.cli.files.FileCommands;
import dev.cairn.node.cli.nodes.NodeCommands;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine;

/// Wires the command line: the three groups of subcommands, and the node that some of them run.
@NullMarked
public final class Commands {
    private static final CommandSet ALL = new CommandSet(
            Stream.of(NodeCommands.ALL, FileCommands.ALL, ArchiveCommands.ALL).flatMap(List::stream).toList(), NodeRunner::run);

    private Commands() {}

    /// Runs one command line in the environment of this process, and returns its exit code.
    public static int run(String... args) {
        return Cairn.run(ALL, args);
    }

    public static int run(Environment environment, String... args) {
        return Cairn.run(ALL, environment, args);
    }

    /// Describes all commands for the generators of man pages and completion.
    public static CommandLine all() {
        return Cairn.allCommands(ALL);
    }
}
