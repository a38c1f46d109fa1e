package dev.cairn.quorum.server.core;

import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.AgentReport;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsAnswer;
import dev.cairn.proto.ContentsCameTaken;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.LendStandIn;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.StandInLent;
import dev.cairn.proto.TakeWaits;
import dev.cairn.proto.WaitsFailed;
import dev.cairn.proto.WaitsListed;
import dev.cairn.proto.WaitsTaken;
import dev.cairn.quorum.server.decision.DecisionDraft;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongFunction;
import java.util.function.LongPredicate;
import java.util.function.Supplier;

/// Who waits for contents that are in an archive, on all mounts of the volume, and which agent brings them. Soft state: who waits asks
/// a new server again, and agents take again.
///
///     looks --asks again--> waits --something came--> looks …
///       '--does not come back--> gone
///
/// Whoever asks for the first time is told to look once more. History that goes wrong otherwise: a reader finds blocks offline, they
/// are staged, and only then the server hears that somebody waits for them.
final class ArchiveDesk {
    static final Duration TAKEN_FOR = Duration.ofSeconds(30);
    /// Who has not asked again by then has found its contents, or has gone.
    static final Duration LOOKS_FOR = Duration.ofSeconds(10);
    static final Duration POSTPONED_FOR = Duration.ofSeconds(10);
    /// An answer to an agent goes through the ioctl of its mount.
    private static final int WAITS_BYTES_MAX = 6500, HELD_MAX = 128;
    /// The holder of a client key may wait for blocks that are online, and an agent keeps such a wait for ever. So these waits get only
    /// a part of an agent's room, and the agent also takes other waits that overlap them.
    static final int HELD_WITH_KEY_MAX = HELD_MAX / 2, HELD_OF_KEY_MAX = HELD_WITH_KEY_MAX / 2;

    /// @param number the mount's
    private record WaiterId(long rid, long number) {}

    private static final class Waiter {
        final WaiterId id;
        final long sinceNanos;
        /// Numbered when it waits for the first time: who follows the queue has seen all numbers below the last one.
        ContentsWait wanted;
        /// The request that is to be answered; 0 while it looks.
        long asks;
        /// The last request that was answered, how, and when.
        long answered, answeredNanos;
        ContentsAnswer outcome = ContentsAnswer.getDefaultInstance();
        /// Not 0: it waits for a writer to lend it a stand-in for a file of this snapshot, and no agent gets it.
        int snapshotNr;
        int lender;
        /// Since then something has come.
        boolean came;
        /// Agents that cannot bring its contents.
        final Set<Long> notOf = new HashSet<>();
        /// Who brings its contents, by which request it was taken, and when that was last confirmed.
        long agent, takenBy, takenNanos;
        /// Its object is thawing. No agent gets it for a while after `takenNanos`, so other waits get their turn.
        boolean postponed;

        Waiter(WaiterId id, ContentsWait wanted, long nowNanos) {
            this.id = id;
            this.wanted = wanted;
            sinceNanos = nowNanos - Duration.ofMillis(wanted.getWaitedMillis()).toNanos();
        }

        boolean waits() {
            return asks != 0;
        }

        boolean hasClientKey() {
            return ReaderFilter.isReader(wanted.getNode());
        }

        boolean hasKeyOf(Waiter other) {
            return hasClientKey() && other.hasClientKey() && ReaderFilter.rid(id.rid, 0) == ReaderFilter.rid(other.id.rid, 0);
        }

        boolean isTaken(long nowNanos) {
            return agent != 0 && nowNanos - takenNanos < TAKEN_FOR.toNanos();
        }

        ContentsWait seen(long nowNanos) {
            return wanted.toBuilder().setWaitedMillis((nowNanos - sinceNanos) / 1_000_000).setAgent(isTaken(nowNanos) ? agent : 0).build();
        }
    }

    /// @param rid of the mount through which it asks
    /// @param nr  of the request with the report
    /// @param counted the last report that `done` includes, or null
    private record Agent(long rid, long nr, AgentReport report, AgentReport counted, long heardNanos) {}

