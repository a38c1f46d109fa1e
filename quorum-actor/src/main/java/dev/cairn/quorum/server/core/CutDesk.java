package dev.cairn.quorum.server.core;

import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.CutEnded;
import dev.cairn.proto.CutStep;
import dev.cairn.proto.CutStepDone;
import dev.cairn.proto.PassSeqs;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SnapshotsChanged;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.SnapshotKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.LongPredicate;
import java.util.stream.Stream;

/// Brings all mounts to one moment, and has [SnapshotDesk] make the snapshots that wait for it. docs/design/snapshots.md has the
/// argument. All of it is soft state: under a new server the mounts resume, and the requests are repeated.
///
///     idle --> WRITE_BACK --> PAUSE --> COMMIT --[snapshots made]--> idle
///                 ^             ^---------' a mount has come that did not pause
///                 '--- from PAUSE and COMMIT: a mount is silent, or the pause has lasted too long
final class CutDesk {
    static final Duration PAUSE_MAX = Duration.ofSeconds(8);
    static final Duration CUT_MAX = Duration.ofMinutes(2);
    private static final Duration REPORTED_AFTER = Duration.ofSeconds(10);
    private static final Duration SCHEDULE_RETRY_AFTER = Duration.ofMinutes(1);

    /// @param committed the asker runs Cairn 0.2, and has had all mounts commit before it asked
    private record Request(long rid, long nr, ChangeSnapshots.Create create, boolean committed) {}

    /// A mount's latest report. Its answer, at the end of the cut, lets the mount resume.
    private record Report(long requestNr, CutStepDone done) {}

    private final ServerState state;
    private final SnapshotDesk snapshots;
    private final LeaseDesk leases;
    private final LockTable locks;
    private final HorizonDesk horizon;
    private final FormatDesk formats;
    private final ServerClock clock;

    /// Requests that came during a cut wait for the next one: a mount of Cairn 0.2 commits only at the beginning.
    private final List<Request> queued = new ArrayList<>();
    private final List<Request> served = new ArrayList<>();
    private final TreeMap<Long, Report> reports = new TreeMap<>();
    /// Null between cuts.
    private CutStep step;
    private long firstRound;
    private long pauseRound;
    /// Every mount commits or exchanges its seqs up to this one, so that the snapshot's seq is recent.
    private long through;
    private long beganNanos;
    private long pausedNanos;
    /// Why the last cut failed; empty after one that did not.
    private String failure = "";
    private long failedNanos;

    CutDesk(ServerState state, SnapshotDesk snapshots, LeaseDesk leases, LockTable locks, HorizonDesk horizon, FormatDesk formats,
            ServerClock clock) {
        this.state = state;
        this.snapshots = snapshots;
        this.leases = leases;
        this.locks = locks;
        this.horizon = horizon;
        this.formats = formats;
        this.clock = clock;
    }

    /// Takes a request for a snapshot. The answer comes when a cut has ended, unless the snapshot cannot be made anyway.
    void ask(DecisionDraft draft, ServerRequest request) {
        var change = request.getChangeSnapshots();
        var asked = new Request(request.getRid(), request.getRequestNr(), change.hasCut() ? change.getCut() : change.getCreate(),
                !change.hasCut());
        if (queued.contains(asked) || served.contains(asked)) {
            return;
        }
        snapshots.obstacle(SnapshotKind.wantedBy(asked.create))
                .ifPresentOrElse(why -> answer(draft, asked, SnapshotDesk.refused(why)), () -> queued.add(asked));
    }

    void reported(DecisionDraft draft, ServerRequest request) {
        var done = request.getCutStepDone();
        var before = reports.get(request.getRid());
        if (step == null || done.getRound() < firstRound) {
            resume(draft, request.getRid(), request.getRequestNr());
        } else if (before == null || before.done.getRound() < done.getRound()) {
            reports.put(request.getRid(), new Report(request.getRequestNr(), done));
        }
    }

    void tick(DecisionDraft draft, long nowNanos) {
        boolean due = snapshots.tick(draft, clock.now(nowNanos).getUnixSeconds());
        if (!due) {
            failure = "";
        } else if (step == null && (failure.isEmpty() || nowNanos - failedNanos > SCHEDULE_RETRY_AFTER.toNanos())) {
            begin(draft, nowNanos);
        }
        advance(draft, nowNanos);
    }

    /// Goes as far as the reports allow. Follows every request, since a commit or a farewell may have been the last thing missing.
    void advance(DecisionDraft draft, long nowNanos) {
        while (step != null || !queued.isEmpty()) {
            if (step == null) {
                begin(draft, nowNanos);
            } else if (!takeNextStep(draft, nowNanos)) {
                return;
            }
        }
    }

    private void begin(DecisionDraft draft, long nowNanos) {
        served.addAll(queued);
        queued.clear();
        through = !served.isEmpty() && served.stream().allMatch(Request::committed) ? 0 : draft.nextSeq() - 1;
        beganNanos = nowNanos;
        firstRound = enter(draft, CutStep.Kind.WRITE_BACK);
    }

