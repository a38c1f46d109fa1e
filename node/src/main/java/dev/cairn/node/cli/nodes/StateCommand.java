package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.CommandHistory;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.layout.PairNames;
import dev.cairn.node.notify.SharedEventFile;
import dev.cairn.proto.CommandRecord;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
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

    /// Lets a mount point stand for --state.
    ///
    /// @param dir null when none is given
    void chooseNodeAt(Path dir) throws IOException {
        if (dir == null) return;
        if (stateOption != null) throw usage("want DIR or --state, not both");
        stateOption = NodeClient.stateAt(environment(), environment().absolute(dir)).dir();
    }

    /// The devices to write to: the two that are given, or those of the state directory.
    NodeConfig.Volume volume(List<Path> given) throws IOException {
        if (given.size() == 2) return new NodeConfig.Devices(environment().absolute(given.get(0)), environment().absolute(given.get(1)));
        if (!given.isEmpty()) throw usage("want both devices, META and DATA, or --state");
        if (!state().exists()) throw new CommandFailure("there is no volume in " + state().dir() + "; name its devices, or --state");
        return Relocation.forWriting(state().config()).volume();
    }

    /// The devices of the state directory, for a command that only reads them.
    NodeConfig.Volume devicesToRead() throws IOException {
        if (!state().exists()) throw new CommandFailure("there is no volume in " + state().dir() + "; name its mount or its devices, or --state");
        return PairNames.locate(NodeConfig.load(state().config())).volume();
    }

    /// Where this machine may have journals of the volume.
    List<Path> journals(String fsid) {
        return journals(environment(), stateOption == null ? null : state(), fsid);
    }

    /// @param named the state directory that the user has named, or null
    static List<Path> journals(Environment environment, StateDirectory named, String fsid) {
        if (named != null) return List.of(named.journal());
        var journals = new ArrayList<>(NodeClient.inquiry(environment).ask(List.of(new StateDirectory(environment.defaultState())),
                usual -> Optional.of(usual.journal()).filter(_ -> mayBelongTo(usual, fsid))));
        var mounted = environment.volumeState(fsid);
        if (!Files.isDirectory(mounted)) return journals;
        journals.add(new StateDirectory(mounted).journal());
        try (var slots = Files.newDirectoryStream(mounted, "slot-*")) {
            slots.forEach(slot -> journals.add(new StateDirectory(slot).journal()));
        } catch (IOException e) {
            throw new CommandFailure("cannot look for the volume's journal: " + e, e);
        }
        return journals;
    }

    /// Damage in another volume's journal must not stop the command.
    private static boolean mayBelongTo(StateDirectory state, String fsid) {
        try {
            return state.secret().fsidText().equals(fsid);
        } catch (IOException _) {
            return true;    // a volume of format 1 has no secret
        }
    }

    /// A running node records its orders itself. Devices that are named without --state may belong to another volume than the default one.
    @Override
    protected void record(CommandRecord command) {
        if (stateOption == null && spec.commandLine().getParseResult().hasMatchedPositional(0)) return;
        try {
            if (state().exists() && !state().nodeAlive()) new SharedEventFile(state()).append(command);
        } catch (IOException e) {
            CommandHistory.warn(this, Reason.of(e));
        }
    }

    @Override
    public Advice advice() {
        return adviceFor(state());
    }

    /// With the paths of that node, as far as its configuration can be read.
    Advice adviceFor(StateDirectory state) {
        var advice = super.advice().withState(state.dir());
        try {
            return state.exists() ? advice.of(NodeConfig.load(state.config())) : advice;
        } catch (NodeConfig.Invalid _) {
            return advice;    // the message that is being completed may be about this very file
        }
    }

    /// A command line for the user to copy: with --state exactly when this one had it.
    String commandLine(String command) {
        return advice().command(command + (stateOption == null ? "" : " --state STATE"));
    }

    abstract static class Printing extends StateCommand {
        @Option(names = "--json", description = "Print JSON.")
        boolean json;
    }
}
