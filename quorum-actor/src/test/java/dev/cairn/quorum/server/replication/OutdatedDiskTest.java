package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.RID;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A verification of large disks takes days, so repair must not wait for one again and again.
class OutdatedDiskTest {
    private static final int ABSENT = 4;
    private static final int TARGET = 2;

    private static PlacedVolume filled(String code, long diskBytes) {
        return filled(code, diskBytes, "abbcc");
    }

    private static PlacedVolume filled(String code, long diskBytes, String machines) {
        var volume = new PlacedVolume(diskBytes);
        machines.chars().forEach(machine -> volume.add(Character.toString(machine), diskBytes));
        volume.order(ManageCopies.newBuilder().setPolicy(Code.parse(code).applyTo(CopyPolicy.newBuilder())));
        volume.settle();
        volume.fill(0.85);
        volume.verifies = false;
        volume.setOut(ABSENT, true);
        return volume;
    }

    private static void miss(PlacedVolume volume, Chunk chunk, int deviceNr, List<Extent> blocks) {
        chunk.copies().stream().filter(copy -> copy.device() == deviceNr)
                .forEach(copy -> volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(copy, blocks))));
    }

    private static List<Extent> everyOtherBlock(Chunk chunk, int count) {
        return LongStream.range(0, count).mapToObj(i -> new Extent(chunk.blocks().start() + 2 * i, 1)).toList();
    }

    @ParameterizedTest
    @ValueSource(strings = {"4+2", "3"})
    void beside_an_absent_disk_it_is_filled_between_two_verifications(String code) {
        var volume = filled(code, GIB);
        volume.maps.markOutdated(volume.draft, TARGET);
        List.copyOf(volume.map.chunks(Role.DATA)).forEach(chunk -> miss(volume, chunk, TARGET, List.of(chunk.blocks())));
        volume.plan();
        assertThat(volume.runJob()).isFalse();

        List.copyOf(volume.map.devices()).forEach(volume::verified);
        for (int tick = 0; tick < 100; tick++) {
            volume.tick();
            runUnconfirmedJob(volume);
        }
        assertThat(volume.map.missing().keySet()).noneMatch(copy -> copy.device() == TARGET);
        assertThat(volume.map.device(TARGET).getVerifyAll()).isTrue();
        assertThat(volume.map.device(TARGET).getVerifyVersion()).isPositive();
    }

    @ParameterizedTest
    @ValueSource(strings = {"2+2", "3"})
    void partners_whose_passes_end_one_after_another_are_verified_at_most_twice(String code) {
        var volume = filled(code, GIB, "aabbbccc");
        volume.maps.markOutdated(volume.draft, TARGET);
        List.copyOf(volume.map.chunks(Role.DATA)).forEach(chunk -> miss(volume, chunk, TARGET, List.of(chunk.blocks())));
        var passes = new ArrayList<Integer>();
        for (int round = 0; round < 100; round++) {
            for (int tick = 0; tick < 4 || runUnconfirmedJob(volume); tick++) {
                volume.tick();
            }
            volume.map.devices().stream().filter(device -> device.getVerifyVersion() != 0)
                    .min(Comparator.comparingLong(VolumeDevice::getVerifyVersion)).ifPresent(device -> {
                        passes.add(device.getNr());
                        volume.verified(device);
                    });
        }
        assertThat(volume.map.missing().keySet()).noneMatch(copy -> copy.device() == TARGET);
        assertThat(passes).allSatisfy(nr -> assertThat(Collections.frequency(passes, nr)).as("in %s", passes).isLessThanOrEqualTo(2));
    }

    /// No cross-check succeeds without the absent copy.
    private static boolean runUnconfirmedJob(PlacedVolume volume) {
        var job = volume.copies.claim(RID, List.of(), volume.nowNanos);
        job.ifPresent(one -> volume.copies.ended(volume.draft, RID, CopyJobEnded.newBuilder().setId(one.getId())
                .addAllCopied(one.getTarget().getBlocksList()).addAllUnconfirmed(one.getTarget().getBlocksList()).build(),
                volume.nowNanos));
        return job.isPresent();
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void its_replica_counts_when_the_only_holder_is_given_up(int position) {
        var volume = filled("3", GIB);
        var chunk = volume.map.chunks(Role.DATA).stream().filter(one -> one.isOn(ABSENT)).findFirst().orElseThrow();
        var block = new Extent(chunk.blocks().start(), 1);
        var present = chunk.copies().stream().filter(volume.map::isIn).toList();
        var image = present.get(position);
        volume.maps.markOutdated(volume.draft, image.device());
        present.forEach(copy -> miss(volume, chunk, copy.device(), List.of(block)));

        volume.order(ManageCopies.newBuilder().addRemove(ABSENT).setForce(true));
        volume.plan();

        assertThat(present).filteredOn(copy -> !volume.map.missesAny(copy, block)).containsExactly(image);
    }

    @Test
    void what_an_absent_disk_misses_holds_up_no_repair_of_another() {
        var volume = filled("3", 500 * GIB);
        var chunks = volume.map.chunks(Role.DATA).stream()
                .filter(chunk -> chunk.isOn(ABSENT) && chunk.isOn(TARGET) && chunk.blocks().count() > 32_000).limit(150).toList();
        chunks.forEach(chunk -> miss(volume, chunk, ABSENT, everyOtherBlock(chunk, 7_000)));
        assertThat(volume.map.missing()).hasSizeGreaterThan(MapDesk.ALL_EXTENTS_MAX / 16_000);
        // A sweep splits a missing set like this at the gaps between files.
        miss(volume, chunks.getFirst(), TARGET, everyOtherBlock(chunks.getFirst(), 16_000));
        volume.plan();
        assertThat(volume.runJob()).isTrue();
    }
}
