package dev.cairn.node.cluster;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.RebuildForecast.Verdict;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Tells operators about the room for the next rebuild, and about the room that background work holds.
@NullMarked
public final class Headroom {
    private static final int SNAPSHOTS_NAMED_MAX = 3;

    private Headroom() {}

    static Optional<Condition> condition(CopiesReport report) {
        var forecast = report.getForecast();
        var why = obstacle(report.getBlockingSnapshotsList(), report.getAwaitedSnapshot()).map("; compaction "::concat).orElse("");
        if (report.getPolicy().getReservedDisks() > 0) {
            return Optional.of(new Condition(Name.RESERVE_MISSING, "a reserve is set, but the room to rebuild a disk is missing" + why))
                    .filter(_ -> forecast.getExcessBytes() > 0 || forecast.getVerdict() == Verdict.NEEDS_DEVICE);
        }
        if (!forecast.getRoomLow() || report.getPolicy().getReserveDeclined()) {
            return Optional.empty();
        }
        var what = (forecast.getExcessBytes() > 0 ? "a dead disk may not be rebuilt before it is replaced"
                : "the room to rebuild a dead disk is running out") + ", and no reserve has been chosen" + why;
        return Optional.of(new Condition(Name.REBUILD_ROOM_LOW, what, (forecast.getReservable() ? ""
                : "add a device, or delete files or snapshots, and then ") + Name.REBUILD_ROOM_LOW.action));
    }

    /// How snapshots hold compaction up, as the rest of a sentence about it.
    public static Optional<String> obstacle(List<String> blockingSnapshots, String awaitedSnapshot) {
        int count = blockingSnapshots.size();
        if (count > 0) {
            return Optional.of("is blocked until you delete " + (count == 1 ? "snapshot " : "the snapshots ")
                    + String.join(", ", blockingSnapshots.subList(0, Math.min(count, SNAPSHOTS_NAMED_MAX)))
                    + (count > SNAPSHOTS_NAMED_MAX ? " and %d more".formatted(count - SNAPSHOTS_NAMED_MAX) : ""));
        }
        return awaitedSnapshot.isEmpty() ? Optional.empty()
                : Optional.of("frees room when the snapshots up to %s have expired or are deleted".formatted(awaitedSnapshot));
    }
}
