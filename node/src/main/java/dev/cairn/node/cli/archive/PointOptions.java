package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.text.Reason;
import dev.cairn.tier.restore.PointChooser;
import dev.cairn.tier.restore.PointChooser.Choice;
import dev.cairn.tier.store.RestoreSource;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Option;

/// The options that list and choose restore points, and what a command says about the state that it gives.
@NullMarked
final class PointOptions {
    @Option(names = "--point",
            description = "Give the volume as it was at one moment: the newest restore point that is complete for the paths, "
                    + "or with --at the newest up to that time. Exit with 0 only if every wanted file is of that moment.")
    boolean wanted;

    @Option(names = "--allow-incomplete",
            description = "Have --point take the newest point even if it is incomplete. The command then exits with 1.")
    boolean allowsIncomplete;

    @Option(names = "--list-points", description = "Only print the restore points.")
    boolean list;

    /// Throws IllegalArgumentException.
    boolean isWanted() {
        if (allowsIncomplete && !wanted) {
            throw new IllegalArgumentException("--allow-incomplete needs --point");
        }
        return wanted;
    }

    /// @param warnings hears of each newer point that is passed over
    Choice choose(PointChooser chooser, RestoreSource from, long atMillis, List<Path> paths, Consumer<String> warnings) throws IOException {
        var candidates = chooser.upTo(atMillis);
        var when = atMillis == Timeline.NEVER ? "" : " up to " + Instant.ofEpochMilli(atMillis);
        if (candidates.isEmpty()) {
            throw new CommandFailure(from.store() + " has no restore point" + when
                    + ": see --list-points, or leave out --point to get each file as it was copied");
        }
        var remedy = allowsIncomplete ? "leave out --point" : "name fewer paths, or add --allow-incomplete";
        return chooser.choose(candidates, paths, allowsIncomplete,
                        (marker, why) -> warnings.accept("the point of " + marker.moment() + " is passed over: " + why))
                .orElseThrow(() -> new CommandFailure("%s has no complete restore point%s: %s to get files of different moments"
                        .formatted(from.store(), when, remedy)));
    }

    static String describe(Choice chosen, List<Path> paths) {
        var verdict = paths.isEmpty() ? "complete" : "complete for these paths";
        if (!chosen.flaw().isEmpty()) {
            verdict = "incomplete: " + chosen.flaw();
        } else if (chosen.leftOutFiles() > 0) {
            verdict = "without " + chosen.leftOutFiles() + " files that the policy left out, which an earlier point may have";
        }
        return "point      of %s, %s; without --point you get what was copied later".formatted(chosen.marker().moment(), verdict);
    }

    /// @param place where another state has to go
    static String describeMixedState(PointChooser chooser, long atMillis, String place) throws IOException {
        return "note       this state is not a restore point, so its files are of different moments; " + (chooser.upTo(atMillis).isEmpty()
                ? "the tier has none up to that time" : "--point gives the newest complete one, and needs " + place);
    }

    static List<String> listing(PointChooser chooser, RestoreSource from, String volume) throws IOException {
        var lines = new ArrayList<String>();
        for (var marker : chooser.upTo(Timeline.NEVER).reversed()) {
            // A locked history shows nothing that was stored after --at.
            var at = from.isSealed() && marker.stored().isAfter(marker.moment()) ? marker.stored() : marker.moment();
            var start = "%s  --point --at @%d".formatted(marker.moment(), at.getEpochSecond());
            try {
                var flaw = chooser.flaw(marker);
                if (!flaw.isEmpty()) {
                    lines.add(start + " --allow-incomplete  incomplete: " + flaw);
                } else if (chooser.leavesFilesOut(marker)) {
                    lines.add(start + "  partial: one moment, without the files that the policy left out or that were lost before");
                } else {
                    lines.add(start + "  complete");
                }
            } catch (IOException e) {
                lines.add(start + "  unreadable: " + Reason.of(e));
            }
        }
        if (lines.isEmpty()) {
            throw new CommandFailure(from.store() + " has no restore point of volume " + volume + ": its files can be had without --point");
        }
        return lines;
    }
}
