package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerMessage;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

final class FileLockDeskTest {
    private static final long A = 1, B = 2, C = 3;
    private final FileLockDesk desk = new FileLockDesk(_ -> false);
    private final ServerState state = new ServerState();
    private long requests;

    /// What is answered by one request: by mount.
    private Map<Long, Outcome> ask(long rid, long ino, LockFile.Kind kind, long first, long last, boolean write) {
        var draft = new DecisionDraft(state);
        desk.ask(draft, rid, ++requests, LockFile.newBuilder().setKind(kind).setWaiter(requests)
                .setLock(FileLock.newBuilder().setIno(ino).setOwner(7).setFirst(first).setLast(last).setWrite(write)).build());
        return answers(draft);
    }

    private static Map<Long, Outcome> answers(DecisionDraft draft) {
        var answers = new LinkedHashMap<Long, Outcome>();
        for (var send : draft.take().sends()) answers.put(send.getRid(), send.getReply().getFileLock().getOutcome());
        return answers;
    }

    @Test
    void readers_share_and_who_writes_is_alone() {
        assertThat(ask(A, 5, LockFile.Kind.TRY, 0, 99, false)).containsEntry(A, Outcome.DONE);
        assertThat(ask(B, 5, LockFile.Kind.TRY, 50, 60, false)).containsEntry(B, Outcome.DONE);
        assertThat(ask(A, 5, LockFile.Kind.TRY, 0, 99, true)).containsEntry(A, Outcome.HELD);
        assertThat(ask(A, 5, LockFile.Kind.TRY, 0, 49, true)).containsEntry(A, Outcome.DONE);
        assertThat(ask(A, 6, LockFile.Kind.TRY, 0, 99, true)).containsEntry(A, Outcome.DONE);
    }

    @Test
    void unlocking_the_middle_leaves_both_ends() {
        ask(A, 5, LockFile.Kind.TRY, 0, 99, true);
        ask(A, 5, LockFile.Kind.UNLOCK, 40, 59, false);
        assertThat(ask(B, 5, LockFile.Kind.TRY, 40, 59, true)).containsEntry(B, Outcome.DONE);
        assertThat(ask(B, 5, LockFile.Kind.TEST, 39, 39, true)).containsEntry(B, Outcome.HELD);
        assertThat(ask(B, 5, LockFile.Kind.TEST, 60, 60, true)).containsEntry(B, Outcome.HELD);
    }

    @Test
    void who_waits_is_answered_when_the_last_one_in_the_way_has_gone() {
        ask(A, 5, LockFile.Kind.TRY, 0, 9, false);
        ask(B, 5, LockFile.Kind.TRY, 10, 19, false);
        assertThat(ask(C, 5, LockFile.Kind.WAIT, 0, 99, true)).isEmpty();
        assertThat(ask(A, 5, LockFile.Kind.UNLOCK, 0, 99, false)).containsOnlyKeys(A);
        var draft = new DecisionDraft(state);
        desk.drop(draft, B);
        assertThat(answers(draft)).containsExactly(Map.entry(C, Outcome.DONE));
    }

    @Test
    void a_circle_of_waiters_is_refused() {
        ask(A, 1, LockFile.Kind.TRY, 0, 9, true);
        ask(B, 2, LockFile.Kind.TRY, 0, 9, true);
        ask(C, 3, LockFile.Kind.TRY, 0, 9, true);
        assertThat(ask(A, 2, LockFile.Kind.WAIT, 0, 9, true)).isEmpty();
        assertThat(ask(B, 3, LockFile.Kind.WAIT, 0, 9, true)).isEmpty();
        assertThat(ask(C, 1, LockFile.Kind.WAIT, 0, 9, true)).containsEntry(C, Outcome.DEADLOCK);
    }

    private List<ServerMessage> send(long rid, LockFile.Builder request) {
        var draft = new DecisionDraft(state);
        desk.ask(draft, rid, ++requests, request.setWaiter(requests).build());
        return draft.take().sends();
    }

