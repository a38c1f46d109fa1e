package dev.cairn.quorum.server.core;

import dev.cairn.proto.ActivitySurvey;
import dev.cairn.proto.ActivitySurvey.Mount.State;
import dev.cairn.proto.AskActivity;
import dev.cairn.proto.LockUse;
import dev.cairn.proto.MountActivity;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.ActivityLimits;
import dev.cairn.transaction.FileLocks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Passes the question of `cairn top` on to all mounts, and keeps their answers until the asking node takes them. Nothing is repeated,
/// and a mount that does not answer suffers nothing for it. All state is soft. docs/design/activity.md has the design.
@NullMarked
final class ActivitySurveys {
    static final int SURVEYS_MAX = 8;
    private static final int SURVEY_BYTES_MAX = 2 << 20;
    private static final Duration KEPT_FOR = Duration.ofSeconds(10);

    private static final class Survey {
        final long beganNanos;
        /// These two by rid.
        final Map<Long, State> states = new TreeMap<>();
        final Map<Long, MountActivity> answers = new HashMap<>();
        int bytes;

        Survey(long beganNanos) {
            this.beganNanos = beganNanos;
        }
    }

    private final ServerState state;
    private final LeaseDesk leases;
    private final FormatDesk formats;
    private final FileLockDesk fileLocks;
    /// By id.
    private final Map<Long, Survey> surveys = new HashMap<>();
    /// When a tick first saw each request that waits for a file lock.
    private Map<Object, Long> waitingSinceNanos = Map.of();

    ActivitySurveys(ServerState state, LeaseDesk leases, FormatDesk formats, FileLockDesk fileLocks) {
        this.state = state;
        this.leases = leases;
        this.formats = formats;
        this.fileLocks = fileLocks;
    }

    void get(DecisionDraft draft, ServerRequest request, long nowNanos) {
        var ask = request.getGetActivity().getAsk();
        if (!surveys.containsKey(ask.getSurvey()) && surveys.size() == SURVEYS_MAX) {
            draft.invalid(request, "%d others are asking the mounts at this moment; try again".formatted(SURVEYS_MAX));
            return;
        }
        var survey = surveys.computeIfAbsent(ask.getSurvey(), _ -> begin(draft, ask, nowNanos));
        var result = ActivitySurvey.newBuilder().setPending(survey.states.containsValue(State.LATE) && !request.getGetActivity().getLast());
        if (!result.getPending()) {
            surveys.remove(ask.getSurvey());
            addMounts(result, survey, ask.getCountMillis() > 0, nowNanos);
        }
        draft.reply(request, ServerReply.newBuilder().setActivitySurvey(result));
    }

    private Survey begin(DecisionDraft draft, AskActivity ask, long nowNanos) {
        var survey = new Survey(nowNanos);
        var sent = ask.toBuilder().addAllAwaitedInos(awaitedInos().stream().limit(ActivityLimits.INOS_MAX).toList()).build();
        for (long rid : state.mounts().keySet()) {
            if (ask.getCountMillis() == 0 && ask.getDeletedInosCount() == 0) {
                survey.states.put(rid, State.NOT_ASKED);
            } else if (!leases.lives(rid) || leases.isSilent(rid, nowNanos)) {
                survey.states.put(rid, State.SILENT);
            } else if (formats.predatesSurveys(rid)) {
                survey.states.put(rid, State.TOO_OLD);
            } else {
                survey.states.put(rid, State.LATE);
                draft.send(rid, ServerMessage.newBuilder().setAskActivity(sent));
            }
        }
        return survey;
    }

    void answered(long rid, MountActivity answer) {
        var survey = surveys.get(answer.getSurvey());
        if (survey != null && survey.bytes < SURVEY_BYTES_MAX && ActivityLimits.admit(answer)
                && survey.states.replace(rid, State.LATE, State.ANSWERED)) {
            survey.answers.put(rid, answer);
            survey.bytes += answer.getSerializedSize();
        }
    }

    private Set<Long> awaitedInos() {
        var inos = new LinkedHashSet<Long>();
        fileLocks.forEachWaiting((_, wanted) -> inos.add(wanted.getIno()));
        return inos;
    }

    private void addMounts(ActivitySurvey.Builder result, Survey survey, boolean withDetails, long nowNanos) {
        var awaited = awaitedInos();
        var locks = new HashMap<Long, List<LockUse>>();
        fileLocks.forEachWaiting((waiter, wanted) -> locks.computeIfAbsent(wanted.getRid(), _ -> new ArrayList<>())
                .add(FileLocks.use(wanted).setWaitedMillis(waited(waiter, nowNanos).toMillis()).build()));
        fileLocks.granted().stream().filter(lock -> withDetails || awaited.contains(lock.getIno()))
                .forEach(lock -> locks.computeIfAbsent(lock.getRid(), _ -> new ArrayList<>()).add(FileLocks.use(lock).build()));
        survey.states.forEach((rid, outcome) -> {
            var mount = state.mounts().get(rid);
            if (mount != null) {
                var activity = survey.answers.getOrDefault(rid, MountActivity.getDefaultInstance()).toBuilder();
                if (!withDetails || outcome != State.ANSWERED) {
                    ActivityLimits.setLocks(activity.clearLocks(), locks.getOrDefault(rid, List.of()), awaited);
                }
                result.addMountsBuilder().setNode(mount.nodeId).setState(outcome).setActivity(activity);
            }
        });
    }

    private Duration waited(Object waiter, long nowNanos) {
        return Duration.ofNanos(nowNanos - waitingSinceNanos.getOrDefault(waiter, nowNanos));
    }

    /// Each second.
    void tick(long nowNanos) {
        surveys.values().removeIf(survey -> nowNanos - survey.beganNanos > KEPT_FOR.toNanos());
        var since = new HashMap<Object, Long>();
        fileLocks.forEachWaiting((waiter, _) -> since.put(waiter, waitingSinceNanos.getOrDefault(waiter, nowNanos)));
        waitingSinceNanos = since;
    }
}
