package dev.cairn.transaction;

import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.SnapshotInfo;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// The snapshots that restores make first. The name of an ordinary user's one ends with the uid. Those hold everybody's space, so they
/// are few, and expire.
@NullMarked
public final class UndoSnapshots {
    public static final Duration OF_USERS_KEPT = Duration.ofDays(7);
    static final String PREFIX = "before-restore-";
    private static final int OF_ONE_USER_MAX = 16;
    private static final int OF_ALL_USERS_MAX = 128;
    private static final DateTimeFormatter NAME =
            DateTimeFormatter.ofPattern("'" + PREFIX + "'yyyy-MM-dd'T'HHmmss.SSS", Locale.ROOT).withZone(ZoneOffset.UTC);
    private static final Pattern OF_USER = Pattern.compile(PREFIX + "[0-9T.-]{21}-u([0-9]+)");

    private UndoSnapshots() {}

    public static String name(Instant now, int uid) {
        return uid == 0 ? NAME.format(now) : expiringName(now, uid);
    }

    public static String expiringName(Instant now, int uid) {
        return NAME.format(now) + "-u" + Integer.toUnsignedString(uid);
    }

    /// The snapshots of this name's user, if one of them has to give way to it. Half of the room is for users who have hardly any.
    public static List<SnapshotInfo> ownAtLimit(String name, List<SnapshotInfo> existing) {
        var ofUsers = existing.stream().filter(other -> user(other.getName()).isPresent()).toList();
        var own = ofUsers.stream().filter(other -> user(other.getName()).equals(user(name))).toList();
        int limit = ofUsers.size() >= OF_ALL_USERS_MAX ? 1 : ofUsers.size() >= OF_ALL_USERS_MAX / 2 ? 2 : OF_ONE_USER_MAX;
        return own.size() >= limit ? own : List.of();
    }

    private static Optional<String> user(String name) {
        var match = OF_USER.matcher(name);
        return match.matches() ? Optional.of(match.group(1)) : Optional.empty();
    }

    /// Whether an ordinary user may make this change.
    public static boolean permits(ChangeSnapshots change, int uid) {
        var name = change.hasCreate() ? change.getCreate().getName() : change.getDelete().getName();
        return user(name).equals(Optional.of(Integer.toUnsignedString(uid))) && change.getCreate().getRetainedUntil() == 0
                && !change.getDelete().getForce();
    }

    /// Why the limits for users forbid a snapshot of this name.
    ///
    /// @param existing the oldest first
    public static Optional<String> obstacle(String name, List<SnapshotInfo> existing, int lastNr) {
        if (user(name).isEmpty()) {
            return Optional.empty();
        }
        var ofUsers = existing.stream().map(SnapshotInfo::getName).filter(other -> user(other).isPresent()).toList();
        var own = ofUsers.stream().filter(other -> user(other).equals(user(name))).toList();
        if (own.size() >= OF_ONE_USER_MAX) {
            return Optional.of("you have %d snapshots of earlier restores: 'cairn snapshot delete %s DIR' deletes the oldest"
                    .formatted(own.size(), own.getFirst()));
        }
        // Numbers are never used again, so users must not be able to use them up.
        return ofUsers.size() < OF_ALL_USERS_MAX && lastNr < SnapshotNodes.NR_MAX / 2 ? Optional.empty()
                : Optional.of("users may make no more snapshots: ask the volume's administrator");
    }

    public static boolean hasExpired(SnapshotInfo info, long nowSeconds) {
        return nowSeconds >= Math.max(info.getRetainedUntil(), info.getCreatedSeconds() + OF_USERS_KEPT.toSeconds())
                && user(info.getName()).isPresent();
    }
}
