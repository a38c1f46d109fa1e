package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.DeviceSession;
import dev.cairn.proto.FenceMount;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FindMount;
import dev.cairn.proto.FindUsers;
import dev.cairn.proto.GetHorizon;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.Refused;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.decision.Fencing;
import dev.cairn.quorum.server.decision.Incarnations;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// What the server does about mounts that fall silent, and about two nodes with one id.
class SilenceTest {
    private static final long HERE = Incarnations.of(1, 1), RESTARTED = Incarnations.of(1, 2), COPY = Incarnations.of(2, 3);

    private final ServerState state = new ServerState();
    private ServerCore core = new ServerCore(state, ServerSettings.DEFAULT);
    private final List<Fencing.Mount> fences = new ArrayList<>();
    private final List<ServerReply> lateReplies = new ArrayList<>();
    private long now = 1, requests;

    @BeforeEach
    void begin() {
        core.startTerm(ScriptedMounts.GEOMETRY, 0, now);
        register(1, "a", HERE);
        register(2, "b", 7);
        lock(1);
    }

    /// @return null when there is no answer yet
    private ServerReply ask(long rid, ServerRequest.Builder body) {
        body.setProtocol(ServerCore.PROTOCOL).setFsid(ScriptedMounts.GEOMETRY.getFsid()).setRid(rid).setRequestNr(++requests);
        var decision = core.decide(body.build(), now);
        fences.addAll(decision.fences());
        return decision.sends().stream().filter(sent -> sent.getRid() == rid && sent.hasReply()).map(ServerMessage::getReply)
                .findFirst().orElse(null);
    }

    private static RegisterMount.Builder node(String id, long incarnation) {
        return RegisterMount.newBuilder().setNodeId(id).setNodeIncarnation(incarnation);
    }

    private ServerReply register(long rid, String id, long incarnation) {
        return ask(rid, ServerRequest.newBuilder().setRegisterMount(node(id, incarnation)));
    }

    private void lock(long rid) {
        var name = LockName.newBuilder().setKind(LockName.Kind.RENAME);
        ask(rid, ServerRequest.newBuilder().setAcquireLock(AcquireLock.newBuilder().setName(name).setMode(LockMode.LOCK_WRITE)));
    }

