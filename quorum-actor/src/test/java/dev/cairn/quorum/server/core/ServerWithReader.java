package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.link.ReaderFilter;
import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.ClientKeyRecord;
import dev.cairn.proto.ClientRow;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.FileLockAnswer;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.GetMounts;
import dev.cairn.proto.LockFile;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.ManageClients;
import dev.cairn.proto.Park;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ReleaseLock;
import dev.cairn.proto.ReleaseLocks;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.Decision;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.BeforeEach;

/// The server with a writer and a reader, whose requests pass the real filter.
abstract class ServerWithReader {
    static final VolumeGeometry GEOMETRY = ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V4).build();
    static final long KEY = 0x7000_0000_0000_0abcL;
    static final long SECRET = 11;
    static final long OPERATOR = 99;
    static final long WRITER = 1;
    static final long READER = ReaderFilter.rid(KEY, 1);
    static final LockName LOCK = LockName.newBuilder().setKind(LockName.Kind.INODE_GROUP).build();
    static final Duration SECOND = Duration.ofSeconds(1);
    /// The wait, and then the lease of the evicted mount.
    static final Duration EVICTED_WITHIN = ReaderDesk.WAIT_MAX.plusSeconds(12);

    final Map<Long, ServerReply> replies = new HashMap<>();
    final List<ServerMessage> pushed = new ArrayList<>();
    final List<ServerEvent> journal = new ArrayList<>();
    /// These renew their leases and settle the map.
    final Set<Long> running = new LinkedHashSet<>();
    ServerState state = new ServerState();
    ServerCore core;
    long requestNr;
    long nowNanos;
    boolean readerSettles = true;

    @BeforeEach
    void start() {
        startServer();
        assertThat(add("render7", KEY).hasClientsReport()).isTrue();
        register(WRITER);
        register(READER);
    }

    void startServer() {
        state = ServerState.restore(state.snapshot());
        core = new ServerCore(state, ServerSettings.DEFAULT);
        hear(core.startTerm(GEOMETRY, 0, nowNanos));
    }

    void hear(Decision decision) {
        journal.addAll(decision.events());
        for (var message : decision.sends()) {
            if (message.hasReply()) {
                replies.put(message.getReply().getRequestNr(), message.getReply());
            } else {
                pushed.add(message);
            }
        }
        decision.fences().forEach(mount -> hear(core.fenced(mount.rid())));
    }

    long send(long rid, ServerRequest.Builder body) {
        var request = body.setProtocol(1).setFsid(GEOMETRY.getFsid()).setRid(rid).setRequestNr(++requestNr).build();
        if (ReaderFilter.rid(rid, 0) != 0) {
            assertThat(ReaderFilter.refusal(request, rid)).isEmpty();
            request = ReaderFilter.confined(request, "render7");
        }
        hear(core.decide(request, nowNanos));
        return requestNr;
    }

    ServerReply ask(long rid, ServerRequest.Builder body) {
        return replies.get(send(rid, body));
    }

    ServerReply manage(ManageClients.Builder order) {
        return ask(OPERATOR, ServerRequest.newBuilder().setManageClients(order));
    }

    ServerReply add(String name, long id) {
        return manage(ManageClients.newBuilder().setSecretId(SECRET).setAdd(ClientKeyRecord.newBuilder().setId(id).setName(name)));
    }

    List<ClientRow> clients() {
        return manage(ManageClients.newBuilder()).getClientsReport().getClientsList();
    }

    static RegisterMount.Builder mount(long rid) {
        return RegisterMount.newBuilder().setNodeId("n" + (int) rid).setVersion("0.8.0").setFormatMax(Formats.NEWEST).setServed(true);
    }

    ServerReply register(long rid) {
        running.add(rid);
        return ask(rid, ServerRequest.newBuilder().setRegisterMount(mount(rid)));
    }

    long acquire(long rid, LockName name, LockMode mode) {
        return send(rid, ServerRequest.newBuilder().setAcquireLock(AcquireLock.newBuilder().setName(name).setMode(mode)));
    }

    void release(long rid, long grantedBy) {
        var granted = replies.get(grantedBy).getLockGranted();
        send(rid, ServerRequest.newBuilder().setReleaseLocks(ReleaseLocks.newBuilder()
                .addLocks(ReleaseLock.newBuilder().setName(granted.getName()).setSeq(granted.getSeq()))));
    }

    FileLockAnswer.Outcome outcome(long request) {
        return replies.get(request).getFileLock().getOutcome();
    }

    long lockFile(long rid, long ino, LockFile.Kind kind) {
        return send(rid, ServerRequest.newBuilder().setLockFile(LockFile.newBuilder().setKind(kind)
                .setLock(FileLock.newBuilder().setIno(ino).setWrite(rid == WRITER))));
    }

    boolean park(long rid, Park.Step step) {
        return ask(rid, ServerRequest.newBuilder().setPark(Park.newBuilder().setStep(step).setLocksAny(true))).getParked().getDone();
    }

    /// Lets time pass until the condition holds, or the time is over. Returns the time that has passed.
    Duration pass(Duration most, BooleanSupplier until) {
        long beganNanos = nowNanos;
        while (nowNanos - beganNanos < most.toNanos() && !until.getAsBoolean()) {
            nowNanos += ServerSettings.DEFAULT.tick().toNanos();
            for (long rid : running) {
                send(rid, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance()));
                if (rid != READER || readerSettles) {
                    send(rid, ServerRequest.newBuilder().setFollowMap(FollowMap.newBuilder().setSettledVersion(state.chunks().version())));
                }
            }
            hear(core.tick(nowNanos));
        }
        return Duration.ofNanos(nowNanos - beganNanos);
    }

    String whyNoMount() {
        return ask(READER + 999, ServerRequest.newBuilder().setGetMounts(GetMounts.getDefaultInstance())).getMountsSeen().getWhyNoMount();
    }

    void assertEvictedUntil(BooleanSupplier othersGoOn) {
        assertThat(pass(EVICTED_WITHIN.multipliedBy(2), othersGoOn)).isBetween(ReaderDesk.WAIT_MAX, EVICTED_WITHIN);
        assertThat(state.mounts().keySet()).containsExactly(WRITER);
        assertThat(clients().getFirst().getEvictions()).isOne();
        assertThat(register(READER + 1).hasRegistered()).as("it returns at once").isTrue();
    }

    static LockName group(long nr) {
        return LOCK.toBuilder().setGroup((1L << 40) + nr).build();
    }
}
