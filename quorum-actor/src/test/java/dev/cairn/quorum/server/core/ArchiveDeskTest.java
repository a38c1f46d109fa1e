package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.AgentReport;
import dev.cairn.proto.AwaitContents;
import dev.cairn.proto.BlockRange;
import dev.cairn.proto.ContentsCame;
import dev.cairn.proto.ContentsWait;
import dev.cairn.proto.FailWaits;
import dev.cairn.proto.ListWaits;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.TakeWaits;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;

class ArchiveDeskTest {
    private static final long SECOND = 1_000_000_000, A = 1, B = 2, AGENT = 70, OTHER = 71;

    private final ArchiveDesk desk = new ArchiveDesk(rid -> "node-" + rid, List::of);
    private final ServerState state = new ServerState();
    private final DecisionDraft draft = new DecisionDraft(state);
    private long now, requests;

    ArchiveDeskTest() {
        draft.skipReservedSeqs();
    }

    /// What is answered by one request, to whomever: its number and the answer.
    private record Answer(long rid, long nr, ServerReply reply) {}

    private List<Answer> send(long rid, long nr, ServerRequest.Builder body) {
        desk.heard(draft, body.setRid(rid).setRequestNr(nr).build(), now);
        return answers(draft);
    }

    private static List<Answer> answers(DecisionDraft draft) {
        return draft.take().sends().stream().map(send -> new Answer(send.getRid(), send.getReply().getRequestNr(), send.getReply())).toList();
    }

    private static BlockRange range(long first, long count) {
        return BlockRange.newBuilder().setIno(5).setFirst(first).setCount(count).build();
    }

    private static ServerRequest.Builder await(long waiter, long first, long count, int nice) {
        return ServerRequest.newBuilder().setAwaitContents(AwaitContents.newBuilder().setWaiter(waiter)
                .setWait(ContentsWait.newBuilder().setRange(range(first, count)).setDataVersion(3).setNice(nice)));
    }

    private static ServerRequest.Builder came(long first, long count) {
        return ServerRequest.newBuilder().setContentsCame(ContentsCame.newBuilder().addRanges(range(first, count)));
    }

    /// It has looked twice, and waits.
    private void waits(long rid, long waiter, long first, long count, int nice) {
        assertThat(send(rid, ++requests, await(waiter, first, count, nice))).as("looks once more").hasSize(1);
        assertThat(send(rid, ++requests, await(waiter, first, count, nice))).filteredOn(answer -> answer.reply.hasContents()).isEmpty();
    }

