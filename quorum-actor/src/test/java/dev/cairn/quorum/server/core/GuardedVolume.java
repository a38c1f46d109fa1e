package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.proto.ChangeGuard;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.ChangedFiles;
import dev.cairn.proto.GuardChange;
import dev.cairn.proto.GuardReport;
import dev.cairn.proto.OldFileRule;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.NodeTable;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.GuardRules;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.quorum.state.SnapshotTable;
import dev.cairn.transaction.SnapshotPeriod;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;

/// The server's desks for snapshots, with a time of day that may be wrong, and failovers that replay the journal.
final class GuardedVolume {
    static final Duration TICK = SnapshotGuard.CLOCK_STORED_EVERY;
    static final long DAY_SECONDS = GuardRules.DAY_SECONDS;
    static final long START_SECONDS = Instant.parse("2027-01-04T10:20:00Z").getEpochSecond();

    final GuardOmission omission;
    ServerState state;
    ServerClock clock;
    long wallSeconds = START_SECONDS;
    /// The true time for which a server has run.
    long ranSeconds;
    /// Hears of each event, with the state before it.
    Consumer<ServerEvent> observer = _ -> {};
    private final long rid;
    private SnapshotDesk desk;
    private SnapshotHoldHandler holds;
    private SnapshotGuard guard;
    private GuardDesk guards;
    private SnapshotLeases leases;
    private ServerState replica;
    private long nanos;
    private long requestNr = 1;

