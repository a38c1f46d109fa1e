package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.RID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.map.MapPages;
import dev.cairn.replication.planner.Spread;
import java.lang.management.ManagementFactory;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The server of a machine with 18 disks of 16 TB, 85 % full, with `-Dcairn.extents` free extents. It prints the CPU times
/// of docs/reference/timings.md, and asserts sizes.
@Tag("slow")
@Tag("background")
class FreeExtentsTest {
    private static final long DISK_BYTES = 16_000_000_000_000L;
    private static final long EXTENTS = Long.getLong("cairn.extents", 2_000_000);
    /// Only a measurement needs medians.
    private static final int REPEATS = System.getProperty("cairn.extents") == null ? 2 : 20;
    private static final HolderId MOUNT = HolderId.mount(RID);

    private final PlacedVolume volume = new PlacedVolume(DISK_BYTES);
    private final SplittableRandom random = new SplittableRandom(1);

    private static void measure(String what, int times, Runnable step) {
        var clock = ManagementFactory.getThreadMXBean();
        var nanos = new long[times];
        for (int i = 0; i < times; i++) {
            long start = clock.getCurrentThreadCpuTime();
            step.run();
            nanos[i] = clock.getCurrentThreadCpuTime() - start;
        }
        Arrays.sort(nanos);
        System.out.printf("%-40s median %7.1f ms, longest %7.1f ms%n", what, nanos[times / 2] / 1e6, nanos[times - 1] / 1e6);
    }

    /// @param reachedPercent how full the volume has once been
    private void age(int reachedPercent) {
        var pools = volume.state.pools();
        long period = pools.dataFree().blocks() * reachedPercent / 100 / EXTENTS;
        var reached = new ExtentSet(pools.dataFree().toList()).takeLowest(period * EXTENTS);
        pools.grant(MOUNT, List.of(), reached);
        for (var blocks : reached) {
            for (long at = blocks.start(); at + period <= blocks.end(); at += period) {
                long gap = 1 + random.nextLong(2 * period * (reachedPercent - 85) / reachedPercent);
                pools.returnData(MOUNT, new Extent(at, gap));
                pools.useData(MOUNT, new Extent(at + gap, period - gap));
            }
        }
    }

    private void freeScatteredBlocks(int count) {
        var pools = volume.state.pools();
        for (int freed = 0; freed < count; ) {
            var block = new Extent(random.nextLong(pools.dataFree().end()), 1);
            if (pools.dataIsUsed(block)) {
                pools.freeDataInto(MOUNT, block);
                freed++;
            }
        }
        pools.dataShare(MOUNT).toList().forEach(blocks -> pools.returnData(MOUNT, blocks));
    }