    private List<Answer> take(long agent, int more) {
        return send(A, ++requests, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(agent).setMore(more).setWaiter(requests)));
    }

    private static List<Long> firstBlocks(List<Answer> answers) {
        return answers.stream().flatMap(answer -> answer.reply.getWaitsTaken().getWaitsList().stream()).map(wait -> wait.getRange().getFirst()).toList();
    }

    @Test
    void waits_for_thawing_objects_let_all_others_pass_and_come_again() {
        for (int i = 0; i < 500; i++) waits(A, i, i, 1, 0);
        var seen = new ArrayList<Long>();
        for (int round = 0; round < 10; round++) {
            var answers = take(AGENT, 50);
            seen.addAll(firstBlocks(answers));
            var held = answers.getFirst().reply.getWaitsTaken().getHeldList();
            send(A, ++requests, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(AGENT).addAllPostponed(held)));
            now += 3 * SECOND;
        }
        assertThat(seen).hasSize(500).doesNotHaveDuplicates();
        assertThat(firstBlocks(take(AGENT, 1))).containsExactly(0L);
    }

    @Test
    void who_waits_looks_again_when_some_of_its_blocks_have_come() {
        waits(A, 1, 0, 10, 0);
        waits(B, 1, 20, 10, 0);
        assertThat(send(A, ++requests, came(9, 2))).extracting(Answer::rid).containsExactly(A, A);
        assertThat(send(A, ++requests, came(30, 5))).as("whose they are not").hasSize(1);
        // The rest is still missing, and nothing has come since it looked: no need to look once more.
        assertThat(send(A, ++requests, await(1, 0, 9, 0))).isEmpty();
        assertThat(desk.waits(_ -> true, now).count()).isEqualTo(2);
        desk.drop(B);
        assertThat(desk.waits(_ -> true, now).count()).isEqualTo(1);
    }

    @Test
    void an_error_ends_the_calls_that_are_meant() {
        waits(A, 1, 0, 10, 0);
        waits(A, 2, 5, 10, 0);
        var failed = send(B, ++requests, ServerRequest.newBuilder().setFailWaits(FailWaits.newBuilder().setRange(range(12, 1)).setErrno(5)));
        assertThat(failed).filteredOn(answer -> answer.reply.hasContents()).singleElement().satisfies(answer -> {
            assertThat(answer.reply.getContents().getErrno()).isEqualTo(5);
            assertThat(send(A, answer.nr, await(2, 5, 10, 0))).as("asked again for the answer").containsExactly(answer);
        });
        assertThat(failed.getLast().reply.getWaitsFailed().getCount()).isEqualTo(1);
        assertThat(send(B, ++requests, ServerRequest.newBuilder().setFailWaits(FailWaits.newBuilder().setRange(range(0, 99)).setDataVersion(4).setErrno(5)))
                .getLast().reply.getWaitsFailed().getCount()).isZero();
    }

    @Test
    void agents_share_the_work_and_what_a_dead_one_had_comes_back() {
        assertThat(take(AGENT, 2)).as("nobody waits").isEmpty();
        waits(A, 1, 0, 10, 5);
        assertThat(firstBlocks(take(OTHER, 5))).as("the first agent has it").isEmpty();
        waits(B, 1, 50, 10, 0);
        waits(A, 2, 5, 10, 0);
        waits(A, 3, 70, 10, 10);
        waits(B, 2, 80, 10, -3);
        // The agent that had to wait got the next one; what overlaps with others' blocks is not brought twice.
        assertThat(firstBlocks(take(AGENT, 1))).containsExactly(80L);
        assertThat(firstBlocks(take(AGENT, 9))).containsExactly(70L);
        now += 20 * SECOND;
        assertThat(take(AGENT, 0).getLast().reply.getWaitsTaken().getHeldCount()).as("renewed").isEqualTo(3);
        now += 20 * SECOND;
        assertThat(firstBlocks(take(AGENT, 9))).as("of the one that has not said anything").containsExactly(50L);
    }

    @Test
    void who_reads_one_file_after_the_other_waits_for_each_of_them_only() {
        for (int file = 0; file < 1000; file++) {
            waits(B, file + 1, file, 1, 0);
            assertThat(firstBlocks(take(AGENT, 1))).containsExactly((long) file);
            send(A, ++requests, came(file, 1));
        }
    }

    @Test
    void what_a_killed_agent_had_goes_to_another_at_once() {
        waits(B, 1, 0, 10, 0);
        assertThat(firstBlocks(take(AGENT, 1))).containsExactly(0L);
        take(AGENT, 1);
        long waiter = requests;
        assertThat(take(OTHER, 1)).isEmpty();
        desk.stopWaiting(draft, A, waiter, now);
        assertThat(firstBlocks(answers(draft))).containsExactly(0L);
    }

    /// Two archives, each with agents of its own.
    @Test
    void what_an_agent_cannot_bring_goes_to_another() {
        waits(B, 1, 0, 1, 0);
        var taken = take(AGENT, 1).getFirst().reply.getWaitsTaken().getWaits(0);
        assertThat(take(OTHER, 1)).isEmpty();
        assertThat(send(A, ++requests, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(AGENT).addNotMine(taken.getNr()))))
                .as("the other one has been waiting for that").filteredOn(answer -> answer.reply.getWaitsTaken().getWaitsCount() == 1).hasSize(1);
        assertThat(take(AGENT, 1)).isEmpty();
    }

    @Test
    void agents_are_seen_with_what_they_say_for_as_long_as_they_live() {
        var report = AgentReport.newBuilder().setTier("cold").setTrouble("no bucket");
        send(A, ++requests, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(AGENT).setReport(report)));
        var list = ServerRequest.newBuilder().setListWaits(ListWaits.getDefaultInstance());
        assertThat(send(B, ++requests, list.clone()).getFirst().reply.getWaitsListed().getAgentsList()).containsExactly(report.setNode("node-1").build());
        send(A, requests - 2, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(AGENT).setReport(AgentReport.getDefaultInstance())));
        assertThat(send(B, ++requests, list.clone()).getFirst().reply.getWaitsListed().getAgents(0).getTrouble()).as("an older request is repeated").isNotEmpty();
        now += 31 * SECOND;
        desk.tick(draft, now);
        draft.take();
        assertThat(send(B, ++requests, list.clone()).getFirst().reply.getWaitsListed().getAgentsList()).isEmpty();
    }

    @Test
    void the_old_report_of_a_waiting_request_does_not_count_an_agents_work_again() {
        reports(1, 0);
        reports(0, 5000);
        reports(0, 5007);
        assertThat(desk.done().getCopiedBytes()).isEqualTo(7);
        reports(1, 0);
        assertThat(desk.done().getCopiedBytes()).as("a restarted node repeats the request under a new number").isEqualTo(7);
    }

    private void reports(int more, long copiedBytes) {
        send(A, ++requests, ServerRequest.newBuilder().setTakeWaits(TakeWaits.newBuilder().setAgent(AGENT).setMore(more)
                .setReport(AgentReport.newBuilder().setCopiedBytes(copiedBytes))));
    }

    @Test
    void who_follows_the_queue_sees_each_wait_once() {
        waits(A, 1, 0, 10, 0);
        var listed = list(0, false);
        assertThat(listed.getLast().reply.getWaitsListed().getWaitsList()).singleElement().satisfies(wait -> {
            assertThat(wait.getNode()).isEqualTo("node-1");
            assertThat(wait.getDataVersion()).isEqualTo(3);
        });
        long last = listed.getLast().reply.getWaitsListed().getWaits(0).getNr();
        assertThat(list(last, false).getLast().reply.getWaitsListed().getWaitsCount()).isZero();
        assertThat(list(last, true)).isEmpty();
        long follower = requests;
        send(B, ++requests, await(1, 0, 10, 0));
        var next = send(B, ++requests, await(1, 0, 10, 0));
        assertThat(next).singleElement().satisfies(answer -> {
            assertThat(answer.nr).isEqualTo(follower);
            assertThat(answer.reply.getWaitsListed().getWaits(0).getNr()).isGreaterThan(last);
        });
        list(Long.MAX_VALUE, true);
        desk.stopWaiting(draft, B, requests, now);
        assertThat(answers(draft)).as("a signal for another mount").isEmpty();
        desk.stopWaiting(draft, A, requests, now);
        assertThat(answers(draft)).hasSize(1);
    }

    private List<Answer> list(long after, boolean follow) {
        return send(A, ++requests, ServerRequest.newBuilder().setListWaits(ListWaits.newBuilder().setAfter(after).setFollow(follow).setWaiter(requests)));
    }

    /// Readers look, ask and wait while blocks come; messages are late, repeated, and overtake each other. Nobody waits for what is there.
    @RepeatedTest(300)
    void nobody_sleeps_through_what_comes(RepetitionInfo run) {
        var random = new SplittableRandom(run.getCurrentRepetition());
        var offline = new boolean[12];
        Arrays.fill(offline, true);
        var readers = new Reader[4];
        for (int i = 0; i < readers.length; i++) readers[i] = new Reader(i + 1, random.nextInt(12), 1 + random.nextInt(5));
        var onTheWay = new ArrayList<Runnable>();
        for (int step = 0; step < 300; step++) {
            var reader = readers[random.nextInt(readers.length)];
            if (step > 200 || random.nextInt(20) == 0) {
                int block = random.nextInt(12);
                if (step > 280) Arrays.fill(offline, false);
                else offline[block] = false;
                onTheWay.add(() -> deliver(readers, send(9, ++requests, step(offline) ? came(0, 12) : came(block, 1))));
            }
            if (reader.asked == 0) reader.look(offline);
            if (reader.asked != 0) {
                long nr = reader.asked, first = reader.lackingFirst, count = reader.lackingCount;
                onTheWay.add(() -> deliver(readers, send(A, nr, await(reader.number, first, count, 0))));
            }
            if (!onTheWay.isEmpty() && random.nextInt(3) > 0) onTheWay.remove(random.nextInt(onTheWay.size())).run();
        }
        while (!onTheWay.isEmpty()) onTheWay.remove(random.nextInt(onTheWay.size())).run();
        // What has no answer is asked again.
        for (int round = 0; round < 3; round++)
            for (var reader : readers) {
                if (reader.asked == 0) reader.look(offline);
                if (reader.asked != 0) deliver(readers, send(A, reader.asked, await(reader.number, reader.lackingFirst, reader.lackingCount, 0)));
            }
        for (var reader : readers) assertThat(reader.done).as("reader %d", reader.number).isTrue();
    }

    private static boolean step(boolean[] offline) {
        for (boolean one : offline) if (one) return false;
        return true;
    }

    private static void deliver(Reader[] readers, List<Answer> answers) {
        for (var answer : answers) for (var reader : readers) if (answer.rid == A && answer.nr == reader.asked) reader.asked = 0;
    }

    private final class Reader {
        final long number;
        private final int first, count;
        /// The request without an answer.
        long asked, lackingFirst, lackingCount;
        boolean done;

        Reader(long number, int first, int count) {
            this.number = number;
            this.first = first;
            this.count = Math.min(count, 12 - first);
        }

        void look(boolean[] offline) {
            if (done) return;
            int at = first;
            while (at < first + count && !offline[at]) at++;
            done = at == first + count;
            int end = at;
            while (end < first + count && offline[end]) end++;
            lackingFirst = at;
            lackingCount = end - at;
            if (!done) asked = ++requests;
        }
    }
}
