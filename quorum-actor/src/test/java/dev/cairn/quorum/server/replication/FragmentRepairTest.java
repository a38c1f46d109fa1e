package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.RID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.Losses;
import dev.cairn.replication.planner.Placement;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class FragmentRepairTest {
    private static final Extent USED = new Extent(9, 5);

    private final PlacedVolume volume = new PlacedVolume(128 * MIB);

    /// Leaves the chunk of the used blocks with its replicas, and with six fragments that miss them.
    FragmentRepairTest() {
        "abbcc".chars().forEach(machine -> volume.add(Character.toString(machine), 128 * MIB));
        volume.settle();
        volume.state.pools().grant(HolderId.mount(RID), List.of(), List.of(USED));
        volume.state.pools().useData(HolderId.mount(RID), USED);
        volume.order(ManageCopies.newBuilder().setPolicy(new Code(4, 2).applyTo(CopyPolicy.newBuilder())));
        IntStream.range(0, 5).forEach(_ -> volume.plan());
    }

    private List<Copy> fragments() {
        return volume.map.chunkAt(Role.DATA, USED.start()).staying();
    }

    private CopyJob claim() {
        volume.plan();
        return volume.copies.claim(RID, List.of(), volume.nowNanos).orElseThrow();
    }

    private void foundBad(List<Copy> copies, Extent blocks, boolean badSectors) {
        new HealingDesk(volume.state, volume.maps, () -> 0).foundBad(volume.draft, copies.stream()
                .map(copy -> ChunkMap.message(copy, List.of(blocks)).toBuilder().setBadSectors(badSectors).build()).toList());
    }

    @Test
    void one_job_fills_all_fragments_and_counts_for_none_if_a_disk_was_reopened() {
        assertThat(claim().getAlsoList()).hasSize(5);
        volume.maps.change(volume.draft, ChunkMapDelta.newBuilder()
                .addDevices(volume.map.device(claim().getAlso(0).getDevice()).toBuilder().setOpening(2)));
        volume.runJob();
        assertThat(fragments()).allMatch(copy -> volume.map.held(copy, USED).isEmpty());
        volume.runJob();
        assertThat(volume.map.missing()).isEmpty();
    }

    @ParameterizedTest
    @CsvSource({"2, 0", "3, 5"})
    void new_fragments_are_healed_from_their_own_code_or_are_all_made_anew(int bad, int furtherTargets) {
        volume.verifies = false;
        volume.settle();
        foundBad(fragments().subList(0, bad), USED, false);
        assertThat(claim().getAlsoList()).hasSize(furtherTargets);
    }

    @Test
    void a_conversion_that_waits_for_an_absent_disk_holds_up_no_verification() {
        volume.verifies = false;
        volume.settle();
        var all = fragments();
        foundBad(all.subList(0, 2), USED, false);
        volume.setOut(all.get(2).device(), true);
        all.forEach(copy -> volume.maps.change(volume.draft,
                ChunkMapDelta.newBuilder().addDevices(DeviceTransitions.suspect(volume.map.device(copy.device())))));
        volume.plan();
        assertThat(volume.runJob()).isFalse();
        assertThat(volume.map.devices()).filteredOn(device -> !device.getOut()).allMatch(device -> device.getVerifyVersion() != 0);
    }

    @Test
    void a_former_code_stays_while_unfilled_fragments_of_the_new_one_are_lost() {
        volume.settle();
        volume.order(ManageCopies.newBuilder().setPolicy(new Code(2, 3).applyTo(CopyPolicy.newBuilder())));
        var former = fragments();
        volume.verifies = false;
        volume.settle();
        var absent = fragments().subList(0, 2);
        foundBad(absent, USED, false);
        absent.forEach(copy -> volume.setOut(copy.device(), true));
        PlacementTest.waitForRebuild(volume);
        volume.verifies = true;
        volume.settle();
        var chunk = volume.map.chunkAt(Role.DATA, USED.start());
        var holders = chunk.copies().stream().filter(copy -> !volume.map.missesAny(copy, USED)).toList();
        assertThat(Losses.fatal(holders, Copy::device)).as("of %s", chunk).isGreaterThanOrEqualTo(Losses.fatal(former, Copy::device));
    }

    @Test
    void a_bad_sector_is_written_whole_with_its_free_blocks() {
        volume.settle();
        foundBad(fragments().subList(0, 1), new Extent(4, 8), true);
        assertThat(Extent.of(claim().getTarget().getBlocksList())).containsExactly(new Extent(8, 4));
        volume.runJob();
        assertThat(volume.map.missing()).isEmpty();
    }

    @Test
    void blocks_with_only_k_fragments_go_first_and_do_not_yield() {
        volume.settle();
        foundBad(fragments().subList(0, 1), new Extent(9, 1), false);
        foundBad(fragments().subList(1, 3), new Extent(13, 1), false);
        var job = claim();
        assertThat(Extent.of(job.getTarget().getBlocksList())).containsExactly(new Extent(13, 1));
        assertThat(job.getYields()).isFalse();
    }

    @Test
    void a_refill_has_whole_sectors_and_the_last_refills_have_the_rest() {
        volume.settle();
        var pools = volume.state.pools();
        assertThat(volume.draft.dataChoice.choose(RID, 0, 100)).isNotEmpty().allMatch(one -> one.start() % 4 == 0 && one.end() % 4 == 0);
        while (!pools.dataFree().isEmpty()) {
            var blocks = volume.draft.dataChoice.choose(RID, 0, 100);
            assertThat(blocks).isNotEmpty();
            pools.grant(HolderId.mount(RID), List.of(), blocks);
            blocks.forEach(one -> pools.useData(HolderId.mount(RID), one));
        }
    }

    /// The fragment of an old image mostly has the right bytes. Repair must not replace it by a decoding of stale ones.
    @Test
    void a_forced_removal_leaves_it_to_the_checksums_which_missing_fragments_are_right() {
        volume.settle();
        var all = fragments();
        var block = new Extent(9, 1);
        foundBad(List.of(all.get(1), all.getLast()), block, false);
        int dead = all.getFirst().device();
        volume.setOut(dead, true);
        volume.add(volume.map.device(dead).getNodeId(), 128 * MIB);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(dead).setForce(true)).hasRefused()).isFalse();

        var step = Placement.plan(volume.map, volume.state.pools(), 0);
        assertThat(step.change().getClearedList())
                .containsAll(all.stream().skip(1).map(copy -> ChunkMap.message(copy, List.of(block))).toList());
    }

    @Test
    void a_third_dead_disk_goes_only_by_force_and_then_nothing_waits_for_it() {
        volume.settle();
        var dead = fragments().subList(0, 3).stream().map(Copy::device).toList();
        dead.forEach(nr -> volume.setOut(nr, true));
        dead.forEach(nr -> volume.add(volume.map.device(nr).getNodeId(), 128 * MIB));
        var removal = ManageCopies.newBuilder().addAllRemove(dead);
        assertThat(volume.order(removal).hasRefused()).isTrue();
        assertThat(volume.order(removal.setForce(true)).getCopiesReport().getGivenUpBytes()).isEqualTo(USED.count() * 4096);
        volume.settle();
        assertThat(volume.map.devices()).hasSize(6);
        assertThat(volume.report().getFewestDisks()).isEqualTo(3);
    }
}
