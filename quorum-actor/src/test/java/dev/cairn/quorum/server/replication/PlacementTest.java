package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Spread;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PlacementTest {
    private static PlacedVolume cluster(String... otherMachines) {
        var volume = new PlacedVolume(2 * GIB);
        for (var machine : otherMachines) {
            volume.add(machine, 2 * GIB);
        }
        volume.settle();
        volume.useMetadata(10 * MIB);
        return volume;
    }

    static void waitForRebuild(PlacedVolume volume) {
        volume.nowNanos += Spread.REBUILD_AFTER.toNanos();
    }

    @Test
    void a_single_disk_is_used_whole_and_has_its_metadata_twice_and_far_apart() {
        var volume = new PlacedVolume(64 * GIB);
        volume.settle();

        assertThat(volume.totalBytes(Role.METADATA)).isEqualTo(4 * GIB);
        assertThat(volume.totalBytes(Role.DATA)).isEqualTo(56 * GIB);
        assertThat(volume.map.chunks(Role.METADATA)).allSatisfy(chunk -> assertThat(
                Math.abs(chunk.copies().get(0).shiftBytes() - chunk.copies().get(1).shiftBytes())).isGreaterThan(32 * GIB));
        assertThat(volume.report().getFewestDisks()).isEqualTo(1);
    }

    @Test
    void a_second_disk_in_the_only_machine_mirrors_the_first() {
        var volume = cluster();
        volume.fill(0.5);
        volume.add("a", 2 * GIB);
        volume.settle();

        assertThat(volume.report().getFewestDisks()).isEqualTo(2);
        assertThat(volume.report().getFewestMachines()).isEqualTo(1);
    }

    @Test
    void partitions_of_one_disk_count_as_one_and_are_mirrored_on_another_disk() {
        var volume = cluster();
        volume.fill(0.3);
        volume.add("a", 2 * GIB);
        volume.settle();
        for (var device : List.copyOf(volume.map.devices())) {
            volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addDevices(device.toBuilder().setDrive("sda")));
        }
        volume.settle();
        assertThat(volume.report().getFewestDisks()).isEqualTo(1);
        assertThat(volume.map.chunks(Role.DATA)).allSatisfy(chunk -> assertThat(chunk.copies()).hasSize(2));

        volume.add("a", 4 * GIB);
        volume.settle();
        assertThat(volume.report().getFewestDisks()).isEqualTo(2);
    }

    @Test
    void a_third_machine_gets_its_part_of_the_data_and_the_volume_grows_by_half() {
        var volume = cluster("b");
        volume.fill(0.3);
        long before = volume.totalBytes(Role.DATA);
        long used = volume.state.report().getData().getUsed() * Role.DATA.blockBytes();
        long copied = volume.copies.copiedBytes();
        volume.add("c", 2 * GIB);
        volume.settle();

        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(before * 3 / 2, withinPercentage(3));
        assertThat(volume.copies.copiedBytes() - copied).isCloseTo(used * 2 / 3, withinPercentage(10));
        assertThat(volume.map.chunks(Role.METADATA)).allSatisfy(chunk -> assertThat(chunk.copies()).hasSize(3));
    }

    @Test
    void a_smaller_second_machine_makes_the_volume_smaller_instead_of_leaving_data_with_one_copy() {
        var volume = cluster();
        volume.fill(0.2);
        volume.add("b", GIB);
        volume.settle();

        assertThat(volume.totalBytes(Role.DATA)).isEqualTo(GIB - 256 * MIB);
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
    }

    @Test
    void a_dead_disk_is_rebuilt_after_the_set_time_from_all_onto_all() {
        var volume = cluster("b", "c", "d", "e");
        volume.fill(0.6);
        volume.setOut(0, true);
        long version = volume.map.version();
        volume.nowNanos += Duration.ofMinutes(14).toNanos();
        volume.settle();
        assertThat(volume.map.version()).isEqualTo(version);
        assertThat(volume.report().getUnderprotectedBytes()).isPositive();

        waitForRebuild(volume);
        volume.plan();
        assertThat(volume.map.missing().keySet().stream().filter(copy -> copy.space() == Role.DATA).map(Copy::device).distinct())
                .hasSize(4);
        volume.runJob();
        volume.tick();
        assertThat(volume.report().getRepairBytesLeft()).isPositive();
        assertThat(volume.report().getRepairBytesDone()).isPositive();
        assertThat(volume.report().getEstimate().getCopySeconds()).isPositive();
        assertThat(volume.report().getEstimate().getVerificationSeconds()).as("before any pass has begun").isPositive();
        volume.settle();

        assertThat(volume.report().hasEstimate()).isFalse();
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
        assertThat(volume.report().getDevices(0).getPlacedBytes()).isZero();
    }

    @Test
    void a_running_rebuild_holds_up_the_server_for_drops_only_every_twenty_seconds() {
        var volume = cluster("b", "c", "d", "e");
        volume.fill(0.6);
        volume.setOut(0, true);
        volume.order(ManageCopies.newBuilder().addRemove(0));
        volume.plan();
        int ticksWithDrops = 0;
        for (int second = 0; second < 15; second++) {
            volume.runJob();
            assertThat(volume.copies.claim(PlacedVolume.RID, List.of(), volume.nowNanos)).isPresent();
            int leaving = volume.map.chunksWithLeavingCopies().size();
            volume.tick();
            ticksWithDrops += volume.map.chunksWithLeavingCopies().size() < leaving ? 1 : 0;
        }
        assertThat(ticksWithDrops).isOne();
    }

    private static long freeBytesWithTwoCopies(PlacedVolume volume) {
        return volume.map.chunks(Role.DATA).stream().filter(chunk -> chunk.copies().stream().filter(volume.map::isIn).count() == 2)
                .mapToLong(chunk -> volume.state.pools().freeBlocks(Role.DATA, chunk.blocks())).sum() * Role.DATA.blockBytes();
    }

    private static PlacedVolume withoutOneMachine(double full) {
        var volume = cluster("b", "c");
        volume.fill(full);
        volume.setOut(3, true);
        waitForRebuild(volume);
        volume.settle();
        return volume;
    }

    @ParameterizedTest
    @ValueSource(doubles = {0.6, 0.65, 0.66, 0.67, 0.68, 0.69, 0.7, 0.8, 0.9})
    void writers_keep_room_while_a_machine_is_off_and_get_all_back_with_it(double full) {
        var volume = withoutOneMachine(full);
        assertThat(freeBytesWithTwoCopies(volume)).isGreaterThanOrEqualTo(32 * MIB);
        assertThat(volume.report().getRebuildShortfallBytes() > 0).isEqualTo(volume.report().getUnderprotectedBytes() > 0);
        volume.setOut(3, false);
        volume.settle();
        assertThat(volume.report().getLacksRoom()).isFalse();
        assertAtItsBest(volume, -1);
    }

    @ParameterizedTest
    @CsvSource({"0, 16", "0.1, 700"})
    void writers_keep_room_with_one_copy_if_one_of_the_remaining_machines_is_full(double ofTheRest, long freeMib) {
        var volume = cluster("b", "c");
        var pools = volume.state.pools();
        // An only writer fills its own machine first.
        for (var chunk : volume.map.chunks(Role.DATA).stream().filter(one -> one.isOn(0)).toList()) {
            pools.grant(HolderId.mount(PlacedVolume.RID), List.of(), List.of(chunk.blocks()));
            pools.useData(HolderId.mount(PlacedVolume.RID), chunk.blocks());
        }
        volume.fill(ofTheRest);
        volume.setOut(3, true);
        waitForRebuild(volume);
        volume.settle();
        assertThat(pools.dataFree().blocks() * Role.DATA.blockBytes()).isGreaterThanOrEqualTo(freeMib * MIB);
        volume.fill(0.5);
        volume.settle();
        volume.setOut(3, false);
        volume.settle();
        assertThat(volume.report().getLacksRoom()).isFalse();
        assertAtItsBest(volume, -1);
    }

    @Test
    void a_rebuild_that_cannot_finish_begins_when_it_has_room() {
        var volume = withoutOneMachine(0.75);
        assertThat(freeBytesWithTwoCopies(volume)).isGreaterThan(400 * MIB);
        long lacking = volume.report().getRebuildShortfallBytes();
        volume.add("a", lacking / 2);
        volume.add("b", lacking / 2);
        volume.settle();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }

    @Test
    void what_the_absent_machine_never_had_is_rebuilt_although_the_rest_does_not_fit() {
        var volume = withoutOneMachine(0.75);
        var chunk = volume.map.chunks(Role.DATA).stream().filter(one -> one.isOn(3)).findFirst().orElseThrow();
        var absent = chunk.copies().stream().filter(copy -> copy.device() == 3).findFirst().orElseThrow();
        long before = volume.report().getUnderprotectedBytes();
        volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(absent, List.of(chunk.blocks()))));
        volume.settle();
        assertThat(volume.report().getUnderprotectedBytes()).isEqualTo(before - chunk.bytes());
    }

    @Test
    void while_a_machine_is_away_new_data_goes_to_the_others() {
        var volume = cluster("b", "c");
        volume.setOut(3, true);

        var granted = Extent.of(volume.draft.refill(PlacedVolume.RID, false, true, 0).getDataList());

        assertThat(Extent.blocks(granted)).isEqualTo(volume.state.pools().policy().dataTarget());
        assertThat(granted.stream().flatMap(blocks -> volume.map.chunks(Role.DATA, blocks).stream())).noneMatch(chunk -> chunk.isOn(3));
    }

    @Test
    void new_data_avoids_a_disk_that_takes_no_writes_until_its_repair_has_worked() {
        var volume = cluster("b", "c");
        volume.fill(0.5);
        var chunk = volume.map.chunks(Role.DATA).stream()
                .filter(one -> one.isOn(3) && !volume.state.pools().dataFree().overlaps(one.blocks())).findFirst().orElseThrow();
        var copy = chunk.copies().stream().filter(one -> one.device() == 3).findFirst().orElseThrow();
        volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(copy, List.of(chunk.blocks()))));
        volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(8).setNodeId("c")));
        volume.maps.settled(8, volume.map.version());
        volume.tick();
        var job = volume.copies.claim(8, List.of(), volume.nowNanos).orElseThrow();

        volume.copies.ended(volume.draft, 8, CopyJobEnded.newBuilder().setId(job.getId()).setTrouble("no space").build(), volume.nowNanos);
        volume.tick();
        assertThat(chunksOfRefill(volume, 8)).isNotEmpty().noneMatch(one -> one.isOn(3));

        volume.nowNanos += 60_000_000_000L;
        job = volume.copies.claim(8, List.of(), volume.nowNanos).orElseThrow();
        volume.copies.ended(volume.draft, 8,
                CopyJobEnded.newBuilder().setId(job.getId()).addAllCopied(job.getTarget().getBlocksList()).build(), volume.nowNanos);
        volume.tick();
        assertThat(chunksOfRefill(volume, 8)).isNotEmpty().allMatch(one -> one.isOn(3));
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 3})
    void an_older_mount_is_told_to_yield_unless_one_copy_is_left_or_repair_comes_first(int copies) {
        var volume = cluster("b", "c", "d");
        volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().setDataCopies(copies)));
        volume.settle();
        volume.fill(0.5);
        volume.map.chunks(Role.DATA).stream().filter(chunk -> !volume.state.pools().dataFree().overlaps(chunk.blocks())).toList()
                .forEach(chunk -> chunk.copies().stream().filter(copy -> copy.device() == 3).forEach(copy -> volume.maps
                        .change(volume.draft, ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(copy, List.of(chunk.blocks()))))));
        for (long rid : new long[] {8, 9}) {
            volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(rid).setNodeId("c")));
            volume.maps.settled(rid, volume.map.version());
        }
        volume.tick();

        assertThat(volume.copies.claim(8, List.of(), volume.nowNanos).orElseThrow().getYields()).isEqualTo(copies > 2);
        volume.order(ManageCopies.newBuilder().setPolicy(volume.map.policy().toBuilder().setRepairFirst(true)));
        assertThat(volume.copies.claim(9, List.of(), volume.nowNanos + 2_000_000_000L).orElseThrow().getYields()).isFalse();
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 3})
    void a_mount_gets_a_job_for_each_disk_that_misses_blocks_and_a_lost_answer_again(int disks) {
        var volume = cluster("b", "b", "b", "c", "c", "c");
        volume.fill(0.5);
        var behind = volume.map.devices().stream().filter(device -> device.getNodeId().equals("c")).map(VolumeDevice::getNr).limit(disks)
                .toList();
        volume.map.chunks(Role.DATA).stream().filter(chunk -> !volume.state.pools().dataFree().overlaps(chunk.blocks())).toList()
                .forEach(chunk -> chunk.copies().stream().filter(copy -> behind.contains(copy.device())).forEach(copy -> volume.maps
                        .change(volume.draft, ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(copy, List.of(chunk.blocks()))))));
        volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(8).setNodeId("c")));
        volume.maps.settled(8, volume.map.version());
        volume.tick();

        var held = new ArrayList<Long>();
        for (int claims = 0; claims < 8; claims++) {
            volume.nowNanos += 2_000_000_000L;
            var job = volume.copies.claim(8, held, volume.nowNanos);
            assertThat(volume.copies.claim(8, held, volume.nowNanos)).isEqualTo(job);
            job.ifPresent(one -> held.add(one.getId()));
        }

        assertThat(held).hasSize(disks);
        assertThat(volume.copies.targetCount()).isEqualTo(disks);
    }

    /// The mount uses all blocks that it gets.
    private static List<Chunk> chunksOfRefill(PlacedVolume volume, long rid) {
        var granted = Extent.of(volume.draft.refill(rid, false, true, 0).getDataList());
        granted.forEach(blocks -> volume.state.pools().useData(HolderId.mount(rid), blocks));
        return granted.stream().flatMap(blocks -> volume.map.chunks(Role.DATA, blocks).stream()).toList();
    }

    @Test
    void new_data_has_a_copy_on_the_machine_of_its_writer_until_that_machine_is_full() {
        var volume = cluster("b", "c");
        var pools = volume.state.pools();
        volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(8).setNodeId("c")));
        long localBytes = volume.bytesOf(Role.DATA, chunk -> chunk.isOn(3));
        var written = new ArrayList<Chunk>();

        while (!pools.dataFree().isEmpty()) {
            written.addAll(chunksOfRefill(volume, 8));
        }

        assertThat(written.stream().takeWhile(chunk -> chunk.isOn(3)).mapToLong(Chunk::bytes).sum()).isGreaterThan(localBytes * 8 / 10);
        assertThat(written.stream().mapToLong(Chunk::bytes).sum()).isEqualTo(volume.totalBytes(Role.DATA));
    }

    @Test
    void a_disk_that_returns_during_its_rebuild_keeps_its_data() {
        var volume = cluster("b", "c", "d");
        volume.fill(0.5);
        long used = volume.report().getDevices(0).getUsedBytes();
        long copied = volume.copies.copiedBytes();
        volume.setOut(0, true);
        waitForRebuild(volume);
        volume.plan();
        assertThat(volume.report().getRepairBytesLeft()).isEqualTo(used);
        volume.setOut(0, false);
        volume.plan();
        volume.settle();

        assertThat(volume.copies.copiedBytes() - copied).isLessThan(used / 4);
    }

    @Test
    void one_of_two_machines_may_stay_away_and_is_not_copied_anew() {
        var volume = cluster("b");
        volume.fill(0.5);
        long total = volume.totalBytes(Role.DATA);
        volume.setOut(2, true);
        waitForRebuild(volume);
        volume.settle();
        long copied = volume.copies.copiedBytes();
        volume.setOut(2, false);
        volume.settle();

        assertThat(volume.copies.copiedBytes()).isEqualTo(copied);
        assertThat(volume.totalBytes(Role.DATA)).isEqualTo(total);
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
    }

    @Test
    void a_new_machine_takes_the_place_of_a_dead_one_at_once_on_a_full_volume() {
        var volume = cluster("b", "c");
        volume.fill(1);
        volume.setOut(2, true);
        volume.add("d", 2 * GIB);
        volume.plan();

        assertThat(volume.report().getRepairBytesLeft()).isGreaterThan(GIB);
        volume.settle();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_replaced_machine_that_returns_has_copies_again(boolean afterRebuild) {
        var volume = cluster("b", "c");
        volume.fill(0.5);
        volume.setOut(2, true);
        volume.add("d", 2 * GIB);
        volume.order(ManageCopies.newBuilder().addReplaced(2).addReplaced(3));
        assertThat(volume.map.device(3).getRemoving()).as("a device that is in").isFalse();
        volume.plan();
        if (afterRebuild) {
            volume.settle();
            assertThat(volume.report().getDevices(1).getPlacedBytes()).isZero();
        }
        volume.returns(2);
        volume.settle();
        assertThat(volume.report().getDevices(1).getPlacedBytes()).isGreaterThan(GIB);
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }

    @Test
    void a_replaced_machine_keeps_the_last_copy_and_an_operator_removes_for_good() {
        var volume = cluster("b", "c");
        volume.fill(0.5);
        volume.setOut(0, true);
        volume.setOut(2, true);
        volume.add("d", 2 * GIB);
        assertThat(volume.order(ManageCopies.newBuilder().addReplaced(0)).hasRefused()).isFalse();
        assertThat(volume.order(ManageCopies.newBuilder().addReplaced(2)).getRefused().getWhy()).contains("last copy");
        volume.settle();
        assertThat(volume.report().getUnreachableBytes()).isPositive();
        volume.returns(2);
        volume.settle();
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);

        volume.order(ManageCopies.newBuilder().addRemove(0));
        volume.settle();
        assertThat(volume.map.device(0)).isNull();
    }

    @Test
    void a_rebuild_asks_older_nodes_for_a_scrub_too() {
        var volume = cluster("b");
        volume.fill(0.5);
        volume.add("c", 2 * GIB);
        volume.settle();
        assertThat(volume.map.devices()).noneMatch(VolumeDevice::getUnscrubbed);
        volume.verifies = false;
        volume.setOut(2, true);
        waitForRebuild(volume);
        volume.settle();
        assertThat(volume.map.devices()).filteredOn(VolumeDevice::getUnscrubbed).extracting(VolumeDevice::getNr).containsExactly(0, 3);
        volume.order(ManageCopies.newBuilder().addScrubbed(0).addScrubbed(3));
        volume.settle();
        assertThat(volume.map.devices()).noneMatch(VolumeDevice::getUnscrubbed);
    }

    @Test
    void a_full_volume_refuses_to_lose_a_working_disk_but_replaces_it_and_lets_a_dead_one_go() {
        var volume = cluster("b", "c");
        volume.fill(1);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(0)).getRefused().getWhy()).contains("would not fit");
        assertThat(volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().setDataCopies(3))).hasRefused()).isTrue();

        volume.add("a", 2 * GIB);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(0)).hasRefused()).isFalse();
        volume.settle();
        assertThat(volume.map.device(0)).isNull();
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);

        volume.setOut(2, true);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(2)).getRefused().getWhy()).as("a machine").contains("would not fit");
        volume.add("b", 128 * MIB);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(2)).getCopiesReport().getShortfallBytes()).isPositive();
        volume.settle();
        assertThat(volume.map.device(2)).isNull();
        assertThat(volume.report().getLacksRoom()).isTrue();
        assertThat(volume.report().getUnreachableBytes()).isZero();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void a_working_machine_is_not_emptied_while_the_third_one_is_out(boolean lost) {
        var volume = cluster("b", "c");
        int second = volume.add("b", GIB);
        volume.settle();
        volume.fill(0.2);
        volume.setOut(3, true);
        if (lost) {
            waitForRebuild(volume);
        }
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(2).addRemove(second)).getRefused().getWhy()).contains("nowhere to go");
        assertThat(volume.map.devices()).noneMatch(VolumeDevice::getRemoving);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(second)).getRefused().getWhy()).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 5, 1000})
    void a_cancelled_removal_copies_next_to_nothing_more_and_gives_the_room_back(int jobs) {
        var volume = cluster("b", "c");
        volume.fill(0.5);
        long total = volume.totalBytes(Role.DATA);
        long used = volume.report().getDevices(1).getUsedBytes();
        volume.verifies = false;
        volume.order(ManageCopies.newBuilder().addRemove(2));
        volume.plan();
        volume.plan();
        for (int i = 0; i < jobs; i++) {
            volume.runJob();
        }
        long copied = volume.copies.copiedBytes();
        volume.order(ManageCopies.newBuilder().addCancel(2));
        volume.plan();
        volume.verifies = true;
        volume.settle();
        assertThat(volume.copies.copiedBytes() - copied).isLessThan(used / 10);
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(total, withinPercentage(2));
        assertAtItsBest(volume, -1);
    }

    @Test
    void a_lower_number_of_copies_is_taken_back_for_nothing_until_the_scrub_has_ended() {
        var volume = cluster("b", "c");
        volume.fill(0.5);
        long copied = volume.copies.copiedBytes();
        volume.verifies = false;
        for (int copies : new int[] {1, 2}) {
            volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().setDataCopies(copies)));
            volume.settle();
        }
        assertThat(volume.copies.copiedBytes()).isEqualTo(copied);
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
    }

    @Test
    void the_last_copy_goes_only_by_force_and_then_nobody_waits_for_it() {
        var volume = cluster("b", "c", "d");
        volume.fill(0.3);
        volume.setOut(0, true);
        volume.setOut(2, true);
        assertThat(volume.report().getUnreachableBytes()).isPositive();
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(0).addRemove(2)).getRefused().getWhy()).contains("last copy");

        long version = volume.map.version();
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(0).addRemove(2).setForce(true).setDryRun(true)).getCopiesReport()
                .getGivenUpBytes()).isEqualTo(volume.report().getUnreachableBytes());
        assertThat(volume.map.version()).isEqualTo(version);
        volume.order(ManageCopies.newBuilder().addRemove(0).addRemove(2).setForce(true));
        volume.settle();

        assertThat(volume.map.devices()).hasSize(2);
        assertThat(volume.report().getUnreachableBytes()).isZero();
    }

    @Test
    void metadata_that_outgrows_its_share_takes_room_from_free_data() {
        var volume = cluster("b", "c");
        long data = volume.totalBytes(Role.DATA);
        volume.useMetadata(190 * MIB);
        volume.settle();

        // Three times the 200 MiB in use, and 9/64 of the space for the reserve and the mount's share.
        assertThat(volume.totalBytes(Role.METADATA)).isBetween(698 * MIB, 714 * MIB);
        assertThat(volume.totalBytes(Role.DATA)).isLessThan(data);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void scattered_free_space_makes_room_for_a_removal_and_a_rebuild(boolean dead) {
        var volume = cluster("b", "c");
        var pools = volume.state.pools();
        for (long block = 5; block + 2000 < pools.end(Role.DATA); block += 2001) {
            for (var file : pools.dataFree().within(block, block + 900, 10)) {
                pools.grant(HolderId.mount(PlacedVolume.RID), List.of(), List.of(file));
                pools.useData(HolderId.mount(PlacedVolume.RID), file);
            }
        }
        if (dead) {
            volume.setOut(3, true);
            waitForRebuild(volume);
        } else {
            assertThat(volume.order(ManageCopies.newBuilder().addRemove(3)).getRefused().getWhy()).isEmpty();
        }
        volume.settle();
        assertThat(volume.bytesOf(Role.DATA, chunk -> chunk.isOn(3))).isZero();
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
        assertThat(volume.totalBytes(Role.DATA)).isGreaterThan(1700 * MIB);
    }

    @Test
    void a_time_with_one_copy_costs_no_room() {
        var volume = cluster("b", "c");
        long metadata = volume.totalBytes(Role.METADATA);
        volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().setDataCopies(1)));
        volume.settle();
        assertThat(volume.totalBytes(Role.METADATA)).isEqualTo(metadata);
    }

    static void assertAtItsBest(PlacedVolume volume, int removedNr) {
        var report = volume.report();
        assertThat(volume.map.missing()).isEmpty();
        assertThat(volume.map.device(removedNr)).as("a device whose copies were said to fit").isNull();
        if (report.getLacksRoom()) {
            return;
        }
        assertThat(report.getUnderprotectedBytes()).isZero();
        assertThat(report.getFewestMetadataCopies()).isGreaterThanOrEqualTo(2);
        assertThat(volume.bytesOf(Role.DATA, chunk -> chunk.copies().size() != report.getDataCopies())).isZero();
        boolean oneMachine = volume.map.devices().stream().map(VolumeDevice::getNodeId).distinct().count() == 1;
        var room = report.getDevicesList().stream().collect(Collectors.groupingBy(
                one -> oneMachine ? List.of(one.getDevice().getNr()) : List.of(one.getDevice().getNodeId()),
                Collectors.summingLong(one -> Spread.bytes(one.getDevice()) - one.getPlacedBytes())));
        assertThat(room.values().stream().filter(bytes -> bytes > 16 * MIB).count()).as("domains with room: " + room)
                .isLessThan(report.getDataCopies());
    }
}