    private boolean takeNextStep(DecisionDraft draft, long nowNanos) {
        var awaited = awaited(nowNanos);
        boolean paused = step.getKind() != CutStep.Kind.WRITE_BACK;
        boolean oneIsSilent = awaited.stream().anyMatch(rid -> leases.isSilent(rid, nowNanos));
        if (awaited.isEmpty()) {
            switch (step.getKind()) {
                case WRITE_BACK -> {
                    pausedNanos = nowNanos;
                    pauseRound = enter(draft, CutStep.Kind.PAUSE);
                }
                case PAUSE -> enter(draft, CutStep.Kind.COMMIT);
                default -> makeSnapshots(draft, nowNanos);
            }
        } else if (nowNanos - beganNanos > CUT_MAX.toNanos()) {
            fail(draft, nowNanos);
        } else if (paused && (nowNanos - pausedNanos > PAUSE_MAX.toNanos() || oneIsSilent)) {
            enter(draft, CutStep.Kind.WRITE_BACK);
        } else if (step.getKind() == CutStep.Kind.COMMIT && awaited.stream().anyMatch(this::hasComeUnpaused)) {
            // Its changes may follow from calls that ended on the others after their commits.
            pauseRound = enter(draft, CutStep.Kind.PAUSE);
        } else {
            return false;
        }
        return true;
    }

    private boolean hasComeUnpaused(long rid) {
        return formats.takesPartInCuts(rid) && reportedRound(rid) < pauseRound;
    }

    /// A round is a seq, so that no report to an earlier server is taken for one to this server.
    private long enter(DecisionDraft draft, CutStep.Kind kind) {
        step = CutStep.newBuilder().setKind(kind).setRound(draft.seq()).build();
        push(draft);
        return step.getRound();
    }

    /// Sends the step to the mounts that have not reported it. Messages get lost, so this is repeated.
    void push(DecisionDraft draft) {
        if (step == null) {
            return;
        }
        living().forEach(rid -> {
            if (horizon.holdsBack(rid, through)) {
                draft.send(rid, ServerMessage.newBuilder().setPassSeqs(PassSeqs.newBuilder().setThrough(through)));
            }
            if (owesReport(rid)) {
                draft.send(rid, ServerMessage.newBuilder().setCutStep(step));
            }
        });
    }

    private Stream<Long> living() {
        return state.mounts().keySet().stream().filter(leases::lives);
    }

    private long reportedRound(long rid) {
        return reports.containsKey(rid) ? reports.get(rid).done.getRound() : 0;
    }

    private boolean owesReport(long rid) {
        return formats.takesPartInCuts(rid) && reportedRound(rid) != step.getRound();
    }

    /// The mounts that the cut waits for. A silent one among them is given up, and loses what it has not committed. The schedule
    /// is no reason for that, so it goes on without silent mounts.
    List<Long> awaited(long nowNanos) {
        if (step == null) {
            return List.of();
        }
        return living().filter(rid -> locks.isUnknown(rid) || owesReport(rid) || horizon.holdsBack(rid, through))
                .filter(rid -> !served.isEmpty() || !leases.isSilent(rid, nowNanos)).toList();
    }

    private void makeSnapshots(DecisionDraft draft, long nowNanos) {
        long seconds = clock.now(nowNanos).getUnixSeconds();
        var caveat = caveat();
        for (var request : served) {
            if (leases.lives(request.rid)) {
                answer(draft, request, snapshots.create(draft, request.create, caveat, seconds));
            }
        }
        snapshots.createScheduled(draft, caveat, seconds);
        failure = "";
        end(draft);
    }

    /// What keeps this cut from being exactly one moment; empty when nothing does.
    private String caveat() {
        return first(rid -> locks.isUnknown(rid) || owesReport(rid), "node %s was silent, so its last changes may be missing")
                .or(() -> first(rid -> !formats.takesPartInCuts(rid), "node %s runs an older Cairn, which does not pause for snapshots"))
                .or(() -> first(rid -> reports.get(rid).done.getWriteBackUnfinished(),
                        "node %s did not write back its mapped files in time, so their last stores may be missing"))
                .orElse("");
    }

    private Optional<String> first(LongPredicate test, String sentence) {
        return living().filter(rid -> !state.isReader(rid)).filter(test::test).findFirst()
                .map(rid -> sentence.formatted(state.mounts().get(rid).nodeId));
    }

    private void fail(DecisionDraft draft, long nowNanos) {
        failure = waitText(nowNanos);
        failedNanos = nowNanos;
        served.forEach(request -> answer(draft, request, SnapshotDesk.refused(failure + ", then try again")));
        end(draft);
    }

    private void answer(DecisionDraft draft, Request request, SnapshotsChanged changed) {
        if (leases.lives(request.rid)) {
            var reply = ServerReply.newBuilder().setSnapshotsChanged(changed);
            draft.keep(request.rid, request.nr, reply);
            draft.reply(request.rid, request.nr, reply);
        }
    }

    private void end(DecisionDraft draft) {
        reports.forEach((rid, report) -> resume(draft, rid, report.requestNr));
        reports.clear();
        served.clear();
        step = null;
    }

    private static void resume(DecisionDraft draft, long rid, long requestNr) {
        draft.reply(rid, requestNr, ServerReply.newBuilder().setCutEnded(CutEnded.getDefaultInstance()));
    }

    /// Why a snapshot is late; empty when none is.
    String trouble(long nowNanos) {
        if (step != null && nowNanos - beganNanos > REPORTED_AFTER.toNanos() && !awaited(nowNanos).isEmpty()) {
            return waitText(nowNanos);
        }
        return failure.isEmpty() ? snapshots.trouble() : failure;
    }

    void extendPause(Duration time) {
        pausedNanos += time.toNanos();
    }

    private String waitText(long nowNanos) {
        return "a snapshot has waited for %d s for node %s to commit its changes: see 'cairn status' on that node"
                .formatted(Duration.ofNanos(nowNanos - beganNanos).toSeconds(), state.mounts().get(awaited(nowNanos).getFirst()).nodeId);
    }
}
