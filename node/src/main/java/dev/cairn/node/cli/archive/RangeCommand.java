package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.DryRun;
import dev.cairn.node.cli.Progress;
import dev.cairn.proto.AdminRequest;
import java.nio.file.Path;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Mixin;

/// A command that takes a range of blocks from a file. Scripts call it for each file, so it tells its plan only to a person.
@NullMarked
abstract class RangeCommand extends ArchiveCommand {
    @Mixin
    DryRun dryRun = new DryRun();

    final void carryOut(Path file, String plan, Consumer<AdminRequest.Builder> tried, Consumer<AdminRequest.Builder> real) {
        if (dryRun.wanted) {
            ask(file, tried);
        }
        if (dryRun.wanted || Progress.personWatches()) {
            print("%s: %s", file, plan);
        }
        if (!dryRun.stops(this)) {
            ask(file, real);
        }
    }
}
