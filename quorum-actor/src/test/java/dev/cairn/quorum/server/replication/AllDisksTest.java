package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.MountShare;
import dev.cairn.allocator.SpaceTerms;
import dev.cairn.allocator.Stripes;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeDevice.Medium;
import dev.cairn.replication.io.WriteLatencies;
import dev.cairn.replication.map.ShareLocality;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// Streams go to all disks, and metadata to the fast ones.
class AllDisksTest {
    /// @param machines a letter for each disk after the first, and a space between those that come at different times
    private static PlacedVolume volume(long diskBytes, String machines) {
        var volume = new PlacedVolume(diskBytes);
        for (var group : machines.split(" ", -1)) {
            group.chars().forEach(name -> volume.add(Character.toString(name), diskBytes));
            volume.settle();
        }
        return volume;
    }

    @ParameterizedTest
    @ValueSource(strings = {"aaaaa", "a bb cc"})
    void aStreamFarShorterThanAChunkUsesSixDisksAlike(String machines) {
        assertThat(streamedMibByDevice(machines, new WriteLatencies()).values()).hasSize(6)
                .allSatisfy(mib -> assertThat(mib).isBetween(64, 96));
    }

    @Test
    void aBusyMachineGetsFewerStripesUntilItHasRecovered() {
        var latencies = new WriteLatencies();
        var disks = volume(16_000 * GIB, "a bb cc").map.devices().stream().filter(device -> device.getNodeId().endsWith("b")).toList();
        IntStream.range(0, 100).forEach(_ -> disks.forEach(disk -> latencies.record(disk.getNr(), 200_000_000)));
        var busy = streamedMibByDevice("a bb cc", latencies);
        assertThat(disks).hasSize(2).allSatisfy(disk -> assertThat(busy.get(disk.getNr())).as("of a fair 80").isBetween(16, 68));

        IntStream.range(0, 300).forEach(_ -> disks.forEach(disk -> latencies.record(disk.getNr(), 100_000)));
        assertThat(streamedMibByDevice("a bb cc", latencies).values()).allSatisfy(mib -> assertThat(mib).isBetween(72, 88));
    }

    private static Map<Integer, Integer> streamedMibByDevice(String machines, WriteLatencies latencies) {
        var volume = volume(16_000 * GIB, machines);
        var share = refilledShare(volume, latencies);
        var mibByDevice = new TreeMap<Integer, Integer>();
        long goal = 0;
        int extents = 0;
        for (int mib = 0; mib < 240; mib++) {
            var blocks = share.reserveData(256, goal, 0, Math.min(256L * mib, 2048));
            extents += blocks.start() == goal ? 0 : 1;
            goal = blocks.end();
            volume.map.chunkAt(Role.DATA, blocks.start()).copies().forEach(copy -> mibByDevice.merge(copy.device(), 1, Integer::sum));
        }
        assertThat(extents).isLessThan(64);
        return mibByDevice;
    }

    /// Reserves as `fallocate` does, and returns the extents.
    private static List<Extent> allocate(MountShare share, long blocks, long wantedBlocks) {
        var extents = new ArrayList<Extent>();
        for (long done = 0; done < blocks; done += extents.getLast().count()) {
            share.want(wantedBlocks - done);
            long count = Math.min(wantedBlocks - done, share.dataBlocks());
            extents.add(share.reserveData(count, extents.isEmpty() ? 0 : extents.getLast().end(), 0, 0));
        }
        return extents;
    }

    private static MountShare refilledShare(PlacedVolume volume, WriteLatencies latencies) {
        var share = new MountShare(new Stripes(volume.map::stripedChunkAt, latencies::meanNanos), _ -> 1);
        share.take(new AllocatorEffect.Supply(List.of(), volume.draft.dataChoice.choose(PlacedVolume.RID, 0, 512), share.terms(), false));
        return share;
    }

