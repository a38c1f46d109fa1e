package dev.cairn.transaction;

import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotInfoOrBuilder;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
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

    private static final int MONTH_DAYS_MIN = 28;

    private final String prefix;
    private final ChronoUnit length;

    SnapshotPeriod(String prefix, ChronoUnit length) {
        this.prefix = prefix;
        this.length = length;
    }

    /// Empty for a snapshot that was made by hand, whatever its name.
    public static Optional<SnapshotPeriod> of(SnapshotInfoOrBuilder info) {
        for (var period : values()) {
            if (info.getScheduled() && info.getName().startsWith(period.prefix)) {
                return Optional.of(period);
            }
        }
        return Optional.empty();
    }

    /// How many snapshots of this kind the schedule keeps.
    public int kept(SnapshotSchedule schedule) {
        return switch (this) {
            case HOURLY -> schedule.getHourly();
            case DAILY -> schedule.getDaily();
            case MONTHLY -> schedule.getMonthly();
        };
    }

    /// The counts that the server goes by. A paused schedule has none, and the guard needs a daily snapshot for each of its days.
    public static SnapshotSchedule inForce(SnapshotSchedule schedule, int guardDays) {
        int daily = schedule.getPaused() && guardDays == 0 ? 0 : Math.max(schedule.getDaily(), guardDays);
        return (schedule.getPaused() ? SnapshotSchedule.newBuilder() : schedule.toBuilder()).setDaily(daily).build();
    }

    /// Whether the snapshots of this kind stay as they are, however many they are.
    public boolean isPaused(SnapshotSchedule schedule, int guardDays) {
        return schedule.getPaused() && (this != DAILY || guardDays == 0);
    }

    /// The shortest time that a period of this kind can last.
    public Duration lengthMin() {
        return this == MONTHLY ? Duration.ofDays(MONTH_DAYS_MIN) : length.getDuration();
    }

    /// The snapshots of this kind beyond the schedule's count, unless they are held. Both lists begin with the oldest.
    public List<SnapshotInfo> expired(List<SnapshotInfo> snapshots, SnapshotSchedule schedule, int guardDays) {
        var made = snapshots.stream().filter(info -> of(info).orElse(null) == this && !isPaused(schedule, guardDays)).toList();
        return made.subList(0, Math.max(0, made.size() - kept(inForce(schedule, guardDays)))).stream().filter(info -> !info.getHeld())
                .toList();
    }

    /// When so many newer snapshots of this period will exist that the schedule deletes this one.
    long endSeconds(SnapshotInfo snapshot, SnapshotList all, long nowSeconds) {
        long newer = all.getSnapshotsList().stream().filter(info -> info.getNr() > snapshot.getNr() && of(info).orElse(null) == this)
                .count();
        int kept = kept(inForce(all.getSchedule(), all.getGuard().getDays()));
        return Math.max(nowSeconds, start(nowSeconds).plus(kept - newer, length).toEpochSecond(ZoneOffset.UTC));
    }

    /// The name of the snapshot for the period that has this time.
    public String nameAt(long unixSeconds) {
        return nameOfHour(start(unixSeconds).toEpochSecond(ZoneOffset.UTC));
    }

    /// A name of this kind with the hour of this time, whether or not a period begins then.
    public String nameOfHour(long unixSeconds) {
        var start = HOURLY.start(unixSeconds).toString();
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
