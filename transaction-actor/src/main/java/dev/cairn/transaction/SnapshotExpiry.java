package dev.cairn.transaction;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotInfoOrBuilder;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Tells the snapshots that will go by themselves from the **lasting** ones. Compaction and tiers both ask, because a block that they
/// take from a file becomes free only with its last snapshot. docs/design/snapshots.md has the table.
@NullMarked
public final class SnapshotExpiry {
    /// A monthly snapshot may be some days late.
    private static final Duration TURN_MAX = Duration.ofDays(35);

    private SnapshotExpiry() {}

    /// Keeps the order.
    public static List<SnapshotInfo> lasting(List<SnapshotInfo> all, long nowSeconds) {
        return all.stream().filter(one -> !rotates(one, all, nowSeconds) && !TemporarySnapshots.isTemporary(one)
                && !UndoSnapshots.hasExpired(one, turnEndSeconds(one))).toList();
    }

    /// Whether a schedule, a mirror or a script will replace the snapshot with a newer one.
    public static boolean rotates(SnapshotInfo snapshot, List<SnapshotInfo> all, long nowSeconds) {
        return snapshot.getScheduled() || (isWithinTurn(snapshot, nowSeconds)
                && (isOfMirror(snapshot) || snapshot.getInSeries() || formsSeries(snapshot, all)));
    }

    /// Whether the snapshot is neither older than the longest turn, nor retained for longer.
    public static boolean isWithinTurn(SnapshotInfo snapshot, long nowSeconds) {
        return Math.max(nowSeconds, snapshot.getRetainedUntil()) <= turnEndSeconds(snapshot);
    }

    /// Cairn cannot know of an operator's script, and takes two manual snapshots within one turn as the sign of one. The server notes
    /// the answer in a new snapshot, because the script may delete the other one at once.
    public static boolean formsSeries(SnapshotInfoOrBuilder snapshot, List<SnapshotInfo> others) {
        return isManual(snapshot) && others.stream().anyMatch(other -> other.getNr() != snapshot.getNr() && isManual(other)
                && Math.abs(other.getCreatedSeconds() - snapshot.getCreatedSeconds()) <= TURN_MAX.toSeconds());
    }

    /// Whether an operator or a script has asked for the snapshot, and no part of Cairn.
    public static boolean isManual(SnapshotInfoOrBuilder snapshot) {
        return !snapshot.getScheduled() && !isOfMirror(snapshot) && !snapshot.getName().startsWith(TemporarySnapshots.PREFIX)
                && !snapshot.getName().startsWith(UndoSnapshots.PREFIX);
    }

    private static boolean isOfMirror(SnapshotInfoOrBuilder snapshot) {
        return snapshot.getName().startsWith("mirror-") || snapshot.getName().startsWith("pulled-");
    }

    private static long turnEndSeconds(SnapshotInfo snapshot) {
        return snapshot.getCreatedSeconds() + TURN_MAX.toSeconds();
    }
}
