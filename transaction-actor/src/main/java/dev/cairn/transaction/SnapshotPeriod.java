package dev.cairn.transaction;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The calendar of [SnapshotKind#SCHEDULED]. A name has the hour at which its period begins in UTC, in one form for all periods, because
/// Samba takes only one form for a share.
@NullMarked
public enum SnapshotPeriod {
    MONTHLY("monthly-", ChronoUnit.MONTHS),
    DAILY("daily-", ChronoUnit.DAYS),
    HOURLY("hourly-", ChronoUnit.HOURS);

    private final String prefix;
    private final ChronoUnit length;

    SnapshotPeriod(String prefix, ChronoUnit length) {
        this.prefix = prefix;
        this.length = length;
    }

    /// Empty for a snapshot that was made by hand, whatever its name.
    public static Optional<SnapshotPeriod> of(SnapshotInfo info) {
        return Arrays.stream(values()).filter(period -> info.getScheduled() && info.getName().startsWith(period.prefix)).findFirst();
    }

    /// How many snapshots of this kind the schedule keeps.
    public int kept(SnapshotSchedule schedule) {
        return switch (this) {
            case HOURLY -> schedule.getHourly();
            case DAILY -> schedule.getDaily();
            case MONTHLY -> schedule.getMonthly();
        };
    }

    /// The snapshots of this kind beyond the schedule's count, unless they are held. Both lists begin with the oldest.
    public List<SnapshotInfo> expired(List<SnapshotInfo> snapshots, SnapshotSchedule schedule) {
        var made = snapshots.stream().filter(info -> of(info).orElse(null) == this).toList();
        return made.subList(0, Math.max(0, made.size() - kept(schedule))).stream().filter(info -> !info.getHeld()).toList();
    }

    /// When so many newer snapshots of this period will exist that the schedule deletes this one.
    long endSeconds(SnapshotInfo snapshot, SnapshotList all, long nowSeconds) {
        long newer = all.getSnapshotsList().stream().filter(info -> info.getNr() > snapshot.getNr() && of(info).orElse(null) == this)
                .count();
        return Math.max(nowSeconds, start(nowSeconds).plus(kept(all.getSchedule()) - newer, length).toEpochSecond(ZoneOffset.UTC));
    }

    /// The name of the snapshot for the period that has this time.
    public String nameAt(long unixSeconds) {
        var start = start(unixSeconds).toString();
        return prefix + start.substring(0, start.indexOf(':'));
    }

    /// How many periods have begun after the first time, up to the second.
    public long between(long fromSeconds, long toSeconds) {
        return length.between(start(fromSeconds), start(toSeconds));
    }

    private LocalDateTime start(long unixSeconds) {
        var time = LocalDateTime.ofEpochSecond(unixSeconds, 0, ZoneOffset.UTC);
        return this == MONTHLY ? time.truncatedTo(ChronoUnit.DAYS).withDayOfMonth(1) : time.truncatedTo(length);
    }
}