    private final LongFunction<String> nodes;
    private final Map<Long, Agent> agents = new LinkedHashMap<>();
    /// Since this server began, by those that live and others. What an agent had done before it was first heard does not count.
    private final AgentReport.Builder done = AgentReport.newBuilder();
    private final Map<WaiterId, Waiter> waiters = new LinkedHashMap<>();
    /// Of agents, and of who looks at the queue, as long as there is nothing to say.
    private final List<ServerRequest> questions = new ArrayList<>();

    private final Supplier<List<Long>> writers;
    /// Counts the writers round, up to the one that has lent a stand-in last.
    private int lender;

    /// @param nodes   by rid, the node of a mount
    /// @param writers the rids of those that are likely to answer
    ArchiveDesk(LongFunction<String> nodes, Supplier<List<Long>> writers) {
        this.writers = writers;
        this.nodes = nodes;
    }

    void heard(DecisionDraft draft, ServerRequest request, long nowNanos) {
        long rid = request.getRid(), nr = request.getRequestNr();
        switch (request.getBodyCase()) {
            case AWAIT_CONTENTS -> await(draft, rid, nr, request.getAwaitContents(), nowNanos);
            case CONTENTS_CAME -> {
                for (var range : request.getContentsCame().getRangesList()) came(draft, range, nowNanos);
                if (request.getContentsCame().hasLent()) lent(draft, request.getContentsCame().getLent(), nowNanos);
                draft.reply(rid, nr, ServerReply.newBuilder().setContentsCame(ContentsCameTaken.getDefaultInstance()));
            }
            case FAIL_WAITS -> draft.reply(rid, nr, ServerReply.newBuilder().setWaitsFailed(
                    WaitsFailed.newBuilder().setCount(fail(draft, request.getFailWaits(), nowNanos))));
            default -> {
                questions.removeIf(asked -> asked.getRid() == rid && asked.getRequestNr() == nr);
                questions.add(request);
                if (request.hasTakeWaits()) heard(rid, nr, request.getTakeWaits(), nowNanos);
            }
        }
        answerQuestions(draft, nowNanos);
    }

    private void heard(long rid, long nr, TakeWaits asked, long nowNanos) {
        var agent = agents.get(asked.getAgent());
        // Requests that wait are repeated, and say what was true when they began to.
        boolean older = agent != null && agent.rid == rid && agent.nr > nr;
        if (asked.hasReport() && !older) {
            var report = asked.getReport().toBuilder().setNode(nodes.apply(rid)).build();
            var counted = agent == null ? null : agent.counted;
            // A new server may first hear a request that has waited for weeks, and would count the work of those weeks again.
            boolean fresh = asked.getMore() == 0;
            if (fresh && counted != null) add(report, counted);
            agents.put(asked.getAgent(), new Agent(rid, nr, report, fresh ? report : counted, nowNanos));
        }
        for (var waiter : waiters.values()) {
            if (waiter.agent != asked.getAgent()) continue;
            waiter.postponed = asked.getPostponedList().contains(waiter.wanted.getNr());
            if (asked.getNotMineList().contains(waiter.wanted.getNr())) waiter.notOf.add(waiter.agent);
            if (waiter.postponed || waiter.notOf.contains(waiter.agent)) waiter.agent = 0;
        }
    }

    private void add(AgentReport now, AgentReport before) {
        done.setCopiedFiles(done.getCopiedFiles() + now.getCopiedFiles() - before.getCopiedFiles())
                .setCopiedBytes(done.getCopiedBytes() + now.getCopiedBytes() - before.getCopiedBytes())
                .setReleasedFiles(done.getReleasedFiles() + now.getReleasedFiles() - before.getReleasedFiles())
                .setReleasedBytes(done.getReleasedBytes() + now.getReleasedBytes() - before.getReleasedBytes())
                .setStagedBytes(done.getStagedBytes() + now.getStagedBytes() - before.getStagedBytes());
    }

    AgentReport done() {
        return done.build();
    }

    /// Those that live, by what they have said last.
    List<AgentReport> agents() {
        return agents.values().stream().map(Agent::report).toList();
    }

