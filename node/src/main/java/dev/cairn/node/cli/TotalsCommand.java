package dev.cairn.node.cli;

import dev.cairn.node.Bytes;
import dev.cairn.proto.GetTotals;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Total;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Option;

/// A command about the totals of users, groups and projects.
abstract class TotalsCommand extends VolumeCommand.AtPath {
    static final long BLOCK = dev.cairn.block.DeviceLabel.DATA_BLOCK_BYTES;

    @Option(names = "--user", paramLabel = "USER", description = "This user alone, by name or number.")
    String user;

    @Option(names = "--group", paramLabel = "GROUP", description = "This group alone.")
    String group;

    @Option(names = "--project", paramLabel = "ID", description = "Only this project. 0 stands for files without a project.")
    String project;

    @Option(names = {"-h", "--human"}, description = "Print sizes with a unit instead of bytes.")
    boolean human;

    String amount(long bytes) {
        return human ? Bytes.human(bytes) : Long.toString(bytes);
    }

    List<TotalCounts> totals(Path mount, Kind kind, long first, long last, boolean limited) {
        return totals(this, mount, new Total(kind, first), new Total(kind, last, -1, -1), limited);
    }

    static List<TotalCounts> totals(VolumeCommand command, Path mount, Total first, Total last, boolean limited) {
        var found = new ArrayList<TotalCounts>();
        var question = GetTotals.newBuilder().setFirst(first.message()).setLast(last.message()).setLimited(limited);
        command.eachPage(mount, request -> request.setGetTotals(question), page -> {
            for (var total : page.getTotalsRead().getTotalsList())
                // A page begins with the last one of the page before it.
                if (total.getCountsCount() > 0 && (found.isEmpty() || !Total.of(found.getLast()).equals(Total.of(total)))) found.add(total);
        });
        return found;
    }
}