    /// Of a mount that knows checks.
    private List<ServerMessage> flock(long rid, LockFile.Kind kind, boolean write) {
        return send(rid, LockFile.newBuilder().setKind(kind)
                .setLock(FileLock.newBuilder().setIno(1).setFlock(true).setWrite(write).setCheckable(true)));
    }

    private List<ServerMessage> confirm(ServerMessage check) {
        return send(check.getRid(), LockFile.newBuilder().setKind(LockFile.Kind.UNLOCK).setChecked(check.getCheckLocks()));
    }

    private List<ServerMessage> push() {
        var draft = new DecisionDraft(state);
        desk.push(draft);
        return draft.take().sends();
    }

    private static List<FileLockAnswer> answersTo(long rid, List<ServerMessage> sent) {
        return sent.stream().filter(send -> send.getRid() == rid && send.hasReply()).map(send -> send.getReply().getFileLock()).toList();
    }

    @Test
    void a_lock_whose_release_is_on_its_way_refuses_nobody() {
        flock(A, LockFile.Kind.TRY, true);
        var asked = flock(B, LockFile.Kind.TRY, true);
        assertThat(asked).singleElement().matches(send -> send.getRid() == A && send.hasCheckLocks());
        assertThat(answersTo(B, flock(A, LockFile.Kind.UNLOCK, false))).extracting(FileLockAnswer::getOutcome).containsExactly(Outcome.DONE);
        assertThat(answersTo(B, confirm(asked.getFirst()))).isEmpty();
        assertThat(push()).isEmpty();
    }

    @Test
    void the_reported_holder_is_one_whose_mount_has_confirmed_it() {
        flock(A, LockFile.Kind.TRY, false);
        flock(B, LockFile.Kind.TRY, false);
        var asked = flock(C, LockFile.Kind.TEST, true);
        assertThat(answersTo(C, confirm(asked.getLast()))).singleElement()
                .matches(answer -> answer.getOutcome() == Outcome.HELD && answer.getChecked() && answer.getHolder().getRid() == B);
    }

    @Test
    void a_confirmation_for_an_earlier_request_says_nothing_about_a_later_close() {
        flock(A, LockFile.Kind.TRY, true);
        var earlier = flock(B, LockFile.Kind.TRY, true).getFirst();
        flock(C, LockFile.Kind.TRY, true);
        var sent = confirm(earlier);
        assertThat(answersTo(B, sent)).hasSize(1);
        assertThat(answersTo(C, sent)).isEmpty();
    }

    @Test
    void a_holder_that_does_not_answer_is_asked_again_and_then_counts_as_holding() {
        flock(A, LockFile.Kind.TRY, true);
        var asked = flock(B, LockFile.Kind.TRY, true);
        for (int pushes = 1; pushes < LockChecks.PUSHES_MAX; pushes++) {
            assertThat(push()).isEqualTo(asked);
        }
        assertThat(answersTo(B, push())).extracting(FileLockAnswer::getOutcome).containsExactly(Outcome.HELD);
        assertThat(desk.awaited()).containsExactly(A);
    }

    @Test
    void a_program_that_is_killed_during_a_check_gets_no_lock() {
        flock(A, LockFile.Kind.TRY, true);
        flock(B, LockFile.Kind.TRY, true);
        desk.stopWaiting(new DecisionDraft(state), B, 99, requests);
        assertThat(answersTo(B, flock(A, LockFile.Kind.UNLOCK, false))).isEmpty();
    }

    @Test
    void who_is_interrupted_waits_no_more() {
        ask(A, 1, LockFile.Kind.TRY, 0, 9, true);
        ask(B, 1, LockFile.Kind.WAIT, 0, 9, true);
        var draft = new DecisionDraft(state);
        desk.stopWaiting(draft, B, 99, requests);
        assertThat(draft.take().sends()).hasSize(2).allMatch(send -> send.getRid() == B);
        assertThat(ask(A, 1, LockFile.Kind.UNLOCK, 0, 9, false)).containsOnlyKeys(A);
    }
}
