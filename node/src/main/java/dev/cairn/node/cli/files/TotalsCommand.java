package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.proto.TotalCounts;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.Total;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Option;

/// A command about the totals of users, groups and projects.
abstract class TotalsCommand extends VolumeCommand.AtPath {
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
        return totals(mount, new Total(kind, first), new Total(kind, last, -1, -1), limited);
    }
}
