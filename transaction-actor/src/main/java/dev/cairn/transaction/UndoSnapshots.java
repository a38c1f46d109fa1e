package dev.cairn.transaction;

import static dev.cairn.transaction.SnapshotKind.EXPIRING_UNDO;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotInfoOrBuilder;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The limits for the snapshots that ordinary users' restores make first. Those hold everybody's space, so they are few.
@NullMarked
public final class UndoSnapshots {
    private static final int OF_ONE_USER_MAX = 16;
    private static final int OF_ALL_USERS_MAX = 128;

    private UndoSnapshots() {}

    /// The snapshots of the wanted one's user, if one of them has to give way to it. Half of the room is for users who have hardly any.
    public static List<SnapshotInfo> ownAtLimit(SnapshotInfoOrBuilder wanted, List<SnapshotInfo> existing) {
        long ofUsers = existing.stream().filter(EXPIRING_UNDO::includes).count();
        var own = own(wanted, existing);
        int limit = ofUsers >= OF_ALL_USERS_MAX ? 1 : ofUsers >= OF_ALL_USERS_MAX / 2 ? 2 : OF_ONE_USER_MAX;
        return own.size() >= limit ? own : List.of();
    }

    private static List<SnapshotInfo> own(SnapshotInfoOrBuilder wanted, List<SnapshotInfo> existing) {
        return existing.stream().filter(other -> EXPIRING_UNDO.includes(other, SnapshotKind.ownerOf(wanted)))
                .filter(other -> !RestoreHolds.isHeldByOperator(other)).toList();
    }

    /// Whether an ordinary user may make or delete this snapshot.
    public static boolean permits(SnapshotInfoOrBuilder snapshot, int uid) {
        return EXPIRING_UNDO.includes(snapshot, Integer.toUnsignedString(uid));
    }

    /// Why the limits for users forbid the wanted snapshot.
    ///
    /// @param existing the oldest first
    public static Optional<String> obstacle(SnapshotInfoOrBuilder wanted, List<SnapshotInfo> existing, int lastNr) {
        if (!EXPIRING_UNDO.includes(wanted)) {
            return Optional.empty();
        }
        var own = own(wanted, existing);
        if (own.size() >= OF_ONE_USER_MAX) {
            return Optional.of("you have %d snapshots of earlier restores: 'cairn snapshot delete %s DIR' deletes the oldest"
                    .formatted(own.size(), own.getFirst().getName()));
        }
        // Numbers are never used again, so users must not be able to use them up.
        return existing.stream().filter(EXPIRING_UNDO::includes).count() < OF_ALL_USERS_MAX && lastNr < SnapshotNodes.NR_MAX / 2
                ? Optional.empty() : Optional.of("users may make no more snapshots: ask the volume's administrator");
    }
}
