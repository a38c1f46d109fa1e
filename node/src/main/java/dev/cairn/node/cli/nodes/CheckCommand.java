package dev.cairn.node.cli.nodes;

import dev.cairn.node.Advice;
import dev.cairn.node.CheckedVolume;
import dev.cairn.node.LogSetup;
import dev.cairn.node.NodeConfig;
import dev.cairn.node.StateDirectory;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.proto.CheckReport;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.Function;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "check",
        description = {"Checks the consistency of a whole volume.", "",
            "Every metadata and data block has exactly one owner, every count is right, every name leads to an inode and",
            "back. Changes nothing. A mounted volume is checked by its node, as of the last commit, and stays in use. A",
            "stopped volume is checked on its devices; that needs a slot's journal on this machine.",
            "Exits with 0 when all is well and with 1 when there are problems, one line each."})
final class CheckCommand extends StateCommand.Printing {
    static final Duration WITHIN = Duration.ofHours(12);

    @Parameters(arity = "0..2", paramLabel = "DIR | META DATA",
            description = "A mount, or the two devices. Default: the volume of the state directory.")
    List<Path> where = List.of();

    @Override
    public void run() throws IOException {
        var found = switch (where.size()) {
            case 0 -> state().nodeAlive() ? online(running(state())) : offline();
            case 1 -> online(nodeOf(environment().absolute(where.getFirst())));
            default -> offline(environment().absolute(where.get(0)), environment().absolute(where.get(1)), this::journals);
        };
        if (json) json(found);
        else print(found);
        failIf(found.getProblemCount() > 0);
    }

    @Override
    public Advice advice() {
        return where.size() == 1 ? environment().advice().withDir(environment().absolute(where.getFirst()))
                : where.isEmpty() ? super.advice() : environment().advice();
    }

    private void print(CheckReport found) {
        found.getProblemsList().forEach(problem -> advise("%s", problem));
        if (found.getProblemCount() > found.getProblemsCount()) print("... and %d more", found.getProblemCount() - found.getProblemsCount());
        var checked = new StringBuilder();
        found.getCheckedMap().forEach((what, count) -> checked.append(checked.isEmpty() ? "" : ", ").append(count).append(' ').append(what.replace('_', ' ')));
        print("checked %s: %s", checked.isEmpty() ? "a volume that was never used" : checked,
                found.getProblemCount() == 0 ? "no problems" : found.getProblemCount() == 1 ? "1 problem" : found.getProblemCount() + " problems");
    }

    private CheckReport offline() throws IOException {
        if (!state().exists()) throw new CommandFailure("there is no volume in " + state().dir() + "; name its mount or its devices, or --state");
        var config = NodeConfig.load(state().config());
        if (!(config.volume() instanceof NodeConfig.Devices(var meta, var data)))
            throw new CommandFailure("the devices are at " + config.volume().source() + ": check the volume there");
        return offline(meta, data, _ -> List.of(state().journal()));
    }

    private CheckReport offline(Path meta, Path data, Function<String, List<Path>> journals) throws IOException {
        // A damaged block is a line of what is printed; the parts below would warn of it as well.
        LogSetup.level(NodeConfig.LogLevel.ERROR);
        return CheckedVolume.offline(meta, data, journals);
    }

    private StateDirectory.Running running(StateDirectory state) {
        return state.running().orElseThrow(() -> new CommandFailure("the node is still starting; try again"));
    }

    private StateDirectory.Running nodeOf(Path dir) throws IOException {
        if (stateOption != null) return running(state());
        return running(NodeClient.servingAround(environment(), dir).orElseThrow(
                () -> new CommandFailure("no node on this machine serves " + dir + "; 'cairn status' shows what is mounted")));
    }

    private CheckReport online(StateDirectory.Running node) throws IOException {
        return new NodeClient(node).check(false, WITHIN);
    }
}