    @ParameterizedTest
    @CsvSource({"2, 92", "4+2, 92", "4+2, 100"})
    void aRebuildKeepsEntriesAndTheMapSmall(String form, int reachedPercent) {
        for (int disk = 1; disk < 18; disk++) {
            volume.add("a", DISK_BYTES);
        }
        volume.order(ManageCopies.newBuilder().setPolicy(Code.parse(form).applyTo(CopyPolicy.newBuilder())));
        measure("a tick that lays out new disks", 50, volume::tick);
        volume.settle();
        age(reachedPercent);
        var pools = volume.state.pools();
        System.out.printf("%s, once %d %% full: %d free extents%n", form, reachedPercent, pools.dataFree().extents());
        measure("1000 scattered extents are freed", REPEATS, () -> freeScatteredBlocks(1000));
        measure("a checkpoint", 5, () -> assertThat(volume.state.snapshot().getSerializedSize()).isLessThan((int) (8 * EXTENTS)));
        volume.followRound(0);
        measure("a tick that plans compaction", 100, volume::tick);
        measure("a refill", REPEATS, () -> assertThat(volume.draft.dataChoice.choose(RID, 0, 512)).isNotEmpty());
        int snapshot = volume.snapshot(false);
        freeScatteredBlocks(1000 * REPEATS);
        pools.limitDeletions(0);
        volume.deleteSnapshot(snapshot);
        measure("a slice of a snapshot's deletion", 5, () -> pools.reclaim(4096));
        volume.setOut(5, true);
        volume.nowNanos += Spread.REBUILD_AFTER.toNanos();
        volume.tickBytesMax = 0;
        measure("a tick that plans the rebuild", 30, volume::tick);
        measure("the count for status", Math.min(5, REPEATS), volume::report);
        measure("a refill while degraded", REPEATS, () -> volume.draft.dataChoice.choose(RID, 0, 512));
        measure("a copy job is claimed and ended", 5 * REPEATS, volume::runJob);
        volume.draft.take();
        measure("a tick during the rebuild", REPEATS, volume::tick);
        measure("a page of the map", 3, () -> assertThat(MapPages.page(volume.map, 0, MapPages.PAGE_ENTRIES).getSerializedSize())
                .isLessThan(400_000));
        int mapBytes = volume.map.toMessage().getSerializedSize();
        System.out.printf("largest entry %d bytes; map of %d chunks, %d bytes; %d bytes rebuilt%n", volume.tickBytesMax,
                volume.map.chunkCount(), mapBytes, volume.copies.copiedBytes());
        assertThat(volume.tickBytesMax).isLessThan(2 * MIB);
        assertThat((long) mapBytes).isLessThan(4 * MIB);
        if (reachedPercent == 100) {
            emptyChunksOfRound(40);
            volume.plan();
            volume.runJob();
        }
        assertThat(volume.copies.copiedBytes()).isPositive();
        assertThat(bytesWithNewCopies()).as("free chunks are used for the rebuild").isPositive();
    }

    /// Deletes what a compactor would move.
    private void emptyChunksOfRound(int count) {
        var pools = volume.state.pools();
        var round = Extent.of(volume.followRound(0).getBlocksList());
        assertThat(round).as("compaction makes room for the rebuild").hasSizeGreaterThan(count);
        for (var chunk : round.subList(0, count)) {
            pools.dataFree().outside(chunk).stream().filter(pools::dataIsUsed).forEach(blocks -> pools.freeDataInto(MOUNT, blocks));
        }
        pools.dataShare(MOUNT).toList().forEach(blocks -> pools.returnData(MOUNT, blocks));
    }

    private long bytesWithNewCopies() {
        int width = Spread.code(volume.map.policy()).width();
        return volume.bytesOf(Role.DATA, chunk -> chunk.isOn(5) && volume.map.copiesIn(chunk).size() == width);
    }

    @Test
    void theCountOfScatteredMissedWritesIsNeverTooLowAndBecomesExact() {
        var small = new PlacedVolume(PlacedVolume.GIB);
        int absent = small.add("b", PlacedVolume.GIB);
        small.settle();
        small.fill(0.5);
        small.setOut(absent, true);
        var missed = ChunkMapDelta.newBuilder();
        for (int nr = 0; nr < 10_000; nr++) {
            var block = new Extent(2L * nr, 1);
            small.map.chunkAt(Role.DATA, block.start()).copies().stream().filter(copy -> copy.device() == absent)
                    .forEach(copy -> missed.addMissed(ChunkMap.message(copy, List.of(block))));
            if (nr % 2 == 0) {
                small.state.pools().freeDataInto(MOUNT, block);
                small.state.pools().returnData(MOUNT, block);
            }
        }
        small.maps.change(small.draft, missed);
        var counts = Stream.generate(() -> small.report().getDevices(1).getMissingBytes() / Role.DATA.blockBytes()).limit(6).toList();
        assertThat(counts.subList(0, 2)).allMatch(blocks -> blocks > 5000 && blocks <= 10_000);
        assertThat(counts.subList(2, 6)).containsOnly(5000L);
    }
}
