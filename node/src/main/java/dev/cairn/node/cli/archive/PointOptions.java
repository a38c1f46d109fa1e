package dev.cairn.node.cli.archive;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.text.Reason;
import dev.cairn.tier.store.RestorePoints;
import dev.cairn.tier.store.RestorePoints.Marker;
import dev.cairn.tier.store.RestoreSource;
import dev.cairn.tier.store.Timeline;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// The options that list and choose restore points, and what a command says about the state that it gives.
@NullMarked
final class PointOptions {
    @Option(names = "--point",
            description = "Give the volume as it was at one moment: the newest restore point, or with --at the newest up to that time.")
    boolean wanted;

    @Option(names = "--list-points", description = "Only print the restore points.")
    boolean list;

    /// Null without `--point`.
    @Nullable Marker choose(RestoreSource from, String volume, long atMillis) throws IOException {
        return !wanted ? null : newest(from, volume, atMillis).orElseThrow(() -> new CommandFailure(from.store() + " has no restore point"
                + (atMillis == Timeline.NEVER ? "" : " up to " + Instant.ofEpochMilli(atMillis))
                + ": see --list-points, or leave out --point to get each file as it was copied"));
    }

    private static Optional<Marker> newest(RestoreSource from, String volume, long atMillis) throws IOException {
        return new RestorePoints(from.store(), volume).markers().reversed().stream()
                .filter(marker -> marker.moment().toEpochMilli() <= atMillis).findFirst();
    }

    /// One line that says whether the state is one moment of the volume.
    static String describe(RestoreSource from, String volume, long atMillis, @Nullable Marker chosen) throws IOException {
        if (chosen != null) {
            return "point      of %s, %s; without --point you get what was copied later".formatted(chosen.moment(),
                    completeness(new RestorePoints(from.store(), volume), chosen));
        }
        return "note       this state is not a restore point, so its files are of different moments; " + newest(from, volume, atMillis)
                .map(marker -> "--point gives the volume as it was at " + marker.moment()).orElse("the tier has none up to that time");
    }

    static List<String> listing(RestoreSource from, String volume) throws IOException {
        var points = new RestorePoints(from.store(), volume);
        var lines = new ArrayList<String>();
        for (var marker : points.markers()) {
            // A locked history shows nothing that was stored after --at.
            var at = from.isSealed() && marker.stored().isAfter(marker.moment()) ? marker.stored() : marker.moment();
            lines.add("%s  --point --at @%d  %s".formatted(marker.moment(), at.getEpochSecond(), completeness(points, marker)));
        }
        if (lines.isEmpty()) {
            throw new CommandFailure(from.store() + " has no restore point of volume " + volume + ": its files can be had without --point");
        }
        return lines;
    }

    private static String completeness(RestorePoints points, Marker marker) {
        try {
            var flaw = points.flaw(marker);
            return flaw.isEmpty() ? "complete" : "incomplete: " + flaw;
        } catch (IOException e) {
            return "unreadable: " + Reason.of(e);
        }
    }
}