    // ---- who waits

    private void await(DecisionDraft draft, long rid, long nr, AwaitContents asked, long nowNanos) {
        var id = new WaiterId(rid, asked.getWaiter());
        var waiter = waiters.get(id);
        if (waiter != null && nr <= waiter.answered) {      // a repeat
            reply(draft, waiter, nr);
            return;
        }
        var wanted = asked.getWait();
        // A part of it may have come.
        if (waiter == null || waiter.wanted.getDataVersion() != wanted.getDataVersion() || !within(wanted.getRange(), waiter.wanted.getRange())
                || waiter.snapshotNr != asked.getSnapshotNr()) {
            waiter = new Waiter(id, wanted.toBuilder().setNode(nodes.apply(rid)).build(), nowNanos);
            waiter.snapshotNr = asked.getSnapshotNr();
            waiter.came = waiter.snapshotNr == 0;
            waiters.put(id, waiter);
        }
        waiter.wanted = waiter.wanted.toBuilder().setRange(wanted.getRange()).build();
        if (waiter.snapshotNr != 0) askForStandIn(draft, waiter, nr);
        waiter.asks = nr;
        if (waiter.came) answer(draft, waiter, 0, nowNanos);
        else if (waiter.wanted.getNr() == 0) waiter.wanted = waiter.wanted.toBuilder().setNr(draft.seq()).build();
    }

    /// A writer may be too old, or have lent its share to this key. So a request that comes again goes to the next one.
    private void askForStandIn(DecisionDraft draft, Waiter waiter, long nr) {
        var rids = writers.get();
        if (rids.isEmpty()) return;
        if (waiter.asks == nr) waiter.lender++;
        else waiter.lender = lender;
        var range = waiter.wanted.getRange();
        draft.send(rids.get(Math.floorMod(waiter.lender, rids.size())), ServerMessage.newBuilder().setLendStandIn(LendStandIn.newBuilder()
                .setRid(waiter.id.rid).setWaiter(waiter.id.number).setRequestNr(nr).setSnapshotNr(waiter.snapshotNr).setIno(range.getIno())
                .setDataVersion(waiter.wanted.getDataVersion()).setBlock(range.getFirst()).setLenders(rids.size())));
    }

    private void lent(DecisionDraft draft, StandInLent lent, long nowNanos) {
        var waiter = waiters.get(new WaiterId(lent.getOrder().getRid(), lent.getOrder().getWaiter()));
        if (waiter == null || waiter.asks != lent.getOrder().getRequestNr()) return;
        lender = waiter.lender;
        answer(draft, waiter, lent.getAnswer(), nowNanos);
    }

    private static void answer(DecisionDraft draft, Waiter waiter, int errno, long nowNanos) {
        answer(draft, waiter, ContentsAnswer.newBuilder().setErrno(errno).build(), nowNanos);
    }

    private static void answer(DecisionDraft draft, Waiter waiter, ContentsAnswer outcome, long nowNanos) {
        waiter.answered = waiter.asks;
        waiter.answeredNanos = nowNanos;
        waiter.outcome = outcome;
        waiter.asks = 0;
        waiter.came = false;
        waiter.postponed = false;
        // Its agent has room for another wait. If something is missing still, it waits anew.
        waiter.agent = 0;
        reply(draft, waiter, waiter.answered);
    }

    private static void reply(DecisionDraft draft, Waiter waiter, long nr) {
        draft.reply(waiter.id.rid, nr, ServerReply.newBuilder().setContents(waiter.outcome));
    }

    private void came(DecisionDraft draft, BlockRange range, long nowNanos) {
        for (var waiter : waiters.values()) {
            if (waiter.snapshotNr != 0 || !overlap(waiter.wanted.getRange(), range)) continue;
            waiter.came = true;
            if (waiter.waits()) answer(draft, waiter, 0, nowNanos);
        }
    }

