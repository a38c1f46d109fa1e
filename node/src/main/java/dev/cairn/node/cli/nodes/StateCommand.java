package dev.cairn.node.cli.nodes;

import dev.cairn.node.NodeConfig;
import dev.cairn.node.StateDirectory;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/// A command about the volume of one state directory.
abstract class StateCommand extends Cairn.Subcommand {
    @Option(names = "--state", paramLabel = "STATE",
            description = {"The node's state directory; after 'cairn up' it holds the volume too.",
                "Default: $XDG_DATA_HOME/cairn or ~/.local/share/cairn."})
    Path stateOption;

    StateDirectory state() {
        var environment = environment();
        return new StateDirectory(stateOption == null ? environment.defaultState() : environment.absolute(stateOption));
    }

    /// The devices to write to: the two that are given, or those of the state directory.
    NodeConfig.Devices devices(List<Path> given) throws IOException {
        if (given.size() == 2) return new NodeConfig.Devices(environment().absolute(given.get(0)), environment().absolute(given.get(1)));
        if (!given.isEmpty()) throw usage("want both devices, META and DATA, or --state");
        if (!state().exists()) throw new CommandFailure("there is no volume in " + state().dir() + "; name its devices, or --state");
        var volume = Relocation.forWriting(state().config()).volume();
        if (volume instanceof NodeConfig.Devices devices) return devices;
        throw new CommandFailure("the devices are at " + volume.source() + ": run the command there");
    }

    /// A command line for the user to copy: with --state exactly when this one had it.
    String commandLine(String command) {
        var launcher = System.getProperty("cairn.launcher");
        var name = "cairn";
        if (launcher != null && !isOnPath(launcher)) {
            var path = Path.of(launcher);
            name = path.getParent().equals(environment().cwd()) ? "./" + path.getFileName() : launcher;
        }
        return name + " " + command + (stateOption == null ? "" : " --state " + stateOption);
    }

    /// Whether the shell finds this launcher under the name `cairn`.
    private boolean isOnPath(String launcher) {
        var found = Stream.of(environment().variables().getOrDefault("PATH", "").split(":"))
                .map(dir -> Path.of(dir, "cairn")).filter(Files::isExecutable).findFirst();
        try {
            return found.isPresent() && Files.isSameFile(found.get(), Path.of(launcher));
        } catch (IOException _) {
            return false;    // the full path is always right
        }
    }

    abstract static class Printing extends StateCommand {
        @Option(names = "--json", description = "Print JSON.")
        boolean json;
    }
}
