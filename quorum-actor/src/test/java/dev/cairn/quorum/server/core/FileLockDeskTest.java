package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer.Outcome;
import dev.cairn.proto.LockFile;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import java.util.LinkedHashMap;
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
