package dev.cairn.transaction;

import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotInfoOrBuilder;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SpaceReport;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// Knows every kind of snapshot: its name, who deletes it, and when. docs/design/snapshots.md has the table.
///
/// The parts of Cairn mark their snapshots by name, so that a server of any version can make them. `cairn snapshot create` and the
/// schedule set a flag instead, which overrules the name.
@NullMarked
public enum SnapshotKind {
    /// The operator deletes it, or the operator's script does: see [#formsSeries].
    MANUAL(""),
    /// The server deletes the oldest ones beyond the schedule's count. [SnapshotPeriod] has the calendar.
    SCHEDULED(""),
    /// A tier's agent deletes it when the restore point is stored. The agent may be dead, so the server deletes it too: see [#mustGo].
    RESTORE_POINT("@restore-point\\.([a-z0-9-]+)\\+*"),
    /// It has what root's restore has overwritten. The operator deletes it.
    UNDO("before-restore-[0-9T.-]{21}()"),
    /// It has what another user's restore has overwritten. The server deletes it after a week, or the user's next restores do.
    EXPIRING_UNDO("before-restore-[0-9T.-]{21}-u([0-9]+)"),
    /// The source of a mirror deletes it after the next pull.
    MIRROR_BASE("mirror-(.+)-[0-9a-f]{16}"),
    /// The target of a mirror deletes the oldest ones beyond its counts, until the mirror is promoted or forgotten.
    PULLED("pulled-(.+)-[0-9]+(?:-partial)?"),
    /// It has what a mirror's full comparison has overwritten. The operator deletes it.
    BEFORE_RESYNC("before-resync-(.+)-[0-9]+");

    /// The longest wait for a snapshot's end that is worth while. A monthly script may be some days late.
    public static final Duration TURN_MAX = Duration.ofDays(35);
    /// How long the server keeps a [#RESTORE_POINT] or an [#EXPIRING_UNDO].
    public static final Duration AGE_MAX = Duration.ofDays(7);
    private static final int FREE_PERCENT_MIN = 2;
    private static final DateTimeFormatter UNDO_NAME =
            DateTimeFormatter.ofPattern("'before-restore-'yyyy-MM-dd'T'HHmmss.SSS", Locale.ROOT).withZone(ZoneOffset.UTC);

    /// The group is the owner: a tier, a uid or a mirror. No name is empty, so the empty pattern matches none.
    private final Pattern names;

    SnapshotKind(String names) {
        this.names = Pattern.compile(names);
    }

    public static SnapshotKind of(SnapshotInfoOrBuilder snapshot) {
        if (snapshot.getScheduled()) {
            return SCHEDULED;
        }
        // Before version 0.8 the command set no flag. But no part of Cairn retains a snapshot.
        if (snapshot.getManual() || snapshot.getRetainedUntil() != 0) {
            return MANUAL;
        }
        return Arrays.stream(values()).filter(kind -> kind.names.matcher(snapshot.getName()).matches()).findFirst().orElse(MANUAL);
    }

    /// What [#of] needs to know of the snapshot that a request would make.
    public static SnapshotInfo.Builder wantedBy(ChangeSnapshots.Create create) {
        return SnapshotInfo.newBuilder().setName(create.getName()).setRetainedUntil(create.getRetainedUntil())
                .setManual(create.getManual());
    }

    /// The tier, the uid or the mirror that the snapshot belongs to. It is empty for the other kinds.
    public static String ownerOf(SnapshotInfoOrBuilder snapshot) {
        var match = of(snapshot).names.matcher(snapshot.getName());
        return match.matches() ? match.group(1) : "";
    }

    public boolean includes(SnapshotInfoOrBuilder snapshot) {
        return of(snapshot) == this;
    }

    public boolean includes(SnapshotInfoOrBuilder snapshot, String owner) {
        return includes(snapshot) && ownerOf(snapshot).equals(owner);
    }

    // ---- names

    /// The name avoids an operator's snapshot, which would otherwise stop the tier's restore points.
    public static String restorePointName(String tier, List<SnapshotInfo> existing) {
        var name = new StringBuilder("@restore-point." + tier);
        while (existing.stream().anyMatch(other -> other.getName().contentEquals(name))) {
            name.append('+');
        }
        return name.toString();
    }

    public static String undoName(Instant now, int uid) {
        return uid == 0 ? UNDO_NAME.format(now) : expiringUndoName(now, uid);
    }

    public static String expiringUndoName(Instant now, int uid) {
        return UNDO_NAME.format(now) + "-u" + Integer.toUnsignedString(uid);
    }

    /// The random part tells it from every snapshot of another history, in which numbers and times may repeat.
    public static String mirrorBaseName(String mirror, long random) {
        return "mirror-%s-%016x".formatted(mirror, random);
    }

    public static String pulledName(String mirror, int nr, boolean isPartial) {
        return "pulled-" + mirror + "-" + nr + (isPartial ? "-partial" : "");
    }

