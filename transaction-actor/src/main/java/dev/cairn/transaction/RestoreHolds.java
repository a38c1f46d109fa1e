package dev.cairn.transaction;

import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.SnapshotInfo;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The rules for the holds that restores put on their snapshots, as the server, the mount and the commands share them.
@NullMarked
public final class RestoreHolds {
    /// A restore that has not renewed its hold for so long counts as interrupted.
    public static final Duration SILENCE_MAX = Duration.ofSeconds(8);
    public static final int PATH_CHARS_MAX = 1024;
    /// A hold keeps everybody's space, so ordinary users get few holds, and on few snapshots.
    private static final int OF_ONE_USER_MAX = 8;
    private static final int OF_ALL_USERS_MAX = 128;
    private static final int SNAPSHOTS_OF_USERS_MAX = 16;
    /// All holds are part of each report of the server.
    private static final int OF_OPERATORS_MAX = 128;

    private RestoreHolds() {}

    /// A server of version 0.9 releases a snapshot, and leaves the list as it is.
    public static List<RestoreHold> of(SnapshotInfo snapshot) {
        return snapshot.getHeld() ? snapshot.getRestoreHoldsList() : List.of();
    }

    public static boolean isHeldByOperator(SnapshotInfo snapshot) {
        return snapshot.getHeld() && !snapshot.getHeldOnlyByRestores();
    }

    /// Such as "restore of /photos by uid 0 on node a". The path begins at the volume's root.
    public static String name(RestoreHold hold) {
        return "restore %sby uid %s on node %s".formatted(hold.getPath().isEmpty() ? "" : "of " + hold.getPath() + " ",
                Integer.toUnsignedString(hold.getUid()), hold.getNode());
    }

    /// Whether a complete run with the first hold does all that the second one's run has left undone.
    public static boolean covers(RestoreHold later, RestoreHold earlier) {
        return (later.getOfOperator() || later.getUid() == earlier.getUid()) && isWithin(earlier.getPath(), later.getPath());
    }

    /// Two runs over the same files would each get a part of the blocks, and neither could finish. No user keeps another one waiting.
    public static boolean mustWait(RestoreHold wanted, RestoreHold other) {
        boolean isPeer = wanted.getUid() == other.getUid() || (wanted.getOfOperator() && other.getOfOperator());
        return isPeer && !other.getInterrupted() && other.getId() != wanted.getId()
                && (isWithin(wanted.getPath(), other.getPath()) || isWithin(other.getPath(), wanted.getPath()));
    }

    public static boolean isWithin(String path, String top) {
        return (path + "/").startsWith(top.equals("/") ? top : top + "/") && !path.isEmpty();
    }

    /// A user's Ctrl-C must not keep a snapshot for ever. But no clock ends a hold on which the last version of a file may depend.
    public static boolean hasLapsed(RestoreHold hold, long nowSeconds) {
        return hold.getInterrupted() && !hold.getOfOperator() && !hold.getRemovesFirst()
                && nowSeconds >= hold.getSinceSeconds() + SnapshotKind.AGE_MAX.toSeconds();
    }

    /// Any user chooses the path, which operators read on their terminals.
    public static Optional<String> malformation(RestoreHold hold) {
        var path = hold.getPath();
        return path.startsWith("/") && path.length() <= PATH_CHARS_MAX && path.chars().noneMatch(Character::isISOControl)
                ? Optional.empty() : Optional.of("the path of the hold is malformed");
    }

    /// Why the limits forbid a further hold.
    public static Optional<String> excess(RestoreHold wanted, SnapshotInfo snapshot, List<SnapshotInfo> all) {
        var alike = all.stream().flatMap(one -> of(one).stream()).filter(hold -> hold.getOfOperator() == wanted.getOfOperator()).toList();
        var ofUsers = all.stream().filter(one -> of(one).stream().anyMatch(hold -> !hold.getOfOperator())).toList();
        long ofUser = alike.stream().filter(hold -> hold.getUid() == wanted.getUid()).count();
        boolean isTooMany = wanted.getOfOperator() ? alike.size() >= OF_OPERATORS_MAX
                : alike.size() >= OF_ALL_USERS_MAX || ofUser >= OF_ONE_USER_MAX
                        || (ofUsers.size() >= SNAPSHOTS_OF_USERS_MAX && !ofUsers.contains(snapshot));
        return Optional.of("too many restores hold snapshots: finish those that 'cairn snapshot list DIR' names").filter(_ -> isTooMany);
    }

    /// Leaves out the paths that other users restore.
    public static SnapshotInfo asSeenBy(int uid, SnapshotInfo snapshot) {
        var seen = snapshot.toBuilder();
        seen.getRestoreHoldsBuilderList().stream().filter(hold -> hold.getUid() != uid).forEach(RestoreHold.Builder::clearPath);
        return seen.build();
    }
}
