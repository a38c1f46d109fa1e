package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.map.Code;
import java.util.List;
import org.junit.jupiter.api.Test;

/// Work that fits comes to its end, wherever the last room lies.
class LastRoomTest {
    private final PlacedVolume volume = new PlacedVolume(GIB);

    private int add(String machine, long mebibytes) {
        int nr = volume.add(machine, mebibytes * MIB);
        volume.settle();
        return nr;
    }

    private void order(ManageCopies.Builder order) {
        var reply = volume.order(order);
        assertThat(reply.hasRefused()).as("%s", reply.getRefused()).isFalse();
        volume.settle();
    }

    private void convertTo(String form) {
        order(ManageCopies.newBuilder().setPolicy(Code.parse(form).applyTo(CopyPolicy.newBuilder())));
    }

    /// The last room lies on the disk that has the other replica, and is less than a chunk.
    @Test
    void a_removal_that_only_just_fits_ends() {
        volume.settle();
        volume.add("b", 961 * MIB);
        int larger = add("c", 1354);
        volume.useMetadata(MIB);
        volume.fill(0.935);
        volume.settle();
        volume.add("c", 1164 * MIB);
        volume.plan();

        order(ManageCopies.newBuilder().addRemove(larger));
        PlacementTest.assertAtItsBest(volume, larger);
    }

    /// The only machines that may take a replica of the metadata are full of data, and spare chunks have all the room on the other one.
    @Test
    void spare_chunks_make_way_for_the_moves_that_a_removal_needs() {
        convertTo("1");
        add("b", 1375);
        add("c", 1518);
        add("c", 2162);
        volume.fill(0.826);
        int leaving = add("b", 1432);
        add("c", 1664);
        volume.useMetadata(81 * MIB);

        order(ManageCopies.newBuilder().addRemove(leaving));
        PlacementTest.assertAtItsBest(volume, leaving);
    }

    /// The only disk of the second machine is full of the former replicas, and only the conversion makes room there.
    @Test
    void a_conversion_goes_on_while_a_replica_of_metadata_waits_for_room() {
        for (int i = 0; i < 5; i++) {
            volume.add("a", GIB);
        }
        volume.settle();
        volume.useMetadata(20 * MIB);
        volume.fill(0.5);
        add("b", 300);
        assertThat(volume.report().getLacksRoom()).isTrue();

        convertTo("4+2");
        assertThat(volume.report().getUnconvertedBytes()).isZero();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }

    /// Files and the mount's share take 66 % of three disks, so the rebuild on two of them needs the last free chunk.
    @Test
    void a_rebuild_spares_no_chunk_for_writers_that_hold_enough_blocks() {
        volume.add("b", GIB);
        int dead = add("c", 1024);
        var pools = volume.state.pools();
        long shareBlocks = pools.dataFree().blocks() * 16 / 100;
        volume.fill(0.5);
        pools.grant(HolderId.mount(PlacedVolume.RID), List.of(), new ExtentSet(pools.dataFree().toList()).takeLowest(shareBlocks));

        volume.setOut(dead, true);
        PlacementTest.waitForRebuild(volume);
        volume.settle();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }
}
