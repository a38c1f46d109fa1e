package dev.cairn.quorum.server.core;

import dev.cairn.proto.AlarmLimit;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.GuardChange.Setting;
import dev.cairn.proto.Loosening;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.StoredGuard;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.GuardRules;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.transaction.AlarmLimits;
import dev.cairn.transaction.GuardText;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotPeriod;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Decides when a change of the snapshots' protection takes effect: a tightening at once, and a loosening after one period. It also keeps
/// the guard's clock. [GuardRules] says which snapshots are guarded, and [SnapshotDesk] enforces that.
@NullMarked
final class SnapshotGuard {
    /// A new server goes on from the last stored time, so a failover lengthens the guard by at most this. No tick counts for more either.
    static final Duration CLOCK_STORED_EVERY = Duration.ofMinutes(10);
    private static final int LIMITS_MAX = 32;
    private static final long SECOND_NANOS = Duration.ofSeconds(1).toNanos();

    private final ServerState state;
    private final SnapshotHoldHandler holds;
    /// The time that has passed since the stored clock.
    private long unstoredNanos;
    private long tickedNanos;

    SnapshotGuard(ServerState state, SnapshotHoldHandler holds) {
        this.state = state;
        this.holds = holds;
    }

    void startTerm(long nowNanos) {
        tickedNanos = nowNanos;
    }

    private StoredGuard stored() {
        return state.snapshots().guard();
    }

    boolean isOn() {
        return stored().getDays() > 0;
    }

    long clockSeconds() {
        return stored().getClockSeconds() + unstoredNanos / SECOND_NANOS;
    }

    /// Journals a change of the guard's state, together with the clock.
    void update(DecisionDraft draft, Consumer<StoredGuard.Builder> change) {
        store(draft, state.snapshots().schedule(), change);
    }

    private void store(DecisionDraft draft, SnapshotSchedule schedule, Consumer<StoredGuard.Builder> change) {
        var guard = stored().toBuilder().setClockSeconds(clockSeconds());
        unstoredNanos %= SECOND_NANOS;
        change.accept(guard);
        if (guard.getDays() == 0 && guard.getLooseningsCount() == 0) {
            guard.clearClockSeconds().clearLastLooseningNr().clearBeganSeconds().clearBeganAfterNr().clearDismissedAfterNr();
        }
        draft.emit(SnapshotTable.storing(schedule, guard.build()));
    }

    /// Lets the time pass, and carries out the loosenings that are due. A deletion stays in the list until its snapshot has gone.
    void tick(DecisionDraft draft, long nowNanos) {
        unstoredNanos += isOn() ? Math.min(nowNanos - tickedNanos, CLOCK_STORED_EVERY.toNanos()) : 0;
        tickedNanos = nowNanos;
        for (var loosening : stored().getLooseningsList()) {
            var change = loosening.getChange();
            if (change.hasSnapshot() && state.snapshots().named(change.getSnapshot()).isEmpty()) {
                // A server of an older version has deleted it.
                update(draft, guard -> drop(guard, change::equals));
            } else if (change.getSetting() != Setting.DELETE && state.snapshots().rules().dueSeconds(loosening) <= clockSeconds()) {
                apply(draft, change);
            }
        }
        if (unstoredNanos >= CLOCK_STORED_EVERY.toNanos()) {
            update(draft, _ -> {});
        }
    }

    /// A later snapshot of the same name must not inherit a request.
    void forget(DecisionDraft draft, SnapshotInfo snapshot) {
        if (stored().getLooseningsList().stream().anyMatch(one -> one.getChange().getSnapshot().equals(snapshot.getName()))) {
            update(draft, guard -> drop(guard, change -> change.getSnapshot().equals(snapshot.getName())));
        }
    }

    private static void drop(StoredGuard.Builder guard, Predicate<GuardChange> isDropped) {
        var kept = guard.getLooseningsList().stream().filter(one -> !isDropped.test(one.getChange())).toList();
        guard.clearLoosenings().addAllLoosenings(kept);
    }

    private static boolean isSameSetting(GuardChange one, GuardChange other) {
        return one.toBuilder().clearValue().build().equals(other.toBuilder().clearValue().build());
    }

    // ---- requests

