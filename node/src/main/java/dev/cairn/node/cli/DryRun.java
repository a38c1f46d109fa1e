package dev.cairn.node.cli;

import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Option;

/// The option of the commands that move or drop data. Such a command makes its checks, says what it is about to do, and then asks [#stops].
@NullMarked
public final class DryRun {
    @Option(names = "--dry-run", description = "Make the checks and say what would happen, but change nothing.")
    public boolean wanted;

    /// Whether the command ends here. The remark goes to standard error, because the output may be JSON.
    public boolean stops(Cairn.Subcommand command) {
        command.environment().out().flush();
        if (wanted) {
            command.environment().err().println("This was a dry run: nothing has been changed.");
        }
        return wanted;
    }
}