    private int fail(DecisionDraft draft, FailWaits failed, long nowNanos) {
        int count = 0;
        for (var waiter : waiters.values()) {
            boolean meant = (failed.getDataVersion() == 0 || failed.getDataVersion() == waiter.wanted.getDataVersion())
                    && (!failed.hasWrite() || failed.getWrite() == waiter.wanted.getWrite());
            if (!meant || !waiter.waits() || !overlap(waiter.wanted.getRange(), failed.getRange())) continue;
            answer(draft, waiter, failed.getErrno(), nowNanos);
            count++;
        }
        return count;
    }

    /// A signal came for a call that waits, or for an agent. [FileLockDesk] answers the request.
    void stopWaiting(DecisionDraft draft, long rid, long number, long nowNanos) {
        var waiter = waiters.remove(new WaiterId(rid, number));
        if (waiter != null && waiter.waits()) answer(draft, waiter, 0, nowNanos);
        for (var question : List.copyOf(questions)) {
            long asker = question.hasListWaits() ? question.getListWaits().getWaiter() : question.getTakeWaits().getWaiter();
            if (question.getRid() != rid || asker != number) continue;
            questions.remove(question);
            draft.reply(rid, question.getRequestNr(), ServerReply.newBuilder());
            if (question.hasTakeWaits()) ended(question.getTakeWaits().getAgent());
        }
        answerQuestions(draft, nowNanos);
    }

    /// An agent that lives in spite of the signal asks again at once.
    private void ended(long agent) {
        agents.remove(agent);
        for (var waiter : waiters.values()) if (waiter.agent == agent) waiter.agent = 0;
    }

    void drop(long rid) {
        waiters.keySet().removeIf(id -> id.rid == rid);
        questions.removeIf(question -> question.getRid() == rid);
        // An agent outlives the restart of its node, and may have missed the last answer.
        for (long agent : List.copyOf(agents.keySet())) if (agents.get(agent).rid == rid) ended(agent);
    }

    /// Time has passed.
    void tick(DecisionDraft draft, long nowNanos) {
        agents.entrySet().removeIf(agent -> nowNanos - agent.getValue().heardNanos > TAKEN_FOR.toNanos()
                && questions.stream().noneMatch(question -> question.getTakeWaits().getAgent() == agent.getKey()));
        waiters.values().removeIf(waiter -> !waiter.waits() && nowNanos - waiter.answeredNanos > LOOKS_FOR.toNanos());
        answerQuestions(draft, nowNanos);
    }

    private static boolean overlap(BlockRange a, BlockRange b) {
        return a.getIno() == b.getIno() && a.getFirst() < b.getFirst() + b.getCount() && b.getFirst() < a.getFirst() + a.getCount();
    }

    private static boolean within(BlockRange a, BlockRange b) {
        return a.getIno() == b.getIno() && a.getFirst() >= b.getFirst() && a.getFirst() + a.getCount() <= b.getFirst() + b.getCount();
    }

    // ---- who brings the contents

    private void answerQuestions(DecisionDraft draft, long nowNanos) {
        for (var question : List.copyOf(questions)) {
            var answer = question.hasListWaits() ? list(question.getListWaits(), nowNanos) : take(question.getTakeWaits(), question.getRequestNr(), nowNanos);
            if (answer == null) continue;
            questions.remove(question);
            draft.reply(question.getRid(), question.getRequestNr(), answer);
        }
    }

    /// @return null as long as there is nothing to say
    private ServerReply.Builder list(ListWaits asked, long nowNanos) {
        var listed = WaitsListed.newBuilder();
        var waiting = waiters.values().stream().filter(waiter -> waiter.waits() && waiter.wanted.getNr() > asked.getAfter())
                .sorted(Comparator.comparingLong(waiter -> waiter.wanted.getNr())).toList();
        int bytes = 0;
        for (var waiter : waiting) {
            var wait = waiter.seen(nowNanos);
            bytes += wait.getSerializedSize();
            if (bytes > WAITS_BYTES_MAX) break;
            listed.addWaits(wait);
        }
        // The last answer to who lists the queue.
        if (waiting.isEmpty()) for (var report : agents()) {
            bytes += report.getSerializedSize();
            if (bytes > WAITS_BYTES_MAX) break;
            listed.addAgents(report);
        }
        return waiting.isEmpty() && asked.getFollow() ? null : ServerReply.newBuilder().setWaitsListed(listed);
    }

