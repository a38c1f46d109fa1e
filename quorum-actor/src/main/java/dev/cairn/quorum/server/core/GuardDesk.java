package dev.cairn.quorum.server.core;

import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.GuardChange.Setting;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.proto.StoredGuard;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import java.util.Comparator;
import java.util.HashMap;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import org.jspecify.annotations.NullMarked;

/// Hands the requests that change the snapshots' protection to [SnapshotGuard] and [MassChangeAlarm], and reports on both.
@NullMarked
final class GuardDesk {
    private static final int LISTED_LOOSENINGS_MAX = 20;
    private static final int LISTED_NODES_MAX = 5;
    /// A report has to fit the answer to an ioctl.
    private static final int NODE_CHARS_MAX = 64;

    private final ServerState state;
    private final SnapshotGuard guard;
    private final MassChangeAlarm alarm;
    private final ExpiryForecast forecast;
    private final NodeTable nodes;
    private final FormatDesk formats;
    private final ServerClock clock;

    GuardDesk(ServerState state, SnapshotGuard guard, IntPredicate isDeleting, NodeTable nodes, FormatDesk formats, ServerClock clock) {
        this.state = state;
        this.guard = guard;
        this.nodes = nodes;
        this.formats = formats;
        this.clock = clock;
        alarm = new MassChangeAlarm(state, guard, isDeleting);
        forecast = new ExpiryForecast(state);
    }

    void startTerm(long nowNanos) {
        guard.startTerm(nowNanos);
        alarm.startTerm();
    }

    void tick(DecisionDraft draft, long nowNanos) {
        long nowSeconds = clock.now(nowNanos).getUnixSeconds();
        guard.tick(draft, nowNanos);
        clock.setOldFileRule(alarm.oldFileRule(nowSeconds));
        if (guard.isOn()) {
            forecast.tick(() -> goneSeconds(nowSeconds));
        }
    }

    /// @param isOnlySlot no other slot can become the server
    SnapshotsChanged change(DecisionDraft draft, ChangeSnapshots change, String nodeId, boolean isOnlySlot, long nowSeconds) {
        var node = nodeId.substring(0, Math.min(nodeId.length(), NODE_CHARS_MAX));
        if (change.hasSchedule()) {
            return guard.setSchedule(draft, change.getSchedule(), node, nowSeconds);
        }
        if (change.hasHold()) {
            return guard.setHeld(draft, change.getHold(), node, nowSeconds).toBuilder()
                    .setSlotIgnoresHolds(nodes.anyIgnoresSnapshotHolds()).build();
        }
        var order = change.getGuard();
        return switch (order.getBodyCase()) {
            case SET -> guard.set(draft, order, isOnlySlot ? Optional.empty() : obstacle(), node, nowSeconds);
            case CANCEL -> guard.cancel(draft);
            case DISMISS -> alarm.dismiss(draft, node, nowSeconds);
            case REPORTED -> alarm.count(draft, order.getReported().getUsersList(), node, nowSeconds);
            case BODY_NOT_SET -> SnapshotDesk.refused(SnapshotDesk.UNKNOWN_REQUEST);
        };
    }

    private Optional<String> obstacle() {
        if (!nodes.hasHeardSlots()) {
            return Optional.of("the server has just started, and does not know the slots' versions yet: try again");
        }
        return nodes.slotsIgnoringGuard().stream().findFirst().map(slot ->
                "slot %d is not known to run Cairn 0.10 or later, and would ignore this setting as the server: upgrade and start its node"
                        .formatted(slot.getSlot()));
    }

    /// Empty while the guard is off and has nothing left to show.
    Optional<GuardReport> report(long nowNanos) {
        var stored = state.snapshots().guard();
        if (stored.equals(StoredGuard.getDefaultInstance())) {
            return Optional.empty();
        }
        long nowSeconds = clock.now(nowNanos).getUnixSeconds();
        var rules = state.snapshots().rules();
        var report = GuardReport.newBuilder().setDays(stored.getDays()).addAllLimits(stored.getLimitsList())
                .setLooseningCount(stored.getLooseningsCount());
        stored.getAlarmsList().forEach(one -> report.addAlarms(one.toBuilder().clearChangedClockSeconds()));
        // The newest request is the news, and a long list of deletions must not hide the settings.
        stored.getLooseningsList().reversed().stream()
                .sorted(Comparator.comparingInt(
                        one -> one.getNr() == stored.getLastLooseningNr() ? 0 : one.getChange().getSettingValue()))
                .limit(LISTED_LOOSENINGS_MAX).forEach(one -> report.addLoosenings(guard.shown(one, nowSeconds)));
        if (guard.isOn()) {
            report.addAllReturning(forecast.returning()).setGuardedSnapshots((int) state.snapshots().all().filter(one ->
                    RestoreHolds.isHeldByOperator(one) || rules.guardedForSeconds(one, guard.clockSeconds()).isPresent()).count());
            state.writers().values().stream().filter(mount -> formats.predatesAlarm(mount.rid)).limit(LISTED_NODES_MAX)
                    .forEach(mount -> report.addUncountedNodes(mount.nodeId));
            nodes.slotsIgnoringGuard().stream().filter(slot -> !slot.getNodeId().isEmpty())
                    .forEach(slot -> report.addIgnoringSlots(slot.getSlot()));
        }
        return Optional.of(report.build());
    }

    /// An older mount would pass the alarms' paths on to every user, so it gets no report.
    Optional<GuardReport> reportFor(long rid, long nowNanos) {
        return formats.predatesAlarm(rid) ? Optional.empty() : report(nowNanos);
    }

    /// The server cannot see a mirror's counts, so it takes the earliest day for a pulled snapshot.
    private NavigableMap<Integer, Long> goneSeconds(long nowSeconds) {
        var all = state.snapshots().list();
        var dueSeconds = new HashMap<GuardChange, Long>();
        state.snapshots().guard().getLooseningsList()
                .forEach(one -> dueSeconds.put(one.getChange(), guard.shown(one, nowSeconds).getDueSeconds()));
        var gone = new TreeMap<Integer, Long>();
        for (var snapshot : all.getSnapshotsList()) {
            long releasedSeconds = !RestoreHolds.isHeldByOperator(snapshot) ? nowSeconds
                    : dueSeconds.getOrDefault(SnapshotGuard.about(Setting.RELEASE, snapshot.getName()), ExpiryForecast.NEVER);
            long expirySeconds = switch (SnapshotKind.of(snapshot)) {
                case MANUAL -> ExpiryForecast.NEVER;
                case MIRROR_BASE -> nowSeconds;
                case PULLED -> snapshot.getMirrorEnded() ? ExpiryForecast.NEVER : nowSeconds + snapshot.getGuardedSeconds();
                default -> SnapshotKind.goneBySeconds(snapshot.toBuilder().clearHeld().build(), all, nowSeconds)
                        .orElse(ExpiryForecast.NEVER);
            };
            gone.put(snapshot.getNr(), Math.max(releasedSeconds, Math.min(expirySeconds,
                    dueSeconds.getOrDefault(SnapshotGuard.about(Setting.DELETE, snapshot.getName()), ExpiryForecast.NEVER))));
        }
        return gone;
    }
}
