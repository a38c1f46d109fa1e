package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.RescueDevices;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Starts the node of a rescue mount, for `mount -o rescue` and `up --rescue`. It gets a state directory of its own, so that the volume's
/// stays as it is.
final class RescueMount {
    private RescueMount() {}

    /// @param options has the options of the mount
    static NodeConfig configure(Cairn.Subcommand command, NodeConfig options, NodeConfig.Rescue volume, String fsid, Path dir)
            throws IOException {
        Path volumeState = command.environment().volumeState(fsid);
        var state = new StateDirectory(volumeState.resolve("rescue" + dir.toString().replace('/', '-')));
        state.create();
        NodeConfig config = options.rescuing(volume, state.dir(), dir);
        state.configure(config);
        return config;
    }

    static void start(Cairn.Subcommand command, NodeConfig config) throws IOException {
        var state = new StateDirectory(config.state());
        new NodeProcess(command.environment(), state, command.progress()).start();
        Path report = RescueDevices.report(state);
        if (Files.size(report) > 0) {
            command.progress().warn("the volume is damaged; " + report + " lists the files that are not shown as they were");
        }
    }
}
