package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Formats;
import dev.cairn.proto.CommitLog;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.Refill;
import dev.cairn.proto.RegisterMount;
import dev.cairn.proto.ServerMessage;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.ServerSettings;
import dev.cairn.quorum.server.replication.PlacedVolume;
import dev.cairn.quorum.state.ServerState;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class MountAdmissionTest {
    private ServerState state;
    private ServerCore core;
    private long nowNanos = 1;
    private long lastNr;

    private void start(ServerState first, VolumeGeometry geometry) {
        state = first;
        core = new ServerCore(state, ServerSettings.DEFAULT);
        core.startTerm(geometry, 0, nowNanos);
    }

    @BeforeEach
    void startPairWithOneGibibyteOfMetadata() {
        start(new ServerState(), ScriptedMounts.GEOMETRY.toBuilder().setMetadataBlocks(1 << 14).setDataBlocks(1 << 24).build());
    }

    private ServerReply ask(long rid, ServerRequest.Builder body) {
        var request = body.setProtocol(ServerCore.PROTOCOL).setFsid(state.geometry().getFsid()).setRid(rid).setRequestNr(++lastNr).build();
        return core.decide(request, nowNanos).sends().stream().filter(ServerMessage::hasReply).map(ServerMessage::getReply).findFirst()
                .orElse(ServerReply.getDefaultInstance());
    }

    private ServerReply register(long rid, RegisterMount.Builder client) {
        return ask(rid, ServerRequest.newBuilder()
                .setRegisterMount(client.setNodeId("client" + rid).setServed(true).setFormatMax(Formats.NEWEST)));
    }

    private void tick() {
        nowNanos += ServerSettings.DEFAULT.tick().toNanos();
        var disks = DevicesHeard.newBuilder();
        state.chunks().devices().forEach(disk -> disks.addDevicesBuilder().setDevice(disk));
        ask(-1, ServerRequest.newBuilder().setDevicesHeard(disks));
        state.mounts().keySet().forEach(rid ->
                ask(rid, ServerRequest.newBuilder().setFollowMap(FollowMap.newBuilder().setSettledVersion(state.chunks().version()))));
        core.tick(nowNanos);
    }

    /// Returns why the first one is refused.
    private String addWriters() {
        for (int attempt = 0; attempt < 1000; attempt++) {
            var reply = register(100 + state.mounts().size(), RegisterMount.newBuilder());
            assertThat(state.pools().metadataLow(state.mountCount())).isFalse();
            if (reply.hasRefused()) {
                return reply.getRefused().getWhy();
            } else if (!reply.hasRegistered()) {
                tick();
            }
        }
        throw new AssertionError("no writer is refused");
    }

    @Test
    void read_only_mounts_take_no_space_until_they_commit() {
        register(1, RegisterMount.newBuilder());
        var before = state.report();
        for (long rid = 2; rid < 100; rid++) {
            assertThat(register(rid, RegisterMount.newBuilder().setReadOnly(true)).hasRegistered()).isTrue();
        }
        start(ServerState.restore(state.snapshot()), state.geometry());
        var refill = ask(2, ServerRequest.newBuilder().setRefill(Refill.newBuilder().setMetadata(true).setData(true))).getRefilled();
        assertThat(refill.getDataLow()).isFalse();
        assertThat(refill.getReport().getMetadata()).isEqualTo(before.getMetadata());
        assertThat(refill.getReport().getData()).isEqualTo(before.getData());

        var share = ask(2, ServerRequest.newBuilder().setCommitLog(CommitLog.getDefaultInstance())).getCommitted().getSpace();
        assertThat(share.getMetadataList()).isNotEmpty();
        assertThat(share.getDataList()).isNotEmpty();
        assertThat(state.mountCount()).isEqualTo(2);
    }

    @Test
    void a_pair_refuses_the_writer_that_would_fill_it_but_not_one_that_returns() {
        assertThat(addWriters()).contains("1024 MiB", "the present 14", "Mount read-only");
        assertThat(register(1, RegisterMount.newBuilder().setRefusedRid(2)).hasRegistered()).isTrue();
        assertThat(state.pools().metadataLow(state.mountCount())).isFalse();
    }

    @Test
    void owned_disks_give_writers_up_to_a_quarter_of_the_volume() {
        var volume = new PlacedVolume(60 * PlacedVolume.GIB);
        volume.add("a", 60 * PlacedVolume.GIB);
        volume.settle();
        start(volume.state, volume.state.geometry());
        assertThat(addWriters()).contains("add disks");
        assertThat(state.mountCount()).isGreaterThan(20);
        assertThat(volume.totalBytes(Role.DATA)).isGreaterThan(44 * PlacedVolume.GIB);
    }
}
