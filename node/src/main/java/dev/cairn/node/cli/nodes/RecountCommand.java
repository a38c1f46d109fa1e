package dev.cairn.node.cli.nodes;

import dev.cairn.filesystem.VolumeCheck;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.CheckReport;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

@Command(name = "recount",
        description = {"Recounts the totals that 'cairn usage' shows, and corrects wrong ones.", "",
            "Every change updates the totals, so you need this only when 'cairn check' says so. It reads the",
            "whole volume, which stays in use."})
final class RecountCommand extends Cairn.Subcommand {
    @Parameters(paramLabel = "DIR", description = "A mount of this machine.")
    Path dirArgument;

    @Override
    public void run() throws IOException {
        var dir = environment().absolute(dirArgument);
        var node = NodeClient.servingAround(environment(), dir).flatMap(StateDirectory::running)
                .orElseThrow(() -> new CommandFailure("no node of this user serves " + dir + "; 'cairn status' shows what is mounted"));
        long mended = 0;
        CheckReport found;
        do {
            found = new NodeClient(node).through(dir).check(true, CheckCommand.WITHIN);
            mended += found.getMissingCount() + found.getTreesCount();
        } while (found.containsChecked(VolumeCheck.UNLISTED_TREES));
        print(mended == 0 ? "all totals were right" : "%d totals were wrong and are right now", mended);
    }
}
