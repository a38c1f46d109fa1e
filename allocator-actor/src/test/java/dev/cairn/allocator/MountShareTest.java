package dev.cairn.allocator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.Extent;
import dev.cairn.proto.Space;
import dev.cairn.proto.SpaceReport;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.LongStream;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MountShareTest {
    private static void supply(MountShare share, Extent... data) {
        share.take(new AllocatorEffect.Supply(List.of(), List.of(data), SpaceTerms.NONE, false));
    }

    private static List<Extent> takeAllData(MountShare share) {
        var all = new ExtentSet();
        for (Extent extent; (extent = share.reserveData(1 << 20, 0, 0, 0)) != null; ) all.add(extent);
        return all.toList();
    }

    @Test
    void fragments_go_back_to_the_server_and_long_extents_stay() {
        var share = new MountShare();
        supply(share, new Extent(10_000, 500));
        for (int i = 1; i <= 2000; i++) supply(share, new Extent(2 * i, 1));
        assertThat(share.takeDataSurplus()).hasSize(2000);
        assertThat(takeAllData(share)).containsExactly(new Extent(10_000, 500));
    }

    @ParameterizedTest
    @ValueSource(ints = {2, 4, 8})
    void with_parity_sectors_with_committed_blocks_are_used_last_and_no_block_is_lost(int k) {
        var share = new MountShare(new Stripes(_ -> null, _ -> 0), _ -> k);
        supply(share, new Extent(1001, 20_000));
        var committed = new ExtentSet(List.of(new Extent(0, 1001), new Extent(21_001, 99)));
        var free = new ExtentSet(List.of(new Extent(1001, 20_000)));
        var random = new SplittableRandom(k);
        long[] goals = new long[3];
        while (!free.isEmpty()) {
            int file = random.nextInt(goals.length);
            int count = random.nextInt(1, 20);
            var got = file == 0 ? share.reserveReplacement(count, goals[file]) : share.reserveData(count, goals[file], 0, 150L * file);
            if (committed.overlaps(got.start() / k * k, k) || committed.overlaps((got.end() - 1) / k * k, k)) {
                assertThat(free.longestRun()).as("room elsewhere").isLessThan(2L * k - 1);
            }
            if (random.nextInt(10) == 0) {
                share.returnData(got);
                continue;
            }
            share.referData(got);
            free.remove(got);
            goals[file] = got.end();
            if (random.nextBoolean()) share.takeReferred().forEach(committed::add);
            assertThat(share.dataBlocks()).isEqualTo(free.blocks());
        }
    }

    @Test
    void a_rolled_back_attempt_leaves_the_share_as_it_was() {
        var share = new MountShare();
        supply(share, new Extent(1000, 4096));
        var first = share.reserveData(10, 0, 0, 0);
        var second = share.reserveData(10, first.end(), 0, 0);
        assertThat(second.start()).isEqualTo(first.end());
        share.returnData(second);
        share.returnData(first);
        assertThatThrownBy(() -> share.returnData(first)).isInstanceOf(IllegalStateException.class);
        assertThatThrownBy(() -> share.referData(first)).isInstanceOf(IllegalStateException.class);
        assertThat(takeAllData(share)).containsExactly(new Extent(1000, 4096));
    }

    @Test
    void files_that_are_streamed_at_once_lie_in_few_extents_each() {
        var share = new MountShare();
        supply(share, new Extent(1000, 65_536));
        long[] goals = new long[3];
        int[] extents = new int[goals.length];
        for (int round = 0; round < 60; round++)
            for (int file = 0; file < goals.length; file++)
                for (long left = 256; left > 0; ) {
                    var got = share.reserveData(left, goals[file], 0, 0);
                    if (got.start() != goals[file]) extents[file]++;
                    goals[file] = got.end();
                    left -= got.count();
                }
        for (int count : extents) assertThat(count).isLessThan(6);
        // Small files stay together: they have no use for room.
        long end = share.reserveData(1, 0, 0, 0).end();
        assertThat(share.reserveData(4, end, 0, 0).start()).isEqualTo(end);
    }

    @Test
    void files_that_grow_block_by_block_have_room_of_their_own() {
        var share = new MountShare();
        supply(share, new Extent(1000, 65_536));
        long[] goals = new long[3];
        int[] extents = new int[goals.length];
        for (int block = 0; block < 10_000; block++)
            for (int file = 0; file < goals.length; file++) {
                var got = share.reserveData(1, goals[file], 0, block < 2 ? 0 : Math.min(block, 2048));
                if (got.start() != goals[file]) extents[file]++;
                goals[file] = got.end();
            }
        for (int count : extents) assertThat(count).isLessThan(20);
        long left = 65_536 - 30_000;
        assertThat(share.dataBlocks()).isEqualTo(left);
        // Room is nobody's property: the last block is for whoever comes.
        for (long taken = 0; taken < left; taken++) assertThat(share.reserveData(1, 0, 0, 0)).isNotNull();
        assertThat(share.reserveData(1, 0, 0, 0)).isNull();
    }

    // A refill comes when a commit has ended: what is fast finds little in hand by then.
    @ParameterizedTest
    @ValueSource(ints = {2, 3, 8, 20})
    void files_that_grow_faster_than_refills_come_lie_in_few_extents_as_well(int files) {
        var share = new MountShare();
        long granted = 1000;
        long[] goals = new long[files];
        int extents = 0, blocks = 100_000;
        for (int n = 0; n < blocks; n++) {
            if (share.dataBlocks() == 0) {
                supply(share, new Extent(granted, 10_000));
                granted += 20_000;
            }
            int file = n % files;
            var got = share.reserveData(1, goals[file], 0, Math.min(n / files, 2048));
            if (got.start() != goals[file]) extents++;
            goals[file] = got.end();
        }
        assertThat(extents).isLessThan(files * blocks / 300);
    }

    @Test
    void parts_of_a_region_meet_in_whatever_order_they_come() {
        var share = new MountShare();
        supply(share, new Extent(1000, 4096));
        var middle = share.reserveData(10, 0, 40, 50);
        var other = share.reserveData(10, 0, 0, 0);
        assertThat(share.reserveData(5, middle.start() - 40, 0, 0).start()).isEqualTo(middle.start() - 40);
        assertThat(share.reserveData(50, middle.end(), 0, 0)).isEqualTo(new Extent(middle.end(), 50));
        assertThat(share.reserveData(35, middle.start() - 35, 0, 0)).isEqualTo(new Extent(middle.start() - 35, 35));
        assertThat(other.start() < middle.start() - 40 || other.start() >= middle.end() + 50).isTrue();
    }

    /// Granted less reported is what the mount has, in hand or out with an attempt, a transaction or a commit.
    @RepeatedTest(50)
    void agrees_with_the_server(RepetitionInfo run) {
        var random = new SplittableRandom(run.getCurrentRepetition());
        var pools = new SpacePools(4096, 2, 65536, 1);
        var holder = HolderId.mount(7);
        pools.join(holder);
        var share = new MountShare();
        var reserved = new ArrayList<Extent>();
        for (int step = 0; step < 300; step++) {
            switch (random.nextInt(6)) {
                case 0 -> {
                    var metadata = pools.chooseMetadata(random.nextInt(40), 4);
                    var data = pools.chooseData(holder, random.nextInt(400), 4, 0);
                    pools.grant(holder, metadata, data);
                    share.take(new AllocatorEffect.Supply(metadata, data, SpaceTerms.NONE, false));
                }
                case 1, 2 -> {
                    var extent = share.reserveData(1 + random.nextInt(60), random.nextInt(65536), random.nextInt(2) * random.nextInt(100),
                            random.nextInt(2) * random.nextInt(200));
                    if (extent != null) reserved.add(extent);
                }
                case 3 -> {
                    if (!reserved.isEmpty()) share.referData(reserved.removeLast());
                }
                case 4 -> {
                    if (!reserved.isEmpty()) share.returnData(reserved.removeFirst());
                }
                default -> {
                    share.takeReferred().forEach(extent -> pools.useData(holder, extent));
                    var run_ = share.takeMetadata(random.nextInt(20));
                    if (run_ != null) {
                        long used = random.nextLong(Extent.blocks(run_) + 1);
                        share.returnMetadata(run_, used);
                        run_.stream().flatMapToLong(extent -> LongStream.range(extent.start(), extent.end())).limit(used)
                                .forEach(block -> pools.useMetadata(holder, new Extent(block, 1)));
                    }
                }
            }
            assertThat(share.dataBlocks() + share.dataBlocksInUse()).isEqualTo(pools.dataShare(holder).blocks());
            assertThat(share.metadataBlocks()).isEqualTo(pools.metadataShare(holder).blocks());
        }
        reserved.forEach(share::returnData);
        share.takeReferred().forEach(extent -> pools.useData(holder, extent));
        assertThat(takeAllData(share)).isEqualTo(pools.dataShare(holder).toList());
        assertThat(share.takeMetadata(share.metadataBlocks() + 1)).isNull();
        assertThat(new ExtentSet(share.takeMetadata(share.metadataBlocks()))).isEqualTo(pools.metadataShare(holder));
    }

    @Test
    void df_counts_what_another_mount_has_freed_beyond_its_target_and_its_own_blocks_once() {
        // The target is 1000. This mount holds 3000 blocks, and another one 9000.
        var report = SpaceReport.newBuilder().setDataSurplus(10_000).setData(Space.newBuilder().setTotal(16_000).setFree(4000).setHeld(12_000));
        var share = new MountShare();
        share.take(new AllocatorEffect.Supply(List.of(), List.of(new Extent(100, 3000)),
                new SpaceTerms(report.build(), false, false, false, SpaceTerms.Shortage.AWAIT_COMMIT, 0, 0, 0, 0, true, 0, 0), false));
        assertThat(share.report().getData().getFree()).isEqualTo(15_000);
        assertThat(share.report().getData().getHeld()).isEqualTo(1000);
    }
}