    /// A count that stays as it is leaves a waiting loosening alone, because the command sends all three.
    SnapshotsChanged setSchedule(DecisionDraft draft, SnapshotSchedule wanted, String node, long nowSeconds) {
        var present = state.snapshots().schedule();
        var changes = new ArrayList<GuardChange>();
        var highest = present.toBuilder();
        for (var period : SnapshotPeriod.values()) {
            var change = GuardChange.newBuilder().setSetting(settingOf(period)).setValue(period.kept(wanted)).build();
            if (period.kept(wanted) != period.kept(present)) {
                changes.add(change);
            }
            if (!isLoosening(change)) {
                setCount(highest, change);
            }
        }
        // The lower counts come later, so the higher ones have to fit beside the present ones.
        var refusal = SnapshotTable.againstSchedule(wanted).or(() -> SnapshotTable.againstSchedule(highest.build()));
        return refusal.map(SnapshotDesk::refused).orElseGet(() -> request(draft, changes, node, nowSeconds));
    }

    private static Setting settingOf(SnapshotPeriod period) {
        return switch (period) {
            case HOURLY -> Setting.HOURLY;
            case DAILY -> Setting.DAILY;
            case MONTHLY -> Setting.MONTHLY;
        };
    }

    private static void setCount(SnapshotSchedule.Builder schedule, GuardChange change) {
        switch (change.getSetting()) {
            case HOURLY -> schedule.setHourly(change.getValue());
            case DAILY -> schedule.setDaily(change.getValue());
            default -> schedule.setMonthly(change.getValue());
        }
    }

    SnapshotsChanged setHeld(DecisionDraft draft, SnapshotHoldChange wanted, String node, long nowSeconds) {
        var changed = holds.change(draft, wanted);
        if (!changed.getRefused().isEmpty()) {
            return changed;
        }
        var result = SnapshotsChanged.getDefaultInstance();
        if (wanted.getHeld()) {
            hold(draft, changed.getSnapshot());
        } else if (RestoreHolds.isHeldByOperator(changed.getSnapshot())) {
            result = request(draft, List.of(about(Setting.RELEASE, wanted.getName())), node, nowSeconds);
        }
        return result.toBuilder().setSnapshot(shown(state.snapshots().named(wanted.getName()).orElseThrow())).build();
    }

    /// A hold cancels the snapshot's release and its deletion.
    void hold(DecisionDraft draft, SnapshotInfo snapshot) {
        holds.setHeldByOperator(draft, snapshot, true);
        forget(draft, snapshot);
    }

    static GuardChange about(Setting setting, String snapshot) {
        return GuardChange.newBuilder().setSetting(setting).setSnapshot(snapshot).build();
    }

    SnapshotInfo shown(SnapshotInfo snapshot) {
        return state.snapshots().rules().shown(snapshot, clockSeconds());
    }

    /// @param obstacle why neither the guard nor a pause can begin now
    SnapshotsChanged set(DecisionDraft draft, ChangeGuard order, Optional<String> obstacle, String node, long nowSeconds) {
        var change = order.getSet();
        boolean turnsOn = change.getSetting() == Setting.DAYS && change.getValue() != 0 && !isOn();
        boolean pauses = change.getSetting() == Setting.PAUSE && change.getValue() != 0;
        var refusal = malformation(change).or(() -> obstacle.filter(_ -> turnsOn || pauses));
        if (refusal.isPresent()) {
            return SnapshotDesk.refused(refusal.get());
        }
        if (order.getDryRun()) {
            return answer(Stream.of(change).filter(this::isLoosening).map(one -> waiting(one, node)).toList(), nowSeconds);
        }
        if (turnsOn) {
            update(draft, guard -> guard.setDays(change.getValue()).setClockSeconds(nowSeconds).clearLoosenings()
                    .setBeganSeconds(nowSeconds).setBeganAfterNr(state.snapshots().lastNr()));
        }
        return request(draft, List.of(change), node, nowSeconds);
    }

    private Optional<String> malformation(GuardChange change) {
        long limits = Stream.concat(stored().getLimitsList().stream().map(AlarmLimit::getUid), Stream.concat(Stream.of(change),
                stored().getLooseningsList().stream().map(Loosening::getChange)).map(GuardChange::getUid)).distinct().count();
        if (change.hasSnapshot() || change.getValue() < 0 || (change.hasUid() && change.getSetting() != Setting.LIMIT)) {
            return Optional.of("the request about the guard is malformed: use 'cairn snapshot guard DIR'");
        }
        return switch (change.getSetting()) {
            case DAYS -> Optional.of("the guard lasts from 1 to " + GuardRules.DAYS_MAX + " days")
                    .filter(_ -> change.getValue() > GuardRules.DAYS_MAX);
            case LIMIT -> Optional.of("at most " + LIMITS_MAX + " users can have limits of their own: remove one, or raise everybody's")
                    .filter(_ -> limits > LIMITS_MAX + 1 && change.getValue() != 0);
            case PAUSE -> Optional.empty();
            // The present count takes back a lower one that waits. Any other count has to be judged with the whole schedule.
            case HOURLY, DAILY, MONTHLY -> Optional.of("the schedule has changed meanwhile: try again").filter(_ ->
                    change.getValue() != SnapshotPeriod.valueOf(change.getSetting().name()).kept(state.snapshots().schedule()));
            default -> Optional.of(SnapshotDesk.UNKNOWN_REQUEST);
        };
    }