    @Test
    void aFallocateUsesSixDisksAlikeAndTakesExactlyItsBlocks() {
        var volume = volume(16_000 * GIB, "aaaaa");
        var share = refilledShare(volume, new WriteLatencies());
        // No real volume gives block 0 to a mount.
        share.reserveData(1, 0, 0, 0);
        long inHand = share.dataBlocks();

        var extents = allocate(share, 48 * 256 + 1, 48 * 256 + 1);

        var blocksByDevice = new TreeMap<Integer, Long>();
        extents.forEach(blocks -> volume.map.chunkAt(Role.DATA, blocks.start()).copies()
                .forEach(copy -> blocksByDevice.merge(copy.device(), blocks.count(), Long::sum)));
        assertThat(blocksByDevice.values()).hasSize(6).allSatisfy(blocks -> assertThat(blocks / 256).isBetween(12L, 20L));
        assertThat(extents).hasSizeLessThanOrEqualTo(14);
        assertThat(inHand - share.dataBlocks()).isEqualTo(48 * 256 + 1);
    }

    @Test
    void aFallocateOnAnAgedVolumeLeavesNoShortExtentsBehind() {
        var volume = volume(16_000 * GIB, "aaaaa");
        long first = (volume.draft.dataChoice.choose(PlacedVolume.RID, 0, 512).getFirst().start() / Stripes.BLOCKS + 1) * Stripes.BLOCKS;
        var gaps = LongStream.range(0, 16).mapToObj(nr -> new Extent(first + 2 * nr * Stripes.BLOCKS, Stripes.BLOCKS + 200)).toList();
        var share = new MountShare(new Stripes(volume.map::stripedChunkAt, _ -> 0), _ -> 1);
        share.take(new AllocatorEffect.Supply(List.of(), gaps, share.terms(), false));

        assertThat(allocate(share, Extent.blocks(gaps), Extent.blocks(gaps))).containsExactlyInAnyOrderElementsOf(gaps);
    }

    @Test
    void aHugeFallocateGetsLongStripesAndEveryBlockOfTheShare() {
        var share = refilledShare(volume(16_000 * GIB, "aaaaa"), new WriteLatencies());
        long inHand = share.dataBlocks();

        var extents = allocate(share, inHand, 1L << 30);

        assertThat(Extent.blocks(extents)).isEqualTo(inHand);
        assertThat(extents).hasSizeLessThanOrEqualTo(32);
    }

    @Test
    void aMountExchangesBlocksWithoutALocalReplicaAndSoonStopsTryingInVain() {
        var volume = volume(2 * GIB, "b c");
        var byLocality = volume.map.chunks(Role.DATA).stream().collect(Collectors.partitioningBy(chunk -> chunk.isOn(0)));
        var remote = byLocality.get(false).getFirst().blocks();
        var local = byLocality.get(true).getFirst().blocks();
        var terms = new SpaceTerms(volume.state.report(), false, false, false, SpaceTerms.Shortage.AWAIT_COMMIT, 0, 0, 0, 0, true, 0, 0);
        var share = new MountShare();
        share.take(new AllocatorEffect.Supply(List.of(), List.of(local, remote), terms, false));
        var locality = new ShareLocality(volume.map.device(0).getNodeId(), 0);
        var withoutDisks = new ShareLocality("witness", 0);
        int exchanges = 0;
        for (long nanos = 0; nanos < Duration.ofHours(1).toNanos(); nanos += Duration.ofSeconds(1).toNanos()) {
            assertThat(withoutDisks.check(share, volume.map, nanos)).isFalse();
            if (locality.check(share, volume.map, nanos)) {
                exchanges++;
                var written = share.reserveData(1, remote.start(), 0, 0);
                assertThat(share.takeDataSurplus()).containsExactly(new Extent(written.end(), remote.count() - 1));
                remote = new Extent(written.end(), remote.count() - 1);
                share.take(new AllocatorEffect.Supply(List.of(), List.of(remote), terms, true));
            }
        }
        assertThat(exchanges).isBetween(2, 8);

        volume.map.chunkAt(Role.DATA, remote.start()).copies().forEach(copy -> volume.setOut(copy.device(), true));
        assertThat(withoutDisks.check(share, volume.map, Duration.ofHours(2).toNanos())).as("a write would wait").isTrue();
    }

