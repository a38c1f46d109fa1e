package dev.cairn.quorum.server.replication;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.TemporarySnapshots;
import dev.cairn.transaction.UndoSnapshots;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// Tells the snapshots that will go by themselves from the **lasting** ones, whose blocks a move would store twice for good.
@NullMarked
final class SnapshotExpiry {
    /// A mirror or a weekly script has replaced its snapshot by then.
    private static final Duration ROTATION_MAX = Duration.ofDays(8);
    /// The target of a mirror keeps a month of snapshots.
    private static final Duration PULLED_ROTATION_MAX = Duration.ofDays(35);

    private SnapshotExpiry() {}

    /// Both lists begin with the oldest.
    static List<SnapshotInfo> lasting(List<SnapshotInfo> all, long nowSeconds) {
        return IntStream.range(0, all.size()).filter(index -> !expires(all.get(index), index, nowSeconds)).mapToObj(all::get).toList();
    }

    private static boolean expires(SnapshotInfo snapshot, int index, long nowSeconds) {
        boolean pulled = snapshot.getName().startsWith("pulled-");
        long dueSeconds = snapshot.getCreatedSeconds() + (pulled ? PULLED_ROTATION_MAX : ROTATION_MAX).toSeconds();
        // The server cannot know of an operator's script, and takes the deletion of an earlier snapshot as the sign of one.
        boolean rotates = pulled || snapshot.getName().startsWith("mirror-") || snapshot.getNr() > index + 1;
        return (rotates && Math.max(nowSeconds, snapshot.getRetainedUntil()) < dueSeconds)
                || snapshot.getScheduled() || TemporarySnapshots.isTemporary(snapshot)
                || UndoSnapshots.hasExpired(snapshot, dueSeconds);
    }
}
