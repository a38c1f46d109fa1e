package dev.cairn.quorum.state;

import dev.cairn.proto.GuardChange;
import dev.cairn.proto.Loosening;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotInfoOrBuilder;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.StoredGuard;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.transaction.SnapshotPeriod;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Says which snapshots the guard keeps, and until when. All times are those of the guard's clock. docs/design/guard.md has the reasons.
@NullMarked
public final class GuardRules {
    public static final int DAYS_MAX = 30;
    public static final long DAY_SECONDS = Duration.ofDays(1).toSeconds();
    /// With a right clock, the schedule makes the next daily snapshot before this.
    private static final long DAILY_GAP_SECONDS_MAX = Duration.ofHours(25).toSeconds();

    private final StoredGuard guard;
    private final SnapshotSchedule inForce;
    private final Map<SnapshotPeriod, List<SnapshotInfo>> scheduled = new EnumMap<>(SnapshotPeriod.class);
    private final long periodSeconds;
    /// For the snapshots that only a request can delete before the schedule does: when the schedule may.
    private final Map<Integer, Long> scheduledUntilSeconds = new HashMap<>();
    /// For the pulled snapshots, which the mirror deletes by request.
    private final Map<Integer, Long> pulledUntilSeconds = new HashMap<>();
    private final Map<String, Long> deletionDueSeconds = new HashMap<>();

    /// @param snapshots the oldest first
    GuardRules(StoredGuard guard, SnapshotSchedule schedule, List<SnapshotInfo> snapshots) {
        this.guard = guard;
        snapshots.forEach(one -> SnapshotPeriod.of(one)
                .ifPresent(kind -> scheduled.computeIfAbsent(kind, _ -> new ArrayList<>()).add(one)));
        inForce = SnapshotPeriod.inForce(schedule, guard.getDays());
        periodSeconds = guard.getDays() * DAY_SECONDS;
        guard.getLooseningsList().stream().filter(one -> one.getChange().getSetting() == GuardChange.Setting.DELETE)
                .forEach(one -> deletionDueSeconds.put(one.getChange().getSnapshot(), dueSeconds(one)));
        if (guard.getDays() > 0) {
            Stream.of(SnapshotPeriod.values()).forEach(this::guardScheduled);
            guardPulled(snapshots);
        }
    }

    /// The guard's clock has begun at the time of day, so that time fits a snapshot from before the guard, unless it lay in the future.
    public long madeSeconds(SnapshotInfo snapshot) {
        long seconds = snapshot.hasMadeClockSeconds() ? snapshot.getMadeClockSeconds() : snapshot.getCreatedSeconds();
        return snapshot.getNr() <= guard.getBeganAfterNr() ? Math.min(seconds, guard.getBeganSeconds()) : seconds;
    }

    List<SnapshotInfo> scheduled(SnapshotPeriod period) {
        return Collections.unmodifiableList(scheduled.getOrDefault(period, List.of()));
    }

    /// A clock that jumps makes successors early. Their predecessor then stays for as long as it should have, or else for one period.
    private void guardScheduled(SnapshotPeriod period) {
        var made = scheduled(period);
        int kept = period.kept(inForce);
        for (int index = 0; index < made.size(); index++) {
            var snapshot = made.get(index);
            long untilSeconds = madeSeconds(snapshot) + kept * period.lengthMin().toSeconds();
            if (index + kept < made.size()) {
                untilSeconds = Math.min(untilSeconds, madeSeconds(made.get(index + kept)) + periodSeconds);
            }
            if (period == SnapshotPeriod.DAILY) {
                scheduledUntilSeconds.put(snapshot.getNr(), Math.max(untilSeconds, madeSeconds(snapshot) + periodSeconds));
            } else if (!isOfAttack(snapshot)) {
                scheduledUntilSeconds.put(snapshot.getNr(), untilSeconds);
            }
        }
    }

    /// An alarm that nobody dismisses must not leave all later snapshots unguarded.
    private boolean isOfAttack(SnapshotInfo snapshot) {
        return guard.getAlarmsList().stream().anyMatch(alarm -> snapshot.getNr() > alarm.getLastSnapshotNr()
                && madeSeconds(snapshot) < alarm.getChangedClockSeconds() + DAY_SECONDS);
    }

    /// The first pull of each day stays. A partial pull does not take the place of a complete one.
    private void guardPulled(List<SnapshotInfo> snapshots) {
        var served = new HashSet<List<Object>>();
        for (var snapshot : snapshots) {
            long day = Math.floorDiv(madeSeconds(snapshot), DAY_SECONDS);
            if (SnapshotKind.PULLED.includes(snapshot)
                    && served.add(List.of(SnapshotKind.ownerOf(snapshot), day, SnapshotKind.isPartialPull(snapshot)))) {
                pulledUntilSeconds.put(snapshot.getNr(), (day + 1) * DAY_SECONDS + periodSeconds);
            }
        }
    }

