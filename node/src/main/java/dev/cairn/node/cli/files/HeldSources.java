package dev.cairn.node.cli.files;

import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cli.VolumePath;
import dev.cairn.node.config.Advice;
import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.RestoreHoldChange.Outcome;
import dev.cairn.text.Reason;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.trees.restore.RestoreHolder;
import java.io.IOException;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.NullMarked;

/// The holds of one restore command on the snapshots that it reads, and what the user has to know about them.
@NullMarked
final class HeldSources implements AutoCloseable {
    private final VolumeCommand command;
    private final VolumePath path;
    private final long runId = ThreadLocalRandom.current().nextLong();
    private final Map<String, RestoreHolder> bySnapshot = new LinkedHashMap<>();
    private final Set<Long> announcedRuns = new HashSet<>();

    HeldSources(VolumeCommand command, VolumePath path) {
        this.command = command;
        this.path = path;
    }

    RestoreHolder hold(String snapshot) throws IOException {
        var holder = bySnapshot.get(snapshot);
        if (holder == null) {
            boolean isHeldByOperator = RestoreHolds.isHeldByOperator(SnapshotCommand.named(command, path.snapshots(), snapshot));
            holder = new RestoreHolder(path.snapshots().resolve(snapshot), path.names(), isHeldByOperator, runId, this::announce);
            bySnapshot.put(snapshot, holder);
        }
        return holder;
    }

    private void announce(RestoreHold awaited) {
        if (announcedRuns.add(awaited.getId())) {
            command.progress().announce("waiting until the %s has ended, or has been silent for %d s"
                    .formatted(RestoreHolds.name(awaited), RestoreHolds.SILENCE_MAX.toSeconds()));
        }
    }

    /// Returns whether a hold stays for a further run.
    boolean end(Outcome outcome) {
        boolean anyStays = false;
        for (var held : bySnapshot.entrySet()) {
            try {
                var kept = held.getValue().end(outcome);
                kept.ifPresent(hold -> command.progress().warn("snapshot %s stays held until you repeat the restore, because %s"
                        .formatted(held.getKey(), hold.getRemovesFirst() ? "files may be missing" : "it has expired meanwhile")));
                anyStays |= kept.isPresent();
            } catch (IOException e) {
                var release = "'cairn snapshot release %s %s'".formatted(held.getKey(), Advice.quote(path.root()));
                command.progress().warn(command.advice().complete("the hold on snapshot %s may stay (%s): repeating the restore ends it, "
                        .formatted(held.getKey(), Reason.of(e)) + "and so does " + release));
            }
        }
        return anyStays;
    }

    @Override
    public void close() {
        bySnapshot.values().forEach(RestoreHolder::close);
    }
}
