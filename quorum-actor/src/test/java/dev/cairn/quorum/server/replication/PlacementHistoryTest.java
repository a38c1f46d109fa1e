package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static dev.cairn.quorum.server.replication.PlacementTest.assertAtItsBest;
import static dev.cairn.quorum.server.replication.PlacementTest.waitForRebuild;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.planner.Placement;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Random histories of a volume with replicas.
@Tag("slow")
@Tag("background")
class PlacementHistoryTest {
    static LongStream seeds() {
        return TestSeeds.chosenOr(0, Integer.getInteger("cairn.placement.seeds", 6) - 1).asLongStream();
    }

    private static boolean isAtRest(PlacedVolume volume) {
        return Placement.plan(volume.map, volume.state.pools(), volume.nowNanos / 1_000_000_000).isEmpty();
    }

    @Test
    void metadata_does_not_wait_for_the_room_of_moves_that_cannot_end() {
        var volume = new PlacedVolume(GIB);
        volume.useMetadata(32 * MIB);
        volume.settle();
        volume.setOut(0, true);
        waitForRebuild(volume);
        volume.add("b", 1718 * MIB);
        volume.settle();
        volume.useMetadata(39 * MIB);
        volume.add("d", 1603 * MIB);
        volume.settle();
        volume.fill(0.7);
        volume.useMetadata(45 * MIB);
        volume.settle();
        for (var machine : List.of("a", "c")) {
            volume.add(machine, 1500 * MIB);
            volume.settle();
        }
        volume.useMetadata(60 * MIB);
        volume.settle();

        assertThat(Placement.isMetadataTight(volume.state.pools())).isFalse();
    }

    @Test
    void a_removal_does_not_fit_if_the_metadata_leaves_no_room_for_one_chunk_of_data() {
        var volume = new PlacedVolume(GIB);
        volume.useMetadata(106 * MIB);
        volume.add("b", GIB);
        volume.settle();
        volume.add("b", volume.totalBytes(Role.METADATA) + 6 * MIB);
        volume.settle();

        assertThat(volume.order(ManageCopies.newBuilder().addRemove(2)).getRefused().getWhy()).contains("the copies would not fit");
    }

    @Tag("simulation")
    @ParameterizedTest
    @MethodSource("seeds")
    void unequal_disks_come_and_die_and_go_and_the_map_comes_to_rest(long seed) {
        var random = new Random(seed);
        var volume = new PlacedVolume(GIB);
        boolean written = false;
        for (int i = 0; i < 14; i++) {
            var devices = volume.map.devices().stream().filter(device -> !device.getRemoving()).toList();
            var device = devices.get(random.nextInt(devices.size()));
            var before = volume.report();
            boolean promised = false;
            int event = random.nextInt(8);
            written |= event == 3 || event == 4;
            switch (event) {
                case 0, 1, 2 -> volume.add("abcde".substring(random.nextInt(5)).substring(0, 1), random.nextLong(300, 3000) * MIB + 4096);
                case 3 -> volume.fill(random.nextBoolean() ? 1 : random.nextDouble());
                case 4 -> volume.useMetadata(random.nextLong(60) * MIB);
                case 5 -> {
                    var reply = volume.order(ManageCopies.newBuilder().addRemove(device.getNr()));
                    promised = !reply.hasRefused() && reply.getCopiesReport().getShortfallBytes() == 0;
                }
                case 6 -> volume.order(ManageCopies.newBuilder().setPolicy(CopyPolicy.newBuilder().setDataCopies(1 + random.nextInt(3))));
                default -> {
                    volume.setOut(device.getNr(), !device.getOut());
                    waitForRebuild(volume);
                }
            }
            if (random.nextInt(3) == 0) {
                // The next event meets the work half done.
                volume.plan();
                volume.runJob();
                volume.verify();
                if (i % 2 == 0) {
                    volume.order(ManageCopies.newBuilder().addCancel(device.getNr()));
                }
                continue;
            }
            volume.settle();
            if (written && !isAtRest(volume)) {
                // Writes do not wake the planner, so a chunk that is no longer spare gets its optional copy at the next regular look.
                for (int tick = 0; tick < PlacementDesk.REST_TICKS; tick++) {
                    volume.tick();
                }
                volume.settle();
            }
            written = false;
            assertThat(isAtRest(volume)).as("the planner has nothing left to do").isTrue();
            if (volume.map.devices().stream().noneMatch(VolumeDevice::getOut)) {
                assertAtItsBest(volume, promised && before.getUnderprotectedBytes() == 0 ? device.getNr() : -1);
            }
        }
    }
}
