package dev.cairn.node.cli.nodes;

import dev.cairn.linux.TrustedPath;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.notify.Notifier;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "node",
        description = {"Runs a node in the foreground: its quorum slot, its mount and its HTTP port.", "",
            "SIGTERM, SIGINT and SIGHUP unmount, commit and exit with 0. CONFIG is described in docs/reference/configuration.md."})
final class NodeCommand extends Cairn.Subcommand {
    @Parameters(paramLabel = "CONFIG", description = "Configuration file (HOCON).")
    Path config;

    @Override
    public void run() throws IOException {
        TrustedPath.require(environment().absolute(config));
        NodeConfig settings;
        try {
            settings = prepare();
        } catch (IOException | RuntimeException e) {
            Notifier.startFailed(NodeConfig.load(environment().absolute(config)), RunningNodes.of(environment().variables()).dir(), e.getMessage());
            throw e;
        }
        runNode(settings, environment().absolute(config));
    }

    private NodeConfig prepare() throws IOException {
        var settings = Relocation.settle(environment().absolute(config), this);
        var state = new StateDirectory(settings.state());
        StaleMounts.release(environment(), state, settings.mounts(), progress());
        // A node.conf that is no copy may be the given file, or a part of it.
        if (!state.nodeAlive() && (!state.exists() || state.origin().isPresent())) {
            state.create();
            state.setOrigin(Optional.of(environment().absolute(config)).filter(file -> !file.equals(state.config())));
            state.configure(settings);
        }
        return settings;
    }
}