    /// As after a recovery from one machine's disks, where the first refill comes before those are in.
    @ParameterizedTest
    @CsvSource({"256, true", "256, false", "16000000, true", "16000000, false"})
    void aMachineThatIsAloneGetsOnlyBlocksThatItCanWrite(long diskMib, boolean ownDisksAreIn) {
        var volume = volume(diskMib * MIB, "abbccdd");
        for (var machine : List.of("a", "b", "c", "d")) {
            long rid = machine.charAt(0);
            volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(rid).setNodeId(machine)));
            List.copyOf(volume.map.devices())
                    .forEach(disk -> volume.setOut(disk.getNr(), !ownDisksAreIn || !disk.getNodeId().equals(machine)));
            var grant = volume.draft.refill(rid, true, true, 0);
            Map.of(Role.DATA, grant.getDataList(), Role.METADATA, grant.getMetadataList()).forEach((space, granted) ->
                    assertThat(Extent.of(granted)).flatMap(blocks -> volume.map.chunks(space, blocks)).isNotEmpty().allMatch(chunk ->
                            chunk.copies().stream().anyMatch(copy -> volume.map.device(copy.device()).getNodeId().equals(machine))));
        }
    }

    private static int addSsd(PlacedVolume volume, long bytes) {
        int ssd = volume.add("a", bytes);
        var change = ChunkMapDelta.newBuilder();
        volume.map.devices().forEach(one -> change.addDevices(one.toBuilder().setMedium(one.getNr() == ssd ? Medium.SSD : Medium.HDD)));
        volume.maps.change(volume.draft, change);
        volume.settle();
        return ssd;
    }

    @ParameterizedTest
    @ValueSource(strings = {"aaa", "abbcc"})
    void metadataGoesToAnSsdUnlessTheOperatorNamesAnotherDisk(String machines) {
        var volume = volume(2 * GIB, machines);
        volume.useMetadata(10 * MIB);
        volume.fill(0.2);
        int ssd = addSsd(volume, GIB);
        assertThat(volume.map.chunks(Role.METADATA)).allMatch(chunk -> chunk.isOn(ssd));

        volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().addMetadataDevices(2)));
        volume.settle();
        assertThat(volume.map.chunks(Role.METADATA)).allMatch(chunk -> chunk.isOn(2) && chunk.copies().size() == 3);
        assertThat(volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().addMetadataDevices(99))).getRefused().getWhy())
                .contains("no device 99");
    }

    @Test
    void aSmallSsdGetsTheMetadataThatIsInUse() {
        var volume = volume(2 * GIB, "abb");
        volume.useMetadata(10 * MIB);
        int ssd = addSsd(volume, 100 * MIB);

        assertThat(volume.map.chunks(Role.METADATA))
                .allMatch(chunk -> chunk.isOn(ssd) || volume.state.pools().isFree(Role.METADATA, chunk.blocks()));
    }

    @ParameterizedTest
    @ValueSource(longs = {100, 16_000})
    void aLargeFallocateGetsManyRefillsAtOnceUnlessOthersCouldMissThem(long diskGib) {
        var volume = volume(diskGib * GIB, "aa");
        var share = new MountShare();
        share.want(Long.MAX_VALUE);
        var granted = volume.draft.refill(PlacedVolume.RID, false, true, share.takeDataWanted()).getDataList();
        assertThat(Extent.blocks(Extent.of(granted)) * Role.DATA.blockBytes()).isEqualTo(diskGib == 100 ? GIB : 16 * GIB);
        assertThat(share.takeDataWanted()).isZero();
    }
}
