package dev.cairn.node.cli.nodes;

import dev.cairn.node.NodeRunner;
import dev.cairn.node.StateDirectory;
import dev.cairn.node.cli.Cairn;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "node",
        description = {"Runs a node in the foreground: its quorum slot, its mount and its HTTP port.", "",
            "SIGTERM and SIGINT unmount, commit and exit with 0. CONFIG is described in docs/configuration.md."})
final class NodeCommand extends Cairn.Subcommand {
    @Parameters(paramLabel = "CONFIG", description = "Configuration file (HOCON).")
    Path config;

    @Override
    public void run() throws IOException {
        var settings = Relocation.settle(environment().absolute(config), progress());
        StaleMounts.release(environment(), new StateDirectory(settings.state()), settings.mounts(), progress());
        exitWith(NodeRunner.run(settings, environment().variables()));
    }
}
