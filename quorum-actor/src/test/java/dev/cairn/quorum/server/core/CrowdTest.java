package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.AcquireLock;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.LockMode;
import dev.cairn.proto.LockName;
import dev.cairn.proto.ProcessEnded;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.RenewLease;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.state.ServerState;
import java.lang.management.ManagementFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The figures of docs/design/node.md on what 200 mounts take of their server, with all the locks that they may keep.
class CrowdTest {
    private static final int MOUNTS = 200, ANSWERS = 100;
    private static final VolumeGeometry GEOMETRY = ScriptedMounts.GEOMETRY.toBuilder().setMetadataBlocks(1 << 21).setDataBlocks(1L << 32).build();

    private final ServerState state = new ServerState();
    private final ServerCore core = new ServerCore(state, ServerSettings.DEFAULT);
    private long now = 1;

    private ServerReply ask(long rid, long nr, ServerRequest.Builder body) {
        var request = body.setProtocol(ServerCore.PROTOCOL).setFsid(GEOMETRY.getFsid()).setRid(rid).setRequestNr(nr).build();
        return core.decide(request, now).sends().stream().filter(message -> message.getRid() == rid && message.hasReply())
                .map(ServerMessage::getReply).findFirst().orElseThrow();
    }

    private static long heap() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    @Test
    @Tag("slow")
    void what_two_hundred_mounts_take_is_bounded_and_half_of_them_go_at_once() {
        core.startTerm(GEOMETRY, 0, now);
        for (long rid = 1; rid <= MOUNTS; rid++) {
            assertThat(ask(rid, 1, ServerRequest.newBuilder().setRegisterMount(RegisterMount.newBuilder().setNodeId("machine-" + rid).setNodeIncarnation(1))).hasRegistered()).isTrue();
            for (int nr = 2; nr < ANSWERS; nr++) assertThat(ask(rid, nr, ServerRequest.newBuilder().setCommitLog(CommitLog.getDefaultInstance())).hasCommitted()).isTrue();
        }
        int snapshot = state.snapshot().getSerializedSize();
        long before = heap();
        int most = ask(1, ANSWERS, ServerRequest.newBuilder().setRenewLease(RenewLease.getDefaultInstance())).getLeaseRenewed().getLocks();
        for (long rid = 1; rid <= MOUNTS; rid++) for (int n = 0; n < most; n++)
            ask(rid, ANSWERS + 1, ServerRequest.newBuilder().setAcquireLock(AcquireLock.newBuilder().setMode(LockMode.LOCK_WRITE)
                    .setName(LockName.newBuilder().setKind(LockName.Kind.INODE_GROUP).setGroup((rid << 32) + n))));
        long perLock = (heap() - before) / ((long) MOUNTS * most);

        // By the clock of this thread: others may have the machine's CPUs.
        var threads = ManagementFactory.getThreadMXBean();
        long longest = 0;
        for (long rid = 1; rid <= MOUNTS; rid += 2) {
            long began = threads.getCurrentThreadCpuTime();
            core.decide(ServerRequest.newBuilder().setProtocol(ServerCore.PROTOCOL).setFsid(GEOMETRY.getFsid()).setRid(-1).setProcessEnded(ProcessEnded.newBuilder()
                    .addNodes(ProcessEnded.Node.newBuilder().setId("machine-" + rid).setIncarnation(1))).build(), now);
            core.fenced(rid);
            longest = Math.max(longest, threads.getCurrentThreadCpuTime() - began);
        }

        assertThat(most).isEqualTo(ServerSettings.DEFAULT.locks() / MOUNTS);
        assertThat(perLock).as("bytes of a lock").isLessThan(500);
        assertThat(snapshot / MOUNTS).as("bytes of a mount in a snapshot").isLessThan(6_000);
        assertThat(longest).as("nanoseconds for which a death keeps all others waiting").isLessThan(300_000_000);
        assertThat(state.mountCount()).isEqualTo(MOUNTS / 2);
        assertThat(core.locks()).isEqualTo(MOUNTS / 2 * most);
        assertThat(ask(2, ANSWERS, ServerRequest.newBuilder().setCommitLog(CommitLog.getDefaultInstance())).hasCommitted()).isTrue();
        state.verify();
    }
}