    /// @return null as long as there is nothing to take
    private ServerReply.Builder take(TakeWaits asked, long nr, long nowNanos) {
        var taken = new ArrayList<Waiter>();
        var free = new ArrayList<Waiter>();
        for (var waiter : waiters.values()) (waiter.isTaken(nowNanos) ? taken : free).add(waiter);
        var own = new ArrayList<>(taken);
        own.removeIf(waiter -> waiter.agent != asked.getAgent());
        // The answer to this request may have been lost.
        var given = new ArrayList<>(own);
        given.removeIf(waiter -> waiter.takenBy != nr);
        free.removeIf(waiter -> !waiter.waits() || waiter.snapshotNr != 0 || waiter.notOf.contains(asked.getAgent()));
        free.removeIf(waiter -> waiter.postponed && nowNanos - waiter.takenNanos < POSTPONED_FOR.toNanos());
        free.sort(Comparator.<Waiter>comparingInt(waiter -> waiter.wanted.getNice())
                .thenComparingLong(waiter -> waiter.postponed ? waiter.takenNanos - nowNanos : Long.MIN_VALUE));
        int bytes = 0;
        for (var waiter : free) {
            if (given.size() >= asked.getMore() || own.size() >= HELD_MAX || bytes > WAITS_BYTES_MAX) break;
            if (waiter.hasClientKey() && (own.stream().filter(Waiter::hasClientKey).count() >= HELD_WITH_KEY_MAX
                    || own.stream().filter(waiter::hasKeyOf).count() >= HELD_OF_KEY_MAX)) continue;
            // An agent is bringing some of its blocks already.
            if (taken.stream().anyMatch(other -> overlap(other.wanted.getRange(), waiter.wanted.getRange())
                    && !(other.hasClientKey() && !waiter.hasKeyOf(other) && other.agent == asked.getAgent()))) continue;
            waiter.agent = asked.getAgent();
            waiter.takenBy = nr;
            for (var list : List.of(taken, own, given)) list.add(waiter);
            bytes += waiter.wanted.getSerializedSize();
        }
        own.forEach(waiter -> waiter.takenNanos = nowNanos);
        if (given.isEmpty() && asked.getMore() > 0) return null;
        var answer = WaitsTaken.newBuilder();
        given.forEach(waiter -> answer.addWaits(waiter.seen(nowNanos)));
        own.forEach(waiter -> answer.addHeld(waiter.wanted.getNr()));
        return ServerReply.newBuilder().setWaitsTaken(answer);
    }

    // ---- what an operator sees

    /// @param longest for how long the first of them has waited
    record Waits(int count, Duration longest) {}

    /// Of the mounts that are meant.
    Waits waits(LongPredicate rids, long nowNanos) {
        int count = 0;
        long longest = 0;
        for (var waiter : waiters.values()) {
            if (!waiter.waits() || !rids.test(waiter.id.rid)) continue;
            count++;
            longest = Math.max(longest, nowNanos - waiter.sinceNanos);
        }
        return new Waits(count, Duration.ofNanos(longest));
    }

    /// Makes room by forgetting the calls that have had their answer. One that asks again is only told to look once more.
    void forgetAnswered(LongPredicate rids) {
        waiters.values().removeIf(waiter -> !waiter.waits() && rids.test(waiter.id.rid));
    }

    boolean hasWaiter(long rid, long number) {
        return waiters.containsKey(new WaiterId(rid, number));
    }

    boolean hasQuestion(long rid, long requestNr) {
        return questions.stream().anyMatch(asked -> asked.getRid() == rid && asked.getRequestNr() == requestNr);
    }

    int waiterCount(LongPredicate rids) {
        return (int) waiters.keySet().stream().filter(id -> rids.test(id.rid)).count();
    }

    int questionCount(LongPredicate rids) {
        return (int) questions.stream().filter(question -> rids.test(question.getRid())).count();
    }
}
