package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.Farewell;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.GetMounts;
import dev.cairn.proto.InUse;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.Park;
import dev.cairn.proto.ParkAnswer;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ParkingDeskTest {
    private static final long OLD = 1;
    private static final long OTHER = 2;
    private static final long NEW = 3;
    private static final long LOCKED = 5000;

    private final Map<Long, ServerReply> replies = new HashMap<>();
    private final Map<Long, Long> questions = new HashMap<>();
    private ServerState state = new ServerState();
    private VolumeGeometry geometry = ScriptedMounts.GEOMETRY;
    private ServerCore core;
    private long requestNr;

    @BeforeEach
    void park() {
        startServer();
        send(OLD, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("a")));
        send(OTHER, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("b")));
        lock(OLD, LOCKED, LockFile.Kind.TRY);
        assertThat(step(OLD, Park.Step.PAUSE).getDone()).isTrue();
    }

    private void startServer() {
        state = ServerState.restore(state.snapshot());
        core = new ServerCore(state, ServerSettings.DEFAULT);
        core.startTerm(geometry, 0, 0);
    }

    private void hear(Decision decision) {
        for (var message : decision.sends()) {
            replies.put(message.getReply().getRequestNr(), message.getReply());
            if (message.hasAskInUse()) {
                questions.put(message.getRid(), message.getAskInUse().getQuestion());
            }
        }
    }

    private long send(long rid, ServerRequest.Builder request) {
        hear(core.decide(request.setProtocol(1).setFsid(77).setRid(rid).setRequestNr(++requestNr).build(), 0));
        return requestNr;
    }

    private ParkAnswer step(long rid, Park.Step step) {
        return replies.get(send(rid, ServerRequest.newBuilder().setPark(Park.newBuilder().setStep(step).addLockedInos(LOCKED))))
                .getParked();
    }

    private long lock(long rid, long ino, LockFile.Kind kind) {
        return send(rid, ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(kind).setReclaim(rid == NEW)
                .setLock(FileLock.newBuilder().setIno(ino).setWrite(true))));
    }

    private FileLockAnswer.Outcome outcome(long request) {
        return replies.get(request).getFileLock().getOutcome();
    }

    private void leave() {
        send(OLD, ServerRequest.newBuilder().setFarewell(Farewell.getDefaultInstance()));
    }

    private void comeBack() {
        send(NEW, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("a").setNodeIncarnation(1)));
    }

    @Test
    void a_new_server_keeps_the_locked_files_and_no_others() {
        leave();
        startServer();
        send(OTHER, ServerRequest.newBuilder()
                .setRegisterMount(RegisterMount.newBuilder().setNodeId("b").setAgain(true).setTerm(state.term())));
        long attempt = lock(OTHER, LOCKED, LockFile.Kind.TRY);
        assertThat(outcome(lock(OTHER, LOCKED + 1, LockFile.Kind.TRY))).isEqualTo(FileLockAnswer.Outcome.DONE);
        comeBack();
        lock(NEW, LOCKED, LockFile.Kind.TRY);
        assertThat(step(NEW, Park.Step.END).getDone()).isTrue();
        assertThat(outcome(attempt)).isEqualTo(FileLockAnswer.Outcome.HELD);
    }

    private String awaitedRestart() {
        return replies.get(send(OTHER, ServerRequest.newBuilder().setGetMounts(GetMounts.getDefaultInstance()))).getMountsSeen()
                .getAwaitedRestart();
    }

    @Test
    void the_server_names_the_node_that_locks_wait_for() {
        leave();
        assertThat(awaitedRestart()).isEmpty();
        lock(OTHER, LOCKED, LockFile.Kind.TRY);
        assertThat(awaitedRestart()).isEqualTo("a");
        comeBack();
        step(NEW, Park.Step.END);
        assertThat(awaitedRestart()).isEmpty();
    }

    @Test
    void a_lost_farewell_does_not_cost_the_locks() {
        comeBack();
        assertThat(outcome(lock(NEW, LOCKED, LockFile.Kind.TRY))).isEqualTo(FileLockAnswer.Outcome.DONE);
    }

    @Test
    void only_the_successor_says_whether_an_unlinked_file_is_open() {
        leave();
        long asked = send(OTHER, ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addInos(7)));
        comeBack();
        step(NEW, Park.Step.END);
        assertThat(replies).doesNotContainKey(asked);
        send(NEW, ServerRequest.newBuilder().setInUse(InUse.newBuilder().setQuestion(questions.get(NEW)).addInos(7)));
        assertThat(replies.get(asked).getUsersFound().getInosList()).containsExactly(7L);
    }

    @Test
    void one_node_has_the_turn_until_its_time_is_over() {
        leave();
        long waiting = lock(OTHER, LOCKED, LockFile.Kind.WAIT);
        assertThat(step(OTHER, Park.Step.END).getDone()).isFalse();
        assertThat(step(OTHER, Park.Step.TAKE_TURN).getOtherNode()).isEqualTo("a");
        assertThat(replies).doesNotContainKey(waiting);
        hear(core.tick(ParkingDesk.PARKED_MAX.toNanos() + 1));
        assertThat(outcome(waiting)).isEqualTo(FileLockAnswer.Outcome.DONE);
        comeBack();
        assertThat(step(NEW, Park.Step.END).getDone()).isFalse();
    }

    @Test
    void a_crash_in_the_gap_does_not_keep_a_new_node_from_an_exclusive_volume() {
        state = new ServerState();
        geometry = geometry.toBuilder().setExclusive(true).build();
        park();
        leave();
        startServer();
        var other = RegisterMount.newBuilder().setNodeId("b");
        assertThat(replies.get(send(OTHER, ServerRequest.newBuilder().setRegisterMount(other.setServed(true)))).hasRefused()).isTrue();
        assertThat(replies.get(send(OTHER, ServerRequest.newBuilder().setRegisterMount(other.setServed(false)))).hasRegistered()).isTrue();
        assertThat(state.parking().hasPark()).as("a successor must not trust its kernel's caches").isFalse();
    }
}