    private void lockFile(long rid) {
        var lock = FileLock.newBuilder().setIno(5).setWrite(true);
        ask(rid, ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(LockFile.Kind.TRY).setLock(lock)));
    }

    private void pass(long seconds, long... heard) {
        for (long tick = 0; tick < 2 * seconds; tick++) {
            now += ServerSettings.DEFAULT.tick().toNanos();
            for (long rid : heard) ask(rid, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()));
            var decision = core.tick(now);
            fences.addAll(decision.fences());
            decision.sends().forEach(sent -> lateReplies.add(sent.getReply()));
        }
    }

    private Set<Long> fenced() {
        return new TreeSet<>(fences.stream().map(Fencing.Mount::rid).toList());
    }

    @Test
    void a_silent_mount_keeps_its_lock_until_another_wants_it() {
        ask(2, ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addInos(9)));
        pass(600, 2);
        assertThat(fenced()).isEmpty();
        lock(2);
        pass(1, 2);
        assertThat(fenced()).containsExactly(1L);
    }

    @Test
    void a_write_back_waits_for_a_mount_only_until_it_is_silent() {
        var writeBack = ServerRequest.newBuilder().setFindUsers(FindUsers.newBuilder().addWriteBackInos(9));
        assertThat(ask(2, writeBack)).isNull();
        pass(60, 2);
        assertThat(lateReplies).filteredOn(ServerReply::hasUsersFound).hasSize(1);
        assertThat(ask(2, writeBack).hasUsersFound()).isTrue();
        assertThat(fenced()).isEmpty();
    }

    /// The gates would refuse all its I/O, and nobody would ever give it up again.
    @Test
    void a_mount_that_was_fenced_before_it_heard_of_its_registration_does_not_get_in_by_repeating_it() {
        lock(2);
        pass(20, 2);
        core.fenced(1);
        assertThat(register(1, "a", HERE).getRefused().getKind()).isEqualTo(Refused.Kind.UNKNOWN_MOUNT);
        assertThat(register(3, "a", HERE).hasRegistered()).isTrue();
    }

    @Test
    void silence_has_a_limit() {
        pass(ServerSettings.SILENCE_MAX.toSeconds() + 1, 2);
        assertThat(fenced()).containsExactly(1L);
    }

    @Test
    void a_file_lock_that_another_mount_tries_is_wanted() {
        lockFile(1);
        lockFile(2);
        pass(1, 1, 2);
        pass(60, 2);
        assertThat(fenced()).isEmpty();
        lockFile(2);
        pass(1, 2);
        assertThat(fenced()).containsExactly(1L);
    }

    @Test
    void a_reader_of_the_indexes_needs_every_mount() {
        ask(2, ServerRequest.newBuilder().setGetHorizon(GetHorizon.getDefaultInstance()));
        pass(7, 2);
        assertThat(fenced()).containsExactly(1L);
    }

    @Test
    void a_new_server_waits_for_a_silent_mount_until_a_program_wants_a_lock() {
        core = new ServerCore(state, ServerSettings.DEFAULT);
        core.startTerm(ScriptedMounts.GEOMETRY, 0, now);
        ask(2, ServerRequest.newBuilder().setRegisterMount(node("b", 7).setAgain(true).setTerm(state.term())));
        pass(60, 2);
        assertThat(fenced()).isEmpty();
        lockFile(2);
        pass(1, 2);
        assertThat(fenced()).containsExactly(1L);
    }

    @Test
    void the_first_mount_that_is_back_does_not_cost_the_others_their_locks() {
        lock(2);
        pass(120);
        pass(4, 2);
        pass(10, 1, 2);
        assertThat(fenced()).isEmpty();
    }

    @Test
    void a_mount_that_is_shut_out_keeps_its_locks_while_its_kernel_may_answer_from_its_cache() {
        fences.addAll(core.shutOut(Set.of(HERE)).fences());
        pass(5, 2);
        assertThat(fenced()).isEmpty();
        pass(3, 2);
        assertThat(fenced()).containsExactly(1L);
    }

    @Test
    void a_copy_of_a_running_node_is_refused() {
        assertThat(register(3, "a", COPY)).isNull();
        pass(2, 1, 2);
        assertThat(register(3, "a", COPY).getRefused().getWhy()).contains("Delete the file node_id");
        assertThat(fenced()).isEmpty();
    }

    @Test
    void a_copy_of_a_silent_node_does_not_prove_its_end() {
        assertThat(register(3, "a", COPY)).isNull();
        pass(7, 2);
        assertThat(register(3, "a", COPY).hasRegistered()).isTrue();
        assertThat(fences).containsExactly(new Fencing.Mount(1, "a", HERE, false, false, false, Set.of()));
    }

    @Test
    void a_restart_at_the_same_place_does() {
        assertThat(register(3, "a", RESTARTED).hasRegistered()).isTrue();
        assertThat(fences).containsExactly(new Fencing.Mount(1, "a", HERE, false, true, false, Set.of()));
    }

    @Test
    void a_served_mount_waits_until_its_former_session_is_fenced() {
        var session = DeviceSession.newBuilder().setId(0x99).setNodeId("a").setNodeIncarnation(HERE);
        var find = ServerRequest.newBuilder().setFindMount(FindMount.newBuilder().setRid(2).setUnsettled(session));
        assertThat(ask(8, find).getMountFound().getAskAgain()).isTrue();
        pass(7, 2);
        assertThat(fenced()).containsExactly(0x99L);
        assertThat(fences).extracting(Fencing.Mount::askOnly).startsWith(true).endsWith(false);
        core.notFenced(0x99, new IllegalStateException("no command"));
        assertThat(core.inTheWay().orElseThrow()).endsWith("'cairn fence 0000000000000099'");
        assertThat(ask(8, find).getMountFound().getAskAgain()).isTrue();
        ask(9, ServerRequest.newBuilder().setFenceMount(FenceMount.newBuilder().setRid(0x99)));
        assertThat(ask(8, find).getMountFound().getAskAgain()).isFalse();
        assertThat(core.inTheWay()).isEmpty();
    }
}
