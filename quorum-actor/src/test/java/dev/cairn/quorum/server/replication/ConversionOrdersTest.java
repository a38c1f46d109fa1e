package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerReply;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import java.util.List;
import org.junit.jupiter.api.Test;

/// Orders that meet an unfinished conversion or an aged volume.
class ConversionOrdersTest {
    private static final long DISK_BYTES = PlacedVolume.GIB / 2;

    private final PlacedVolume volume = new PlacedVolume(DISK_BYTES);

    /// @param machines a letter for each disk
    private void make(String machines, String form, double full) {
        machines.chars().skip(1).forEach(machine -> volume.add(Character.toString(machine), DISK_BYTES));
        ask(form);
        volume.settle();
        volume.fill(full);
    }

    private void ask(String form) {
        var reply = volume.order(ManageCopies.newBuilder().setPolicy(Code.parse(form).applyTo(CopyPolicy.newBuilder())));
        assertThat(reply.hasRefused()).as("%s", reply.getRefused()).isFalse();
        volume.plan();
    }

    private ServerReply remove(int deviceNr) {
        return volume.order(ManageCopies.newBuilder().addRemove(deviceNr));
    }

    @Test
    void a_third_form_adds_no_copies_to_the_chunks_that_still_have_the_first() {
        make("aaaabbbbcccc", "2", 0.8);
        ask("8+2");
        ask("4+2");
        volume.settle();
        assertThat(volume.state.pools().dataFree().blocks()).isPositive();
        assertThat(volume.report().hasUnconvertedBytes()).isFalse();
        assertThat(volume.report().getFewestDisks()).isEqualTo(3);
    }

    @Test
    void the_space_that_a_conversion_borrows_is_reported_in_the_same_step() {
        make("aaaaaaa", "2", 0.88);
        long freeBytes = volume.state.report().getData().getFree() * SpacePools.DATA_BLOCK_BYTES;
        volume.order(ManageCopies.newBuilder().setPolicy(Code.parse("4+2").applyTo(CopyPolicy.newBuilder())));
        long borrowedBytesMax = 0;
        for (int tick = 0; tick < 10 || volume.report().hasUnconvertedBytes(); tick++) {
            assertThat(tick).isLessThan(2000);
            volume.tick();
            var space = volume.state.report();
            long borrowedBytes = space.getReturning().getConversionBytes();
            long expectedBytes = space.getData().getFree() * SpacePools.DATA_BLOCK_BYTES + borrowedBytes;
            assertThat(expectedBytes).isGreaterThan(freeBytes / 100 * 95);
            if (borrowedBytesMax == 0) {
                assertThat(expectedBytes).as("the gain of later rounds does not count yet").isLessThan(freeBytes * 3 / 2);
            }
            borrowedBytesMax = Math.max(borrowedBytesMax, borrowedBytes);
            volume.runJobs();
        }
        volume.settle();
        assertThat(borrowedBytesMax).isGreaterThan(freeBytes / 3);
        assertThat(volume.state.report().hasReturning()).isFalse();
    }

    @Test
    void the_gaps_of_an_aged_volume_do_not_swell_the_map() {
        make("aabbcc", "2", 0);
        var pools = volume.state.pools();
        var mount = HolderId.mount(PlacedVolume.RID);
        var files = pools.dataFree().toList().stream().flatMap(free -> free.pieces(8).stream()).limit(CopyDesk.SPLIT_EXTENTS_MAX / 3)
                .map(piece -> new Extent(piece.start(), 1)).toList();
        pools.grant(mount, List.of(), files);
        files.forEach(file -> pools.useData(mount, file));
        ask("4+2");
        volume.plan();
        assertThat(volume.map.missing().values().stream().mapToLong(ExtentSet::extents).sum())
                .isBetween(CopyDesk.SPLIT_EXTENTS_MAX / 2L, CopyDesk.SPLIT_EXTENTS_MAX * 3L / 2);
        volume.settle();
        assertThat(volume.report().hasUnconvertedBytes()).isFalse();
    }

    @Test
    void a_chunk_whose_former_replica_has_missed_a_write_is_converted_first() {
        make("aabbcc", "2", 0.4);
        ask("4+2");
        volume.plan();
        var chunk = List.copyOf(volume.map.chunksWithLeavingCopies()).get(3);
        var gap = List.of(new Extent(chunk.blocks().start() + 64, 8));
        var outage = ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(chunk.leaving().getFirst(), gap));
        chunk.staying().forEach(fragment -> outage.addCleared(ChunkMap.message(fragment, gap)));
        volume.maps.change(volume.draft, outage);
        assertThat(volume.report().getFewestMachines()).isEqualTo(1);
        volume.runJob();
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
    }

    @Test
    void a_disk_is_replaced_while_a_conversion_is_taken_back() {
        make("aabbcc", "4+2", 0.3);
        ask("2");
        volume.runJob();
        ask("4+2");
        volume.add("a", DISK_BYTES);
        assertThat(remove(0).hasRefused()).isFalse();
        volume.settle();
        assertThat(volume.map.device(0)).isNull();
        assertThat(volume.report().hasUnconvertedBytes()).isFalse();
        assertThat(volume.report().getFewestDisks()).isEqualTo(3);
    }

    @Test
    void a_disk_that_the_former_parity_needs_stays_until_the_conversion_has_ended() {
        make("aabbcc", "4+2", 0.5);
        ask("2");
        assertThat(remove(0).getRefused().toString()).contains("4+2 needs 6 working disks", "wait for the conversion");
        volume.settle();
        assertThat(remove(0).hasRefused()).isFalse();
    }
}
