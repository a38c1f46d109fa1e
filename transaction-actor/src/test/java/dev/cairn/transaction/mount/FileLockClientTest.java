package dev.cairn.transaction.mount;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.LockCheck;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class FileLockClientTest {
    private static final long INO = 5;

    private final Effects effects = new Effects(event -> ((MountEvent.Resume) event).step().run(), 0);
    private final ServerSession session = new ServerSession(1, 2, effects);
    private final FileLockClient client = new FileLockClient(2, effects, session);

    private List<ServerRequest> sent() {
        return effects.take().stream().map(effect -> ((MountEffect.Send) effect).request()).toList();
    }

    /// Returns how many messages the request has cost.
    private int ask(LockFile.Kind kind, long owner, boolean leaseHolds) {
        client.ask(LockFile.newBuilder().setKind(kind).setLock(FileLock.newBuilder().setIno(INO).setOwner(owner).setWrite(true)).build(),
                leaseHolds, _ -> {});
        var sent = sent();
        sent.forEach(request -> session.take(request.getRequestNr()).asker.accept(ServerReply.newBuilder()
                .setRequestNr(request.getRequestNr()).setFileLock(FileLockAnswer.newBuilder()
                        .setDelegated(kind == LockFile.Kind.TRY && request.getLockFile().getWantsDelegation())).build()));
        return sent.size();
    }

    @BeforeEach
    void lockTwice() {
        session.registered();
        assertThat(ask(LockFile.Kind.TRY, 1, true) + ask(LockFile.Kind.UNLOCK, 1, true) + ask(LockFile.Kind.TRY, 1, true)).isEqualTo(3);
    }

    @Test
    void furtherLocksCostNoMessageUnlessTheyConflictOrTheLeaseOrTheTermIsOver() {
        assertThat(ask(LockFile.Kind.UNLOCK, 1, true) + ask(LockFile.Kind.WAIT, 2, true)).isZero();
        assertThat(ask(LockFile.Kind.TEST, 1, true)).isOne();
        assertThat(ask(LockFile.Kind.TEST, 2, false)).isOne();
        client.termEnded();
        assertThat(ask(LockFile.Kind.TEST, 2, true)).isOne();
    }

    @Test
    void aLockThatIsHeldForLongGoesBackToTheServer() {
        effects.nowNanos += 1_000_000_000;
        client.tick();
        assertThat(sent().getFirst().getLockFile().getReturned().getLocksList()).hasSize(1).isEqualTo(client.held());
        assertThat(ask(LockFile.Kind.UNLOCK, 1, true)).isOne();
    }

    @Test
    void aCancelledRequestReturnsTheDelegationThatItMayHaveGot() {
        ask(LockFile.Kind.UNLOCK, 1, true);
        client.termEnded();
        client.ask(LockFile.newBuilder().setKind(LockFile.Kind.WAIT).setWaiter(9).setLock(FileLock.newBuilder().setIno(INO)).build(),
                true, _ -> {});
        long requestNr = sent().getFirst().getRequestNr();
        client.cancel(9);
        assertThat(sent().getLast().getLockFile().getReturned().getRequestNr()).isEqualTo(requestNr);
    }

    private void answer(ServerRequest request, FileLockAnswer.Builder answer) {
        session.take(request.getRequestNr()).asker.accept(ServerReply.newBuilder().setFileLock(answer).build());
    }

    private List<FileLockAnswer.Outcome> askServer(LockFile.Kind kind) {
        var outcomes = new ArrayList<FileLockAnswer.Outcome>();
        client.termEnded();
        client.ask(LockFile.newBuilder().setKind(kind).setWaiter(9).setLock(FileLock.newBuilder().setIno(INO)).build(), true,
                answer -> outcomes.add(answer.getOutcome()));
        return outcomes;
    }

    @Test
    void aCheckIsAnsweredOnlyWhenTheServerHasTheUnlocksOfClosedFiles() {
        var check = LockCheck.newBuilder().setIno(INO).setRid(3).setRequestNr(4).build();
        client.check(check, (_, then) -> {
            askServer(LockFile.Kind.UNLOCK);
            then.run();
        });
        var unlock = sent();
        assertThat(unlock).hasSize(1);
        answer(unlock.getFirst(), FileLockAnswer.newBuilder());
        assertThat(sent()).extracting(request -> request.getLockFile().getChecked()).containsExactly(check);
    }

    @Test
    void aRefusalWithoutACheckIsRepeatedForAQuarterOfASecond() {
        var outcomes = askServer(LockFile.Kind.TRY);
        var waited = Duration.ZERO;
        while (outcomes.isEmpty()) {
            answer(sent().getFirst(), FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.HELD));
            for (var effect : effects.take()) {
                if (effect instanceof MountEffect.After(var pause, MountEvent.Resume(var step))) {
                    waited = waited.plus(pause);
                    step.run();
                }
            }
        }
        assertThat(waited).hasMillis(255);
        assertThat(outcomes).containsExactly(FileLockAnswer.Outcome.HELD);
    }

    @Test
    void theRequestOfAKilledProgramIsNotRepeated() {
        var outcomes = askServer(LockFile.Kind.TRY);
        answer(sent().getFirst(), FileLockAnswer.newBuilder().setOutcome(FileLockAnswer.Outcome.HELD));
        var pause = (MountEffect.After) effects.take().getFirst();
        client.cancel(9);
        ((MountEvent.Resume) pause.then()).step().run();
        assertThat(sent()).isEmpty();
        assertThat(outcomes).containsExactly(FileLockAnswer.Outcome.STOPPED);
    }

    @Test
    void anUnansweredRequestHasANameInStatusUnlessItsProgramWantsToWait() {
        client.ask(LockFile.newBuilder().setKind(LockFile.Kind.WAIT).build(), true, _ -> {});
        assertThat(client.waiting(5_000_000_000L)).isEmpty();
        client.ask(LockFile.newBuilder().setKind(LockFile.Kind.TRY).build(), true, _ -> {});
        assertThat(client.waiting(5_000_000_000L).orElseThrow().text()).contains("a file lock", "5 s");
    }
}