    /// A longer period also lengthens the waits that have begun.
    public long dueSeconds(Loosening loosening) {
        return loosening.getAskedClockSeconds() + periodSeconds;
    }

    /// Whether a request to delete the snapshot has waited for long enough.
    public boolean isDeletionDue(SnapshotInfo snapshot, long clockSeconds) {
        return deletionDueSeconds.getOrDefault(snapshot.getName(), Long.MAX_VALUE) <= clockSeconds;
    }

    /// Empty if a command may delete the snapshot at once. Otherwise it is the time before which the server may not delete it either.
    public OptionalLong guardedForSeconds(SnapshotInfo snapshot, long clockSeconds) {
        long pulledSeconds = pulledUntilSeconds.getOrDefault(snapshot.getNr(), Long.MIN_VALUE);
        if (isDeletionDue(snapshot, clockSeconds)
                || (pulledSeconds <= clockSeconds && !scheduledUntilSeconds.containsKey(snapshot.getNr()))) {
            return OptionalLong.empty();
        }
        long untilSeconds = Math.min(scheduledUntilSeconds.getOrDefault(snapshot.getNr(), pulledSeconds),
                deletionDueSeconds.getOrDefault(snapshot.getName(), Long.MAX_VALUE));
        return OptionalLong.of(Math.max(0, untilSeconds - clockSeconds));
    }

    /// The snapshot as programs see it.
    public SnapshotInfo shown(SnapshotInfo snapshot, long clockSeconds) {
        var guardedSeconds = guardedForSeconds(snapshot, clockSeconds);
        if (guardedSeconds.isEmpty() && !snapshot.hasMadeClockSeconds()) {
            return snapshot;
        }
        var shown = snapshot.toBuilder().clearMadeClockSeconds();
        guardedSeconds.ifPresent(shown::setGuardedSeconds);
        return shown.build();
    }

    private LongStream dailyAgesSeconds(long clockSeconds) {
        return scheduled(SnapshotPeriod.DAILY).stream().mapToLong(daily -> clockSeconds - madeSeconds(daily)).filter(age -> age >= 0);
    }

    /// Whether the guard lacks a snapshot of the last day, whatever the time of day says.
    public boolean isDailyOverdue(long clockSeconds) {
        return guard.getDays() > 0 && dailyAgesSeconds(clockSeconds).noneMatch(age -> age < DAILY_GAP_SECONDS_MAX);
    }

    /// The first scheduled snapshot since an alarm was dismissed. It has the restored files, and earlier ones have the encrypted files.
    public Optional<SnapshotInfo> firstSinceDismissal() {
        return scheduled.values().stream().flatMap(List::stream)
                .filter(one -> guard.hasDismissedAfterNr() && one.getNr() > guard.getDismissedAfterNr())
                .min(Comparator.comparingInt(SnapshotInfo::getNr));
    }

    public boolean lacksSnapshotSinceDismissal() {
        return guard.getDays() > 0 && guard.hasDismissedAfterNr() && firstSinceDismissal().isEmpty();
    }

    /// The daily snapshot that gives its place to an overdue one. It has had its period, although a higher count would keep it.
    public Optional<SnapshotInfo> replaceable(long clockSeconds) {
        return scheduled(SnapshotPeriod.DAILY).stream()
                .filter(daily -> !daily.getHeld() && clockSeconds - madeSeconds(daily) >= periodSeconds).findFirst()
                .filter(_ -> isDailyOverdue(clockSeconds));
    }

    /// How many of the volume's places for snapshots the wanted one has to leave free. Overdue daily snapshots need a place for each day
    /// of the period that has none yet. The rest of the schedule comes before all other snapshots.
    public int reservedPlaces(SnapshotInfoOrBuilder wanted, long clockSeconds) {
        boolean isDaily = SnapshotPeriod.of(wanted).orElse(null) == SnapshotPeriod.DAILY;
        if (guard.getDays() == 0 || (isDaily && isDailyOverdue(clockSeconds))) {
            return 0;
        }
        long coveredDays = dailyAgesSeconds(clockSeconds).filter(age -> age < periodSeconds).map(age -> age / DAY_SECONDS).distinct()
                .count();
        int forDailies = guard.getDays() + 1 - (int) coveredDays;
        return wanted.getScheduled() ? forDailies : forDailies + Stream.of(SnapshotPeriod.values())
                .filter(period -> period.kept(inForce) > 0)
                .mapToInt(period -> Math.max(1, period.kept(inForce) + 1 - scheduled(period).size())).sum();
    }
}
