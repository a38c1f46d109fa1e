package dev.cairn.trees.mirror;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.MirrorSummary;
import java.io.IOException;
import java.nio.file.Files;
import org.jspecify.annotations.NullMarked;

/// Adds to a mirror's summary what only its target knows. It writes nothing, so a read-only mount will do.
@NullMarked
public final class TargetStatus {
    private TargetStatus() {}

    public static void describe(MirrorVolume volume, MirrorRecord known, MirrorSummary.Builder summary) throws IOException {
        var path = MirrorTarget.pathOf(volume, known);
        summary.setSource(known.getSource()).setState(MirrorPhases.isPromoted(known) ? "promoted" : "changed");
        if (path == null) {
            return;
        }
        try (var target = MirrorTarget.inspect(volume, path)) {
            boolean isBusy = target.staging.isLocked();
            target.load();
            summary.setPath(target.shown()).setState(isBusy ? "busy" : state(target));
            if (target.heldSnapshot() == null) {
                summary.clearSnapshot();
            }
            int damaged = target.damagedFiles().size();
            if (damaged > 0) {
                summary.setDamagedFiles(damaged);
            }
            if (summary.getSkippedFiles() > 0) {
                summary.setSkippedList(target.staging.skipped().toString());
            }
            if (!isBusy && MirrorPhases.isPromoting(target.record())) {
                summary.setPromotionUnfinished(true);
            } else if (!isBusy && Files.exists(target.staging.failure())) {
                var cause = new String(Files.readAllBytes(target.staging.failure()), UTF_8);
                summary.setFailure(cause.isEmpty() ? "it could not even record the cause, so see whether the volume is full" : cause);
            }
        }
    }

    private static String state(MirrorTarget target) throws IOException {
        if (!MirrorPhases.isIdle(target.record())) {
            return MirrorPhases.isPromoted(target.record()) ? "promoted" : "interrupted";
        }
        return new ForeignChanges(target).whileIdle() != null ? "changed" : Files.exists(target.staging.plan()) ? "interrupted" : "idle";
    }
}
