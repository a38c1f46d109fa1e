package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.proto.RestoreHold;
import dev.cairn.proto.RestoreHoldChange;
import dev.cairn.proto.RestoreHoldChange.Outcome;
import dev.cairn.proto.RestoreHoldChange.Step;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.SnapshotHoldChange;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.RestoreHolds;
import dev.cairn.transaction.SnapshotKind;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// The holds of restores, on a scheduled snapshot that has expired.
class SnapshotHoldHandlerTest {
    private static final String HOURLY = "hourly-1970-01-01T00";
    private static final Duration TICK = Duration.ofMillis(500);

    private ServerState state = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).build()).state;
    private SnapshotDesk desk;
    private SnapshotHoldHandler holds;
    private SnapshotGuard guard;
    private long nowSeconds = 600;

    @BeforeEach
    void begin() {
        startServer();
        schedule(1);
        desk.createScheduled(draft(), "", nowSeconds);
        schedule(0);
    }

    private void startServer() {
        state = ServerState.restore(state.snapshot());
        holds = new SnapshotHoldHandler(state, _ -> false, TICK);
        guard = new SnapshotGuard(state, holds);
        desk = new SnapshotDesk(state, () -> 0, new SnapshotLeases(Duration.ofSeconds(1), () -> true), guard);
    }

    private DecisionDraft draft() {
        return new DecisionDraft(state);
    }

    private void schedule(int hourly) {
        guard.setSchedule(draft(), SnapshotSchedule.newBuilder().setHourly(hourly).build(), "a", nowSeconds);
    }

    private static RestoreHold.Builder run(long id, int uid, String path) {
        return RestoreHold.newBuilder().setId(id).setUid(uid).setOfOperator(uid == 0).setPath(path);
    }

    private SnapshotsChanged send(String snapshot, Step step, RestoreHold.Builder hold, Outcome outcome) {
        return holds.change(draft(), RestoreHoldChange.newBuilder().setSnapshot(snapshot).setStep(step).setHold(hold)
                .setOutcome(outcome).build(), "a", nowSeconds);
    }

    private SnapshotsChanged send(Step step, RestoreHold.Builder hold) {
        return send(HOURLY, step, hold, Outcome.COMPLETE);
    }

    private void holdAsOperator(boolean held) {
        guard.setHeld(draft(), SnapshotHoldChange.newBuilder().setName(HOURLY).setHeld(held).build(), "a", nowSeconds);
    }

    /// The runs that are not named stay silent for long enough to count as interrupted.
    private void pass(RestoreHold.Builder... living) {
        for (int tick = 0; tick <= RestoreHolds.SILENCE_MAX.dividedBy(TICK); tick++) {
            List.of(living).forEach(run -> send(Step.RENEW, run));
            holds.tick(draft(), nowSeconds);
            desk.tick(draft(), nowSeconds);
        }
    }

    private void killAfterARemoval(RestoreHold.Builder run) {
        send(Step.BEGIN, run);
        send(Step.RENEW, run.setRemovesFirst(true));
        pass();
    }

    /// The ids of the holds, which are negative for interrupted ones.
    private List<Long> ids() {
        return RestoreHolds.of(state.snapshots().named(HOURLY).orElseThrow()).stream()
                .map(hold -> hold.getInterrupted() ? -hold.getId() : hold.getId()).toList();
    }

    private void assertExpires() {
        pass();
        assertThat(state.snapshots().named(HOURLY)).isEmpty();
    }

    @Test
    void the_snapshot_stays_until_the_last_of_two_runs_has_ended() {
        send(Step.BEGIN, run(1, 7, "/t"));
        send(Step.BEGIN, run(2, 0, "/t"));
        send(Step.END, run(2, 0, "/t"));
        pass(run(1, 7, "/t"));
        assertThat(ids()).containsExactly(1L);
        send(Step.END, run(1, 7, "/t"));
        assertExpires();
    }

    @Test
    void a_run_waits_for_another_over_the_same_files_until_that_has_ended_or_is_silent() {
        send(Step.BEGIN, run(1, 0, "/t/sub"));
        pass(run(1, 0, "/t/sub"));
        for (var path : List.of("/", "/t", "/t/sub", "/t/sub/file")) {
            assertThat(send(Step.BEGIN, run(2, 0, path)).getAwaited().getId()).as(path).isOne();
        }
        assertThat(send(Step.BEGIN, run(3, 0, "/t/s")).hasAwaited()).isFalse();
        send(Step.END, run(3, 0, "/t/s"));
        pass();
        send(Step.BEGIN, run(2, 0, "/t"));
        assertThat(ids()).containsExactly(-1L, 2L);
        send(Step.END, run(2, 0, "/t"));
        assertExpires();
    }

    @Test
    void a_run_that_was_silent_gets_its_turn_back_only_while_no_later_one_runs() {
        send(Step.BEGIN, run(1, 0, "/t"));
        send(Step.BEGIN, run(2, 0, "/u"));
        pass();
        send(Step.BEGIN, run(3, 0, "/t/sub"));
        send(Step.BEGIN, run(4, 0, "/u"));
        assertThat(send(Step.RENEW, run(1, 0, "/t")).getAwaited().getId()).isEqualTo(3);
        assertThat(send(Step.RENEW, run(2, 0, "/u")).getAwaited().getId()).isEqualTo(4);
        assertThat(ids()).containsExactly(-1L, 3L, 4L);
        send(Step.END, run(3, 0, "/t/sub"));
        send(Step.RENEW, run(1, 0, "/t"));
        assertThat(ids()).containsExactly(1L, 4L);
    }

    @Test
    void only_a_complete_run_over_the_same_files_ends_a_hold_that_has_left_names_missing() {
        killAfterARemoval(run(1, 7, "/t/sub"));
        startServer();
        nowSeconds += Duration.ofDays(400).toSeconds();
        for (var other : List.of(run(2, 0, "/t/s"), run(3, 0, "/t/sub/below"), run(4, 8, "/t"))) {
            send(Step.BEGIN, other);
            send(Step.END, other);
        }
        send(Step.BEGIN, run(5, 0, "/t"));
        send(HOURLY, Step.END, run(5, 0, "/t"), Outcome.NAMES_MISSING);
        pass();
        assertThat(ids()).contains(-1L);

        send(Step.BEGIN, run(6, 0, "/"));
        send(Step.END, run(6, 0, "/"));
        assertExpires();
    }

    @Test
    void a_run_that_leaves_files_keeps_its_hold_only_on_a_snapshot_that_has_expired() {
        schedule(1);
        send(Step.BEGIN, run(1, 0, "/t"));
        send(HOURLY, Step.END, run(1, 0, "/t"), Outcome.FILES_LEFT);
        assertThat(ids()).isEmpty();

        send(Step.BEGIN, run(2, 0, "/t"));
        schedule(0);
        send(HOURLY, Step.END, run(2, 0, "/t"), Outcome.FILES_LEFT);
        pass();
        assertThat(ids()).containsExactly(-2L);
    }

    @Test
    void repeated_kills_leave_one_hold_which_remembers_the_removals() {
        killAfterARemoval(run(1, 7, "/t"));
        for (int id = 2; id <= 20; id++) {
            assertThat(send(Step.BEGIN, run(id, 7, "/t")).getRefused()).isEmpty();
            pass();
        }
        nowSeconds += SnapshotKind.AGE_MAX.toSeconds();
        pass();
        assertThat(ids()).containsExactly(-20L);
    }

    @Test
    void a_users_hold_without_removals_lapses_after_a_week() {
        send(Step.BEGIN, run(1, 7, "/t"));
        nowSeconds += SnapshotKind.AGE_MAX.toSeconds() - 1;
        pass();
        assertThat(ids()).containsExactly(-1L);
        nowSeconds++;
        assertExpires();
    }

    @Test
    void an_operators_hold_and_a_restores_do_not_end_each_other() {
        killAfterARemoval(run(1, 0, "/u"));
        holdAsOperator(true);
        send(Step.BEGIN, run(2, 0, "/t"));
        holdAsOperator(false);
        pass(run(2, 0, "/t"));
        assertThat(ids()).containsExactly(2L);
        assertThat(send(Step.RENEW, run(1, 0, "/u")).getRefused()).contains("has been released");

        holdAsOperator(true);
        send(Step.END, run(2, 0, "/t"));
        pass();
        assertThat(ids()).isEmpty();
        holdAsOperator(false);
        assertExpires();
    }

    @Test
    void a_user_ends_no_foreign_hold_and_has_few_holds_on_few_snapshots() {
        send(Step.BEGIN, run(1, 0, "/t"));
        send(Step.END, run(1, 7, "/t"));
        assertThat(ids()).containsExactly(1L);
        assertThat(send(Step.BEGIN, run(2, 7, "/\033[2J")).getRefused()).contains("malformed");
        assertThat(IntStream.range(10, 30).filter(id -> send(Step.BEGIN, run(id, 7, "/" + id)).getRefused().isEmpty())).hasSize(8);
        assertThat(IntStream.range(100, 130).filter(uid -> {
            draft().emit(ServerEvent.newBuilder().setSnapshotCreated(SnapshotInfo.newBuilder().setNr(uid).setName("s" + uid)));
            return send("s" + uid, Step.BEGIN, run(uid, uid, "/t"), Outcome.COMPLETE).getRefused().isEmpty();
        })).hasSize(15);
        assertThat(send("s129", Step.BEGIN, run(3, 0, "/t"), Outcome.COMPLETE).getRefused()).isEmpty();
    }
}
