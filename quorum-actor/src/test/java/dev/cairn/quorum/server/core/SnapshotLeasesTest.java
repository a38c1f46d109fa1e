package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Formats;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.proto.GetSnapshots;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.quorum.state.MountRecord;
import java.time.Duration;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// When the server grants leases, and how it answers deletions that wait. `SnapshotLeaseHistoryTest` checks what readers get.
class SnapshotLeasesTest {
    private final ScriptedMounts volume = new ScriptedMounts(1, ScriptedMounts.GEOMETRY.toBuilder().setFormat(Formats.V3).build());
    private final ScriptedMounts.Mount mount = volume.register(1, 100);
    private final ServerRequest.Builder delete = ServerRequest.newBuilder()
            .setChangeSnapshots(ChangeSnapshots.newBuilder().setDelete(ChangeSnapshots.Delete.newBuilder().setName("one")));

    @BeforeEach
    void create() {
        mount.ask(ServerRequest.newBuilder()
                .setChangeSnapshots(ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName("one"))));
    }

    private void report(int slot, boolean honours, int... silentSlots) {
        var heard = SlotsHeard.newBuilder()
                .setSelf(SlotNode.newBuilder().setSlot(slot).setNodeId("n" + slot).setHonoursSnapshotLeases(honours));
        for (int other : silentSlots) {
            heard.addSilentBuilder().setSlot(other);
        }
        mount.ask(ServerRequest.newBuilder().setSlotsHeard(heard));
    }

    private boolean getsLease() {
        return mount.ask(ServerRequest.newBuilder().setGetSnapshots(GetSnapshots.newBuilder().setName("one").setLease(true)))
                .getSnapshotLeaseMillis() > 0;
    }

    private void pass(long seconds) {
        volume.tick(Duration.ofSeconds(seconds).toNanos());
    }

    @Test
    void an_older_slot_prevents_leases_until_it_is_upgraded_or_removed() {
        assertThat(getsLease()).as("before any report").isFalse();
        report(0, true, 1);
        assertThat(getsLease()).as("with an unknown slot").isFalse();
        report(1, true, 0);
        pass(10);
        report(0, true, 1);
        assertThat(getsLease()).as("with an upgraded slot that is down").isTrue();
        report(1, false, 0);
        pass(10);
        report(0, true, 1);
        assertThat(getsLease()).as("with a slot that has gone back").isFalse();
        report(0, true);
        assertThat(getsLease()).as("after its removal").isTrue();
    }

    @Test
    void a_snapshot_that_nobody_has_read_lately_goes_at_once() {
        report(0, true);
        assertThat(getsLease()).isTrue();
        pass(2);
        assertThat(mount.ask(delete).getSnapshotsChanged().hasSnapshot()).isTrue();
    }

    @Test
    void a_deletion_outlasts_many_later_requests_and_a_failover_and_its_repeat_spares_the_next_snapshot_of_that_name() {
        report(0, true);
        assertThat(getsLease()).isTrue();
        assertThat(mount.ask(delete)).isNull();
        assertThat(getsLease()).isFalse();
        for (int later = 0; later <= MountRecord.REPLIES_KEPT; later++) {
            mount.ask(ServerRequest.newBuilder()
                    .setChangeSnapshots(ChangeSnapshots.newBuilder().setSchedule(SnapshotSchedule.getDefaultInstance())));
        }
        assertThat(volume.again(delete.build())).isNull();
        volume.restartServer();
        assertThat(volume.again(delete.build())).isNull();
        pass(1);
        assertThat(volume.state.snapshots().count()).isOne();
        pass(1);
        assertThat(volume.state.snapshots().count()).isZero();
        create();
        assertThat(volume.again(delete.build()).getSnapshotsChanged().getRefused()).contains("may be a newer one");
        assertThat(volume.state.snapshots().count()).isOne();
    }
}