    GuardedVolume(GuardOmission omission) {
        this.omission = omission;
        var mounts = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V4).build());
        rid = mounts.register(1, 1).rid;
        state = mounts.state;
        startServer();
    }

    /// The state that the journal's events have built so far.
    ServerState replica() {
        return replica;
    }

    void failOver() {
        assertThat(replica.snapshots().list()).isEqualTo(state.snapshots().list());
        assertThat(replica.snapshots().guard()).isEqualTo(state.snapshots().guard());
        startServer();
    }

    private void startServer() {
        var checkpoint = state.snapshot().toBuilder();
        if (omission == GuardOmission.CHECKPOINT_KEEPS_GUARD) {
            checkpoint.getVolumeSnapshotsBuilder().getScheduleBuilder().clearStoredGuard();
        } else if (omission == GuardOmission.AGES_FOLLOW_GUARD_CLOCK) {
            checkpoint.getVolumeSnapshotsBuilder().getSnapshotsBuilderList().forEach(one -> one.getInfoBuilder().clearMadeClockSeconds());
        }
        state = ServerState.restore(checkpoint.build());
        replica = ServerState.restore(checkpoint.build());
        leases = new SnapshotLeases(Duration.ofSeconds(1), () -> true);
        holds = new SnapshotHoldHandler(state, leases::isDeleting, TICK);
        guard = new SnapshotGuard(state, holds);
        desk = new SnapshotDesk(state, () -> 100L + state.snapshots().lastNr(), leases, guard);
        clock = new ServerClock(state, () -> wallSeconds * 1000);
        guards = new GuardDesk(state, guard, leases::isDeleting, new NodeTable(state, ServerSettings.DEFAULT), new FormatDesk(state, null),
                clock);
        // Each process has its own origin of nanoseconds.
        nanos = -nanos + 7;
        desk.startTerm(nanos);
        clock.start(nanos);
        guards.startTerm(nanos);
        nanos += Duration.ofSeconds(2).toNanos();
        ranSeconds += 2;
        wallSeconds += 2;
        decide(draft -> desk.expireLeases(draft, nanos));
    }

    private Decision decide(Consumer<DecisionDraft> step) {
        var draft = new DecisionDraft(state);
        step.accept(draft);
        var decision = draft.take();
        for (var event : decision.events()) {
            observer.accept(event);
            replica.apply(event);
        }
        return decision;
    }

    void run(Duration time) {
        for (long tick = 0; tick < time.dividedBy(TICK); tick++) {
            tick(TICK);
        }
    }

    void tick(Duration time) {
        nanos += time.toNanos();
        wallSeconds += time.toSeconds();
        ranSeconds += time.toSeconds();
        decide(draft -> {
            guards.tick(draft, nanos);
            desk.reclaim(draft);
            boolean isDue = desk.tick(draft, wallSeconds);
            if (isDue && (omission != GuardOmission.OVERDUE_DAILY_IS_MADE || !state.snapshots().hasServed(SnapshotPeriod.DAILY, wallSeconds)
                    || !state.snapshots().rules().isDailyOverdue(guard.clockSeconds()))) {
                desk.createScheduled(draft, "", wallSeconds);
            }
            if (omission == GuardOmission.EXPIRY_ASKS_GUARD) {
                SnapshotPeriod.DAILY.expired(state.snapshots().all().toList(), state.snapshots().schedule(), days())
                        .forEach(one -> draft.emit(ServerEvent.newBuilder().setSnapshotDeleted(one.getNr())));
            }
        });
    }

    void stepClock(Duration step) {
        wallSeconds += step.toSeconds();
        for (long tick = 0; omission == GuardOmission.CLOCK_COUNTS_RUNNING_TIME && tick < Math.min(1000, step.dividedBy(TICK)); tick++) {
            nanos += TICK.toNanos();
            decide(draft -> guards.tick(draft, nanos));
        }
    }

    int days() {
        return state.snapshots().guard().getDays();
    }

    GuardReport report() {
        return guards.report(nanos).orElse(GuardReport.getDefaultInstance());
    }

    List<String> names() {
        return state.snapshots().all().map(SnapshotInfo::getName).toList();
    }

    // ---- requests

    private SnapshotsChanged ask(Function<DecisionDraft, SnapshotsChanged> request) {
        var answer = new AtomicReference<SnapshotsChanged>();
        decide(draft -> answer.set(request.apply(draft)));
        return answer.get();
    }

    private SnapshotsChanged change(ChangeSnapshots.Builder change) {
        return ask(draft -> guards.change(draft, change.build(), "node1", true, wallSeconds));
    }

    SnapshotsChanged order(ChangeGuard.Builder order) {
        return order.hasCancel() && omission == GuardOmission.CANCEL_ENDS_WAITS ? SnapshotsChanged.getDefaultInstance()
                : change(ChangeSnapshots.newBuilder().setGuard(order));
    }

    SnapshotsChanged set(GuardChange.Setting setting, int value) {
        return order(ChangeGuard.newBuilder().setSet(GuardChange.newBuilder().setSetting(setting).setValue(value)));
    }

    SnapshotsChanged schedule(int hourly, int daily, int monthly) {
        var wanted = state.snapshots().schedule().toBuilder().setHourly(hourly).setDaily(daily).setMonthly(monthly).build();
        if (omission == GuardOmission.LOWER_COUNT_WAITS) {
            decide(draft -> draft.emit(SnapshotTable.storing(wanted, state.snapshots().guard())));
        }
        return change(ChangeSnapshots.newBuilder().setSchedule(wanted));
    }

    SnapshotsChanged setHeld(String name, boolean held) {
        if (omission == GuardOmission.RELEASE_WAITS && !held) {
            decide(draft -> holds.setHeldByOperator(draft, state.snapshots().named(name).orElseThrow(), false));
        }
        return change(ChangeSnapshots.newBuilder().setHold(SnapshotHoldChange.newBuilder().setName(name).setHeld(held)));
    }

    SnapshotsChanged create(String name, boolean isManual) {
        if (omission == GuardOmission.PLACES_ARE_RESERVED && state.snapshots().count() < SnapshotDesk.SNAPSHOTS_MAX) {
            var info = SnapshotInfo.newBuilder().setNr(state.snapshots().lastNr() + 1).setName(name).setManual(true);
            decide(draft -> draft.emit(ServerEvent.newBuilder().setSnapshotCreated(info)));
        }
        return ask(draft -> desk.create(draft, ChangeSnapshots.Create.newBuilder().setName(name).setManual(isManual).build(), "",
                wallSeconds));
    }

    SnapshotsChanged delete(String name) {
        if (omission == GuardOmission.DELETION_WAITS) {
            state.snapshots().named(name)
                    .ifPresent(one -> decide(draft -> draft.emit(ServerEvent.newBuilder().setSnapshotDeleted(one.getNr()))));
        }
        var request = ServerRequest.newBuilder().setRid(rid).setRequestNr(++requestNr)
                .setChangeSnapshots(ChangeSnapshots.newBuilder()
                .setDelete(ChangeSnapshots.Delete.newBuilder().setName(name).setForce(true)));
        return decide(draft -> desk.deleteNamed(draft, request.build(), wallSeconds)).sends().stream().map(ServerMessage::getReply)
                .filter(ServerReply::hasSnapshotsChanged).findFirst().orElseThrow().getSnapshotsChanged();
    }

    /// A mount reports changes by the rule that it has now.
    void changeOldFiles(int uid, long files, String path) {
        var changed = ChangedFiles.newBuilder().setUid(uid).setFiles(files).setPath(path)
                .setSnapshotNr(clock.now(nanos).getOldFiles().getSnapshotNr());
        order(ChangeGuard.newBuilder().setReported(ChangeGuard.Reported.newBuilder().addUsers(changed)));
    }

    OldFileRule oldFileRule() {
        return clock.now(nanos).getOldFiles();
    }
}
