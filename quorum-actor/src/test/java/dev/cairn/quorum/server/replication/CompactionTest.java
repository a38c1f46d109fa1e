package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.RID;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.RebuildForecast.Verdict;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import dev.cairn.transaction.SnapshotKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The server's side of compaction, with a mount whose moves take no time.
@Tag("slow")
@Tag("background")
class CompactionTest {
    private PlacedVolume volume;
    private SpacePools pools;
    private long movedBlocks;

    private void make(String form, int machines, int disks) {
        volume = new PlacedVolume(256 * MIB);
        pools = volume.state.pools();
        IntStream.range(1, disks).forEach(nr -> volume.add(Character.toString('a' + nr % machines), 256 * MIB));
        order(Code.parse(form).applyTo(CopyPolicy.newBuilder().setRebuildAfterSeconds(1)));
        settle();
    }

    private ServerReply order(CopyPolicy.Builder policy) {
        return volume.order(ManageCopies.newBuilder().setPolicy(policy));
    }

    private void reserveOneDisk() {
        assertThat(order(volume.map.policy().toBuilder().setReservedDisks(1)).getRefused().getWhy()).isEmpty();
        tick(1);
    }

    /// Fills the volume with files of one size, and deletes this part of them.
    private void perforate(int fileBlocks, double part, long seed) {
        var random = new SplittableRandom(seed);
        var filled = pools.dataFree().toList();
        volume.fill(1);
        for (var extent : filled) {
            for (long at = extent.start(); at + fileBlocks <= extent.end(); at += fileBlocks) {
                if (random.nextDouble() < part) {
                    volume.delete(new Extent(at, fileBlocks));
                }
            }
        }
    }

    private void tick(int count) {
        IntStream.range(0, count).forEach(_ -> volume.tick());
    }

    private Verdict verdict() {
        tick(6 + volume.map.chunkCount() / 200);
        return volume.report().getForecast().getVerdict();
    }

    private void settle() {
        for (int rounds = 0; rounds < 50; rounds++) {
            volume.followRound(0);
            volume.settle();
            long version = volume.map.version();
            verdict();
            var round = volume.followRound(0);
            if (round.getId() == 0 && version == volume.map.version()) {
                return;
            }
            Extent.of(round.getBlocksList()).forEach(range -> move(volume.liveIn(range).toList()));
        }
        throw new AssertionError("compaction does not come to rest");
    }

    private void move(List<Extent> blocks) {
        movedBlocks += volume.write(Extent.blocks(blocks));
        blocks.forEach(volume::delete);
    }

    private boolean isRebuiltWithout(int nr) {
        volume.setOut(nr, true);
        settle();
        return volume.report().getUnderprotectedBytes() == 0;
    }

