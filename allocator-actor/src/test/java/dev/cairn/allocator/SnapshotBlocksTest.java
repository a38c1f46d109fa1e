package dev.cairn.allocator;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Extent;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Plays one history on pools that delete snapshots in slices, on pools that replay it, and on a bitmap for each snapshot.
class SnapshotBlocksTest {
    private static final int BLOCKS = 2000;
    private static final HolderId MOUNT = HolderId.mount(1);

    private final SpacePools sliced = new SpacePools(1000, 0, BLOCKS, 0);
    private final SpacePools replayed = new SpacePools(1000, 0, BLOCKS, 0);
    private final List<SpacePools> both = List.of(sliced, replayed);
    private final BitSet live = new BitSet();
    private final List<BitSet> snapshots = new ArrayList<>();

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4})
    void a_deletion_in_slices_ends_as_its_replay_does(int seed) {
        var random = new SplittableRandom(seed);
        both.forEach(pools -> pools.join(MOUNT));
        sliced.limitDeletions(3);
        int unfinished = 0;
        for (int step = 1; step <= 400; step++) {
            int changes = random.nextInt(10) == 0 ? 600 : 10;
            random.ints(changes, 0, BLOCKS - 4).forEach(block -> change(new Extent(block, 1 + random.nextInt(seed))));
            for (int left = snapshots.isEmpty() ? 0 : 3; left > 0; left--) {
                takeBack(random.nextInt(snapshots.size()), new Extent(random.nextInt(BLOCKS - 40), 40));
            }
            if (random.nextInt(6) >= snapshots.size()) {
                snapshots.add((BitSet) live.clone());
                both.forEach(SpacePools::createSnapshot);
            } else if (random.nextBoolean()) {
                int index = random.nextInt(snapshots.size());
                snapshots.remove(index);
                both.forEach(pools -> pools.deleteSnapshot(index));
            }
            sliced.reclaim(step % 40 == 0 ? Long.MAX_VALUE : random.nextInt(40));
            unfinished += sliced.dataSnapshots().isReclaiming() ? 1 : 0;
            compare(step % 40 == 0);
            compareFreedTogether(step % 16);
        }
        assertThat(unfinished).isGreaterThan(50);
    }

    private void change(Extent blocks) {
        if (sliced.dataFree().contains(blocks)) {
            live.set((int) blocks.start(), (int) blocks.end());
            both.forEach(pools -> pools.grant(MOUNT, List.of(), List.of(blocks)));
            both.forEach(pools -> pools.useData(MOUNT, blocks));
        } else if (live.nextClearBit((int) blocks.start()) >= blocks.end()) {
            live.clear((int) blocks.start(), (int) blocks.end());
            both.forEach(pools -> pools.freeDataInto(MOUNT, blocks));
            var freed = sliced.dataShare(MOUNT).toList();
            assertThat(replayed.dataShare(MOUNT).toList()).isEqualTo(freed);
            both.forEach(pools -> freed.forEach(extent -> pools.returnData(MOUNT, extent)));
        }
    }

    /// The snapshots between a block's death and its return count as having it.
    private void takeBack(int snapshot, Extent range) {
        var expected = new ExtentSet();
        IntStream.range((int) range.start(), (int) range.end()).filter(block -> snapshots.get(snapshot).get(block) && !live.get(block))
                .forEach(block -> expected.add(block, 1));
        for (var pools : both) {
            assertThat(pools.dataSnapshots().claimable(snapshot, range)).isEqualTo(expected.toList());
            expected.toList().forEach(pools.dataSnapshots()::revive);
        }
        for (var blocks : expected.toList()) {
            live.set((int) blocks.start(), (int) blocks.end());
            snapshots.subList(snapshot, snapshots.size()).forEach(later -> later.set((int) blocks.start(), (int) blocks.end()));
        }
    }

    private long usedWithout(int snapshot) {
        var used = (BitSet) live.clone();
        IntStream.range(0, snapshots.size()).filter(index -> index != snapshot).mapToObj(snapshots::get).forEach(used::or);
        return used.cardinality();
    }

    private void compare(boolean finished) {
        long free = BLOCKS - usedWithout(-1);
        assertThat(replayed.dataFree().blocks()).isEqualTo(free);
        assertThat(sliced.dataFree().blocks()).isBetween(finished ? free : 0, sliced.dataSnapshots().isFreeing() ? free - 1 : free);
        for (int index = 0; index < snapshots.size(); index++) {
            long unique = usedWithout(-1) - usedWithout(index);
            assertThat(replayed.dataSnapshots().uniqueBlocks(index)).isEqualTo(unique);
            assertThat(sliced.dataSnapshots().uniqueBlocks(index)).isBetween(finished ? unique : 0, unique);
            if (finished) {
                assertThat(sliced.dataSnapshots().store(index)).isEqualTo(replayed.dataSnapshots().store(index));
            }
        }
    }

    private void compareFreedTogether(int oldest) {
        long counted = 0;
        for (int newest = oldest; newest < snapshots.size(); newest++) {
            long next = 0;
            do {
                var page = sliced.dataSnapshots().countFreed(oldest, newest, next, 50);
                counted += page.blocks();
                next = page.nextBlock();
            } while (next != 0);
            var used = (BitSet) live.clone();
            snapshots.subList(0, oldest).forEach(used::or);
            snapshots.subList(newest + 1, snapshots.size()).forEach(used::or);
            assertThat(counted).isEqualTo(usedWithout(-1) - used.cardinality());
        }
    }
}