    SnapshotsChanged cancel(DecisionDraft draft) {
        update(draft, StoredGuard.Builder::clearLoosenings);
        return SnapshotsChanged.getDefaultInstance();
    }

    /// Repeating a request does not restart its wait, but any other value does.
    SnapshotsChanged request(DecisionDraft draft, List<GuardChange> changes, String node, long nowSeconds) {
        var deferred = new ArrayList<Loosening>();
        for (var change : changes) {
            if (isLoosening(change)) {
                var loosening = waiting(change, node);
                deferred.add(loosening);
                if (!stored().getLooseningsList().contains(loosening)) {
                    update(draft, guard -> {
                        drop(guard, other -> isSameSetting(other, change));
                        guard.addLoosenings(loosening).setLastLooseningNr(loosening.getNr());
                    });
                }
            } else {
                apply(draft, change);
            }
        }
        return answer(deferred, nowSeconds);
    }

    private Loosening waiting(GuardChange change, String node) {
        return stored().getLooseningsList().stream().filter(one -> one.getChange().equals(change)).findAny()
                .orElseGet(() -> Loosening.newBuilder().setChange(change).setNode(node).setAskedClockSeconds(clockSeconds())
                        .setNr(stored().getLastLooseningNr() + 1).build());
    }

    private SnapshotsChanged answer(List<Loosening> deferred, long nowSeconds) {
        var shown = deferred.stream().map(one -> shown(one, nowSeconds)).toList();
        return SnapshotsChanged.newBuilder().addAllDeferred(shown).setRefused(shown.isEmpty() ? "" : GuardText.waits(shown)).build();
    }

    Loosening shown(Loosening loosening, long nowSeconds) {
        return loosening.toBuilder().clearAskedClockSeconds()
                .setDueSeconds(nowSeconds + Math.max(0, state.snapshots().rules().dueSeconds(loosening) - clockSeconds())).build();
    }

    private boolean isLoosening(GuardChange change) {
        var schedule = state.snapshots().schedule();
        return isOn() && switch (change.getSetting()) {
            case DAYS -> change.getValue() < stored().getDays();
            case HOURLY -> change.getValue() < schedule.getHourly();
            case DAILY -> change.getValue() < schedule.getDaily();
            case MONTHLY -> change.getValue() < schedule.getMonthly();
            case PAUSE -> schedule.getPaused() ? change.getValue() == 0 && isBeyondCounts() : change.getValue() != 0;
            case LIMIT -> AlarmLimits.raises(stored().getLimitsList(), change);
            case RELEASE, DELETE, SETTING_UNSPECIFIED, UNRECOGNIZED -> true;
        };
    }

    /// A count that was lowered during a pause deletes its snapshots only at the pause's end.
    private boolean isBeyondCounts() {
        var resumed = state.snapshots().schedule().toBuilder().clearPaused().build();
        return Stream.of(SnapshotPeriod.HOURLY, SnapshotPeriod.MONTHLY)
                .anyMatch(period -> !period.expired(state.snapshots().scheduled(period), resumed, stored().getDays()).isEmpty());
    }

    private void apply(DecisionDraft draft, GuardChange change) {
        var schedule = state.snapshots().schedule().toBuilder();
        var setting = change.getSetting();
        switch (setting) {
            case RELEASE -> {
                state.snapshots().named(change.getSnapshot()).ifPresent(snapshot -> holds.setHeldByOperator(draft, snapshot, false));
                if (stored().getLooseningsCount() == 0) {
                    return;
                }
            }
            case PAUSE -> schedule = change.getValue() == 0 ? schedule.clearPaused() : schedule.setPaused(true);
            case HOURLY, DAILY, MONTHLY -> setCount(schedule, change);
            default -> {}
        }
        store(draft, schedule.build(), guard -> {
            drop(guard, other -> isSameSetting(other, change));
            if (setting == Setting.DAYS) {
                guard.setDays(change.getValue());
            } else if (setting == Setting.LIMIT) {
                guard.clearLimits().addAllLimits(AlarmLimits.after(stored().getLimitsList(), change));
            }
        });
    }
}