    /// The removal cuts the chunks at their short gaps. The pieces then move to the new disk, and leave short places behind.
    @ParameterizedTest
    @ValueSource(strings = {"4+2", "3"})
    void a_new_disk_gives_the_announced_size_after_chunks_were_cut_into_short_pieces(String form) {
        make(form, 1, form.equals("3") ? 4 : 7);
        perforate(form.equals("3") ? 48 : 128, 0.45, 1);
        volume.snapshot(false);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(3)).getRefused().getWhy()).isEmpty();
        settle();
        assertThat(volume.map.chunkCount()).as("entries of the map").isGreaterThan(300);
        int nr = volume.map.nextDeviceNr();
        long announcedBytes = volume.order(ManageCopies.newBuilder().addAdd(volume.device("a", 256 * MIB))).getCopiesReport().getOutlook()
                .getDataBytes();
        volume.setOut(nr, false);
        settle();
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(announcedBytes, within(announcedBytes / 20));
    }

    /// Each chunk of 4+2 needs all six disks, so the metadata has to be evened out.
    @Test
    void a_conversion_of_short_pieces_gives_the_announced_size() {
        make("3", 1, 7);
        perforate(40, 0.35, 1);
        volume.snapshot(true);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(5)).getRefused().getWhy()).isEmpty();
        settle();
        long announcedBytes = order(Code.parse("4+2").applyTo(volume.map.policy().toBuilder())).getCopiesReport().getOutlook()
                .getDataBytes();
        settle();
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(announcedBytes, within(announcedBytes / 14));
    }

    @Test
    void a_rebuild_fits_or_not_as_the_forecast_has_said() {
        var seen = new TreeMap<String, Integer>();
        var wrong = new ArrayList<String>();
        for (int seed = 0; seed < Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 600 : 12); seed++) {
            var random = new SplittableRandom(seed);
            int machines = List.of(1, 3, 4).get(random.nextInt(3));
            make(List.of("2", "4+2", "3", "2+1").get(seed % 4), machines, 9 + random.nextInt(4));
            perforate(random.nextInt(4) == 0 ? 1000 : 6 * Spread.code(volume.map.policy()).k(), 0.05 + 0.4 * random.nextDouble(), seed);
            if (seed % 3 == 1) {
                settle();
            } else if (seed % 3 == 2) {
                volume.snapshot(false);
            }
            var verdict = verdict();
            boolean denied = verdict == Verdict.LACKS_ROOM || verdict == Verdict.SCATTERED;
            // The last machine has the fewest disks, so its loss of one is the worst.
            boolean rebuilt = isRebuiltWithout(denied ? Math.max(2, machines) : 2 + random.nextInt(8));
            if (rebuilt ? denied : verdict == Verdict.FITS || verdict == Verdict.AFTER_COMPACTION) {
                wrong.add("seed %d on %d machines: %s".formatted(seed, machines, verdict));
            }
            seen.merge(verdict + " " + rebuilt, 1, Integer::sum);
        }
        System.out.println(seen);
        assertThat(wrong).isEmpty();
        assertThat(seen).containsKeys("FITS true", "AFTER_COMPACTION true", "LACKS_ROOM false");
    }

    @Test
    void a_rebuild_that_only_just_fits_is_not_denied() {
        make("2", 1, 4);
        volume.fill(0.68);
        while (verdict() == Verdict.FITS) {
            volume.fill(0.02);
        }
        assertThat(verdict()).isEqualTo(Verdict.TIGHT);
        assertThat(isRebuiltWithout(3)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(ints = {4, 7})
    void metadata_makes_way_on_the_only_disk_that_may_take_the_rebuilt_fragments(int dead) {
        make("4+2", 3, 9);
        volume.useMetadata(volume.totalBytes(Role.METADATA) * 2 / 3);
        order(volume.map.policy().toBuilder().addMetadataDevices(0).setReservedDisks(1));
        settle();
        order(volume.map.policy().toBuilder().clearMetadataDevices());
        volume.fill(1);
        assertThat(verdict()).isEqualTo(Verdict.FITS);
        volume.verifies = false;
        isRebuiltWithout(dead);
        List.copyOf(volume.map.devices()).forEach(volume::verified);
        settle();
        assertThat(volume.report().getUnderprotectedBytes()).as("after one verification").isZero();
    }

    @Test
    void refills_spare_the_chunks_that_compaction_has_freed_until_nothing_else_is_left() {
        make("4+2", 1, 8);
        perforate(20, 0.4, 1);
        assertThat(verdict()).isEqualTo(Verdict.AFTER_COMPACTION);
        settle();
        assertThat(movedBlocks).isBetween(1L, pools.policy().dataBlocks() / 5);
        volume.write(pools.policy().dataBlocks() / 8);
        volume.snapshot(false);
        assertThat(verdict()).isEqualTo(Verdict.FITS);
        long free = pools.dataFree().blocks();
        assertThat(volume.write(free)).isEqualTo(free);
        assertThat(verdict()).isEqualTo(Verdict.LACKS_ROOM);
    }

    @Test
    void blocks_of_snapshots_stay_and_the_forecast_says_so() {
        make("4+2", 1, 8);
        perforate(16, 0.35, 1);
        volume.snapshot(false);
        assertThat(verdict()).isEqualTo(Verdict.SCATTERED);
        assertThat(volume.report().getBlockingSnapshotsList()).containsExactly("s1");
        assertThat(isRebuiltWithout(3)).isFalse();
        assertThat(movedBlocks).isZero();
        volume.deleteSnapshot(1);
        settle();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }

    @ParameterizedTest
    @CsvSource({"2, 4, 0.4, true", "4+2, 8, 0.35, false", "4+2, 8, 0.3, true"})
    void compaction_beside_rolling_snapshots_leaves_half_of_the_free_space(String form, int disks, double part, boolean scheduled) {
        make(form, 1, disks);
        perforate(12, part, 1);
        volume.deleteSnapshot(volume.snapshot(scheduled));
        volume.snapshot(scheduled);
        volume.snapshot(scheduled);
        settle();
        assertThat(movedBlocks).as("before the operator has chosen").isZero();
        assertThat(volume.report().getForecast().getReservable()).isTrue();
        reserveOneDisk();
        long freeBlocks = pools.grantableDataBlocks();
        settle();
        assertThat(volume.report().getAwaitedSnapshot()).isEqualTo("s3");
        var returning = volume.state.report().getReturning();
        // A round empties a little more than the goal needs, and the plan then forgets that rest.
        assertThat(returning.getDrainingBytes() / SpacePools.DATA_BLOCK_BYTES).isPositive().isBetween(movedBlocks * 9 / 10, movedBlocks);
        assertThat(returning.getDrainingUntilSeconds()).isBetween(scheduled ? 0 : SnapshotKind.TURN_MAX.toSeconds(),
                volume.seconds() + SnapshotKind.TURN_MAX.toSeconds());
        for (int hour = 0; hour < 12; hour++) {
            assertThat(pools.grantableDataBlocks()).isGreaterThanOrEqualTo(freeBlocks / 2 - 50L * hour);
            volume.write(50);
            volume.deleteSnapshot(volume.snapshot(scheduled) - 2);
            settle();
        }
        assertThat(pools.grantableDataBlocks()).isCloseTo(freeBlocks - 600, within(64L));
        assertThat(verdict()).isEqualTo(Verdict.FITS);
        assertThat(volume.report().getAwaitedSnapshot()).isEmpty();
        assertThat(volume.state.report().hasReturning()).isFalse();
        assertThat(isRebuiltWithout(3)).isTrue();
    }

    @Test
    void moves_beside_snapshots_do_not_count_on_the_shares_of_other_mounts() {
        make("2", 1, 9);
        perforate(64, 0.36, 1);
        volume.join(RID + 1);
        volume.join(RID + 2);
        volume.snapshot(true);
        reserveOneDisk();
        verdict();
        Extent.of(volume.followRound(0).getBlocksList()).forEach(range -> move(volume.liveIn(range).toList()));
        assertThat(movedBlocks).isPositive();
        assertThat(volume.state.report().getData().getFree()).as("a tier's alarm").isGreaterThan(pools.policy().dataBlocks() / 20);
    }

    @Test
    void chunks_that_a_round_has_nearly_emptied_count_towards_the_half() {
        make("2", 1, 7);
        perforate(12, 0.36, 1);
        volume.snapshot(true);
        reserveOneDisk();
        long freeBlocks = pools.grantableDataBlocks();
        for (int rounds = 0; rounds < 4; rounds++) {
            verdict();
            var round = volume.followRound(0);
            // One file in each chunk is damaged, and stays.
            Extent.of(round.getBlocksList()).forEach(range -> move(volume.liveIn(range).skip(1).toList()));
            volume.followRound(round.getId());
            tick(70);
        }
        assertThat(movedBlocks).isBetween(1L, freeBlocks / 2);
    }

    @Test
    void no_block_is_stored_twice_for_a_second_loss_while_the_dead_disk_awaits_its_replacement() {
        make("2", 3, 9);
        order(volume.map.policy().toBuilder().setReservedDisks(1));
        settle();
        perforate(12, 0.4, 1);
        volume.snapshot(true);
        assertThat(isRebuiltWithout(3)).isTrue();
        assertThat(movedBlocks).isZero();

        assertThat(volume.order(ManageCopies.newBuilder().addRemove(3)).hasRefused()).isFalse();
        settle();
        assertThat(movedBlocks).as("when the volume has a disk less for good").isPositive();
    }

    @ParameterizedTest
    @CsvSource({"4, 3", "9, 3", "18, 6"})
    void metadata_grows_before_programs_or_snapshots_meet_the_reserve_of_several_mounts(int disks, int mounts) {
        make("2", 1, disks);
        IntStream.range(1, mounts).forEach(nr -> volume.join(RID + nr));
        long stepBytes = volume.totalBytes(Role.METADATA) / 32;
        for (int step = 0; step < 16; step++) {
            volume.useMetadata(stepBytes);
            assertThat(pools.metadataMissingForSnapshot(mounts)).as("step %d", step).isNotPositive();
            volume.snapshot(true);
            assertThat(pools.metadataLow(mounts)).isFalse();
            volume.settle();
        }
    }

    @Test
    void a_round_beside_snapshots_ends_when_programs_need_the_space() {
        make("4+2", 1, 8);
        perforate(20, 0.4, 1);
        volume.snapshot(true);
        reserveOneDisk();
        verdict();
        assertThat(volume.followRound(0).getBlocksList()).isNotEmpty();
        volume.fill(0.85);
        verdict();
        assertThat(volume.followRound(0).getBlocksList()).isEmpty();
    }

    @Test
    void a_declined_reserve_costs_no_free_space_but_a_waiting_rebuild_drains() {
        make("4+2", 1, 8);
        order(volume.map.policy().toBuilder().setReserveDeclined(true));
        perforate(16, 0.35, 1);
        volume.snapshot(true);
        settle();
        assertThat(movedBlocks).isZero();
        assertThat(isRebuiltWithout(3)).isFalse();
        assertThat(volume.report().getAwaitedSnapshot()).isEqualTo("s1");
    }

    @Test
    void draining_does_not_wait_a_year_for_a_monthly_snapshot() {
        make("4+2", 1, 8);
        perforate(16, 0.35, 1);
        volume.draft.emit(ServerEvent.newBuilder().setSnapshotsScheduled(SnapshotSchedule.newBuilder().setMonthly(12)));
        volume.draft.emit(ServerEvent.newBuilder()
                .setSnapshotCreated(SnapshotInfo.newBuilder().setNr(1).setName("monthly-1970-01").setScheduled(true)));
        assertThat(isRebuiltWithout(3)).isFalse();
        assertThat(movedBlocks).isZero();
        assertThat(volume.report().getBlockingSnapshotsList()).containsExactly("monthly-1970-01");
    }

    @Test
    void a_removal_announces_the_size_under_the_reserve_and_deleting_lowers_no_free_space() {
        make("2", 1, 7);
        reserveOneDisk();
        settle();
        var files = pools.dataFree().toList();
        volume.fill(0.84);
        assertThat(isRebuiltWithout(5)).isTrue();
        var outlook = volume.order(ManageCopies.newBuilder().addRemove(5)).getCopiesReport().getOutlook();
        settle();
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(outlook.getDataBytes(), within(MIB)).isGreaterThan(outlook.getUsedBytes());
        for (var file : files.stream().flatMap(volume::liveIn).flatMap(live -> live.pieces(4096).stream()).limit(10).toList()) {
            long freeBlocks = pools.grantableDataBlocks();
            volume.delete(file);
            settle();
            assertThat(pools.grantableDataBlocks()).isGreaterThan(freeBlocks - 16);
        }
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(outlook.getDataLimitBytes(), within(MIB));
    }

    @Test
    void a_snapshot_that_is_no_longer_replaced_is_named() {
        make("4+2", 1, 8);
        perforate(16, 0.35, 1);
        volume.snapshot(false);
        volume.deleteSnapshot(volume.snapshot(false) - 1);
        volume.snapshot(true);
        settle();
        assertThat(volume.report().getBlockingSnapshotsList()).isEmpty();
        volume.nowNanos += Duration.ofDays(36).toNanos();
        verdict();
        assertThat(volume.report().getBlockingSnapshotsList()).containsExactly("s2");
    }

    @ParameterizedTest
    @CsvSource({"2, 3, 9", "4+2, 3, 18"})
    void the_warning_comes_while_the_reserve_is_still_granted(String form, int machines, int disks) {
        make(form, machines, disks);
        volume.fill(0.6);
        assertThat(verdict()).isEqualTo(Verdict.FITS);
        assertThat(volume.report().getForecast().getRoomLow()).isFalse();
        while (!volume.report().getForecast().getRoomLow()) {
            volume.fill(0.1);
            volume.snapshot(false);
            assertThat(verdict()).isEqualTo(Verdict.FITS);
        }
        assertThat(volume.report().getForecast().getReservable()).isTrue();
        assertThat(order(volume.map.policy().toBuilder().setReservedDisks(1)).hasRefused()).isFalse();
    }

    @Test
    void a_rebuild_that_needs_thousands_of_gaps_is_not_promised_and_a_new_disk_gets_whole_chunks() {
        make("2", 1, 12);
        perforate(16, 0.15, 1);
        volume.snapshot(false);
        assertThat(verdict()).isEqualTo(Verdict.SCATTERED);
        assertThat(volume.report().getForecast().getRoomLow()).isTrue();
        int chunkCount = volume.map.chunkCount();
        assertThat(isRebuiltWithout(3)).isFalse();
        replace(3);
        assertThat(volume.map.chunkCount()).isLessThan(2 * chunkCount);
    }

    private void replace(int nr) {
        volume.add("a", 256 * MIB);
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(nr)).hasRefused()).isFalse();
        settle();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
        assertThat(volume.map.device(nr)).isNull();
    }

    @Test
    void packed_blocks_keep_their_former_copies_until_the_verification_and_fit_on_a_new_disk() {
        make("4+2", 1, 6);
        var filled = pools.dataFree().toList();
        volume.fill(1);
        filled.stream().flatMap(blocks -> blocks.pieces(100).stream()).filter(two -> two.count() == 100)
                .forEach(two -> volume.delete(new Extent(two.start(), 50)));
        volume.snapshot(false);
        long before = volume.totalBytes(Role.METADATA);
        volume.useMetadata(before * 2 / 5);
        volume.verifies = false;
        settle();
        assertThat(volume.map.chunksWithLeavingCopies()).isNotEmpty();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
        volume.verifies = true;
        settle();
        assertThat(volume.totalBytes(Role.METADATA)).isGreaterThan(before * 6 / 5 - MIB);
        volume.setOut(3, true);
        replace(3);
    }

    @Test
    void a_round_ends_rather_than_keep_free_blocks_from_programs() {
        make("4+2", 1, 8);
        perforate(20, 0.4, 1);
        verdict();
        assertThat(volume.followRound(0).getBlocksList()).isNotEmpty();
        long free = pools.dataFree().blocks();
        assertThat(volume.write(free)).isEqualTo(free);
        assertThat(volume.followRound(0).getBlocksList()).isEmpty();
    }

    @Test
    void rounds_that_programs_have_ended_do_not_count_as_failures() {
        make("4+2", 1, 8);
        perforate(20, 0.4, 1);
        var gaps = pools.dataFree().toList();
        for (int rounds = 0; rounds < 8; rounds++) {
            assertThat(verdict()).as("after %d rounds", rounds).isEqualTo(Verdict.AFTER_COMPACTION);
            assertThat(volume.followRound(0).getBlocksList()).isNotEmpty();
            volume.write(Extent.blocks(gaps));
            gaps.forEach(volume::delete);
        }
        settle();
        assertThat(verdict()).isEqualTo(Verdict.FITS);
    }

    @Test
    void a_round_without_free_blocks_recalls_the_gaps_that_await_their_discards() {
        make("4+2", 1, 8);
        perforate(20, 0.4, 1);
        volume.join(RID + 1);
        var gaps = pools.dataFree().toList();
        volume.fill(1);
        var other = HolderId.mount(RID + 1);
        gaps.forEach(gap -> pools.freeDataInto(other, gap));
        var recalled = new ArrayList<Long>();
        volume.afterTick = () -> volume.draft.take().sends().stream().filter(message -> message.getGiveBackSpace().getData())
                .forEach(message -> recalled.add(message.getRid()));
        assertThat(verdict()).isEqualTo(Verdict.AFTER_COMPACTION);
        assertThat(recalled).as("before the worker has asked for blocks").isEmpty();
        Extent.of(volume.followRound(0).getBlocksList()).forEach(range -> pools.dataShare(other)
                .within(range.start(), range.end(), Integer.MAX_VALUE).forEach(gap -> pools.returnData(other, gap)));
        assertThat(volume.write(1)).isOne();
        assertThat(verdict()).isEqualTo(Verdict.AFTER_COMPACTION);
        assertThat(recalled).contains(RID + 1);
    }

    @Test
    void chunks_that_a_round_has_not_emptied_give_way_to_others() {
        make("4+2", 1, 8);
        perforate(20, 0.4, 1);
        verdict();
        var first = volume.followRound(0);
        volume.followRound(first.getId());
        tick(70);
        assertThat(volume.followRound(0).getBlocksList()).isNotEmpty().doesNotContainAnyElementsOf(first.getBlocksList());
    }

    @ParameterizedTest
    @CsvSource({"2, 1, 4, 1", "2, 3, 9, 2", "4+2, 1, 8, 1", "4+2, 3, 12, 1"})
    void a_full_volume_with_a_reserve_is_rebuilt(String form, int machines, int disks, int reserve) {
        make(form, machines, disks);
        var outlook = order(volume.map.policy().toBuilder().setReservedDisks(reserve)).getCopiesReport().getOutlook();
        settle();
        assertThat(volume.totalBytes(Role.DATA)).isBetween(outlook.getDataBytes() - 4 * MIB, outlook.getDataBytes());
        volume.fill(1);
        volume.snapshot(false);
        for (int nr = 2; nr < 2 + reserve; nr++) {
            assertThat(verdict()).isEqualTo(Verdict.FITS);
            assertThat(isRebuiltWithout(nr)).isTrue();
        }
    }

    @Test
    void the_plan_of_a_conversion_says_how_many_rounds_it_takes() {
        make("2", 1, 7);
        volume.fill(0.85);
        volume.verifies = false;
        int planned = order(Code.parse("4+2").applyTo(CopyPolicy.newBuilder())).getCopiesReport().getOutlook().getConversionRounds();
        int rounds = 0;
        for (volume.settle(); volume.report().hasUnconvertedBytes() && rounds < 50; volume.settle()) {
            List.copyOf(volume.map.devices()).forEach(volume::verified);
            rounds++;
        }
        assertThat(rounds).isBetween(planned - 1, 2 * planned);
    }

    @Test
    void a_reserve_that_cannot_be_kept_is_refused() {
        make("2", 1, 3);
        volume.fill(0.9);
        assertThat(order(CopyPolicy.newBuilder().setReservedDisks(1)).getRefused().getWhy()).contains("too large for this reserve");
        assertThat(order(CopyPolicy.newBuilder().setReservedDisks(2)).getRefused().getWhy()).contains("reserve fewer");
        volume.snapshot(false);
        assertThat(order(CopyPolicy.newBuilder().setReservedDisks(1)).getRefused().getWhy()).contains("too large", "snapshots");
    }

    @Test
    void a_reserve_that_metadata_has_taken_on_a_full_volume_comes_back_when_files_are_deleted() {
        make("2", 3, 9);
        order(volume.map.policy().toBuilder().setReservedDisks(1));
        settle();
        var files = pools.dataFree().toList();
        volume.fill(1);
        volume.useMetadata(volume.totalBytes(Role.METADATA) / 2);
        settle();
        assertThat(verdict()).isNotEqualTo(Verdict.FITS);
        files.forEach(volume::delete);
        tick(30);
        settle();
        volume.fill(1);
        assertThat(verdict()).as("when the volume is full again").isEqualTo(Verdict.FITS);
    }

    @Test
    void a_reserve_for_which_snapshots_leave_no_room_is_refused() {
        make("2", 1, 3);
        perforate(2, 0.5, 1);
        volume.snapshot(false);
        settle();
        assertThat(order(CopyPolicy.newBuilder().setReservedDisks(1)).getRefused().getWhy()).contains("delete the snapshots");
        volume.deleteSnapshot(1);
        var accepted = order(CopyPolicy.newBuilder().setReservedDisks(1)).getCopiesReport().getOutlook();
        settle();
        assertThat(volume.totalBytes(Role.DATA)).isLessThanOrEqualTo(accepted.getDataBytes());
    }

    @ParameterizedTest
    @CsvSource({"2, 2, 256, true", "2, 2, 2, false", "4+2, 6, 256, true", "4+2, 6, 8, false", "2, 2, 2, true", "4+2, 7, 10, true"})
    void metadata_grows_into_the_space_of_deleted_files(String form, int disks, int fileBlocks, boolean snapshot) {
        make(form, 1, disks);
        perforate(fileBlocks, 0.5, 1);
        if (snapshot) {
            volume.snapshot(false);
        }
        long before = volume.totalBytes(Role.METADATA);
        volume.useMetadata(before * 2 / 3);
        settle();
        assertThat(volume.totalBytes(Role.METADATA)).isGreaterThan(2 * before - MIB);
    }
}