    public static boolean isPartialPull(SnapshotInfoOrBuilder snapshot) {
        return PULLED.includes(snapshot) && snapshot.getName().endsWith("-partial");
    }

    public static String beforeResyncName(String mirror, int nr) {
        return "before-resync-" + mirror + "-" + nr;
    }

    // ---- deletion

    /// Whether the server has to delete the snapshot now. The schedule goes by counts instead: see [SnapshotPeriod#expired].
    public static boolean mustGo(SnapshotInfo snapshot, Supplier<SpaceReport> space, long nowSeconds) {
        var kind = of(snapshot);
        boolean isOld = nowSeconds >= snapshot.getCreatedSeconds() + AGE_MAX.toSeconds();
        return !snapshot.getHeld() && ((kind == EXPIRING_UNDO && isOld) || (kind == RESTORE_POINT && (isOld || isFull(space.get()))));
    }

    private static boolean isFull(SpaceReport space) {
        var data = space.getData();
        return 100 * (data.getFree() + data.getHeld()) < FREE_PERCENT_MIN * data.getTotal() || space.getMetadata().getFree() == 0;
    }

    /// When the snapshot will be gone, in seconds since 1970. The result is empty for a **lasting** one, which only an operator deletes.
    /// The server cannot see the timers of mirrors and scripts, so it allows them [#TURN_MAX].
    ///
    /// @param all the volume's snapshots and its schedule
    public static OptionalLong goneBySeconds(SnapshotInfo snapshot, SnapshotList all, long nowSeconds) {
        if (snapshot.getHeld()) {
            return OptionalLong.empty();
        }
        long turnEndSeconds = snapshot.getCreatedSeconds() + TURN_MAX.toSeconds();
        var withinTurn = Math.max(nowSeconds, snapshot.getRetainedUntil()) <= turnEndSeconds ? OptionalLong.of(turnEndSeconds)
                : OptionalLong.empty();
        return switch (of(snapshot)) {
            case SCHEDULED -> SnapshotPeriod.of(snapshot).map(period -> period.isPaused(all.getSchedule(), all.getGuard().getDays())
                    ? OptionalLong.empty()
                    : OptionalLong.of(Math.max(period.endSeconds(snapshot, all, nowSeconds), nowSeconds + snapshot.getGuardedSeconds())))
                    .orElse(OptionalLong.of(nowSeconds));
            case RESTORE_POINT, EXPIRING_UNDO -> OptionalLong.of(snapshot.getCreatedSeconds() + AGE_MAX.toSeconds());
            case MIRROR_BASE -> withinTurn;
            case PULLED -> snapshot.getMirrorEnded() ? OptionalLong.empty() : withinTurn;
            case MANUAL -> snapshot.getInSeries() || formsSeries(snapshot, all.getSnapshotsList()) ? withinTurn : OptionalLong.empty();
            case UNDO, BEFORE_RESYNC -> OptionalLong.empty();
        };
    }

    /// Whether the snapshot would be deleted at once if nobody held it.
    public static boolean hasExpired(SnapshotInfo snapshot, SnapshotList all, long nowSeconds) {
        return goneBySeconds(snapshot.toBuilder().clearHeld().build(), all, nowSeconds).orElse(Long.MAX_VALUE) <= nowSeconds;
    }

    /// Whether the snapshot will be gone within [#TURN_MAX]. A schedule may keep a monthly one for years.
    public static boolean goesSoon(SnapshotInfo snapshot, SnapshotList all, long nowSeconds) {
        return goneBySeconds(snapshot, all, nowSeconds).orElse(Long.MAX_VALUE) <= nowSeconds + TURN_MAX.toSeconds();
    }

    /// Keeps the order.
    public static List<SnapshotInfo> lasting(SnapshotList all, long nowSeconds) {
        return all.getSnapshotsList().stream().filter(one -> goneBySeconds(one, all, nowSeconds).isEmpty()).toList();
    }

    /// Whether a schedule, a mirror or a script will replace the snapshot with a newer one.
    public static boolean rotates(SnapshotInfo snapshot, SnapshotList all, long nowSeconds) {
        return !RESTORE_POINT.includes(snapshot) && !EXPIRING_UNDO.includes(snapshot)
                && goneBySeconds(snapshot, all, nowSeconds).isPresent();
    }

    /// Cairn cannot know of an operator's script, and takes two manual snapshots within one turn as the sign of one. The server notes
    /// the answer in a new snapshot, because the script may delete the other one at once.
    public static boolean formsSeries(SnapshotInfoOrBuilder snapshot, List<SnapshotInfo> others) {
        return MANUAL.includes(snapshot) && others.stream().anyMatch(other -> other.getNr() != snapshot.getNr()
                && Math.abs(other.getCreatedSeconds() - snapshot.getCreatedSeconds()) <= TURN_MAX.toSeconds() && MANUAL.includes(other));
    }
}
