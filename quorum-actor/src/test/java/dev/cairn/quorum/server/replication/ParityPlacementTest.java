package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;

import dev.cairn.allocator.HolderId;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.TestSeeds;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.CopyPolicy;
import dev.cairn.proto.ManageCopies;
import dev.cairn.proto.ServerReply;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Spread;
import java.util.List;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

@Tag("background")
class ParityPlacementTest {
    private static final long DISK = GIB / 2;
    private static final long TB = 1_000_000_000_000L;

    private PlacedVolume volume;
    private Runnable repair = () -> volume.runJobs();

    /// @param machines a letter for each disk
    private void make(String machines, long diskBytes, String form) {
        volume = new PlacedVolume(diskBytes);
        machines.chars().skip(1).forEach(machine -> volume.add(Character.toString(machine), diskBytes));
        assertThat(ask(form).hasRefused()).isFalse();
        volume.settle();
        volume.useMetadata(2 * MIB);
    }

    private ServerReply ask(String form) {
        return volume.order(ManageCopies.newBuilder().setPolicy(Code.parse(form).applyTo(CopyPolicy.newBuilder())));
    }

    private void assertFatal(int machines, int disks) {
        var report = volume.report();
        assertThat(List.of(report.getFewestMachines(), report.getFewestDisks())).containsExactly(machines, disks);
    }

    private void setOut(String machine, int disks, boolean out) {
        volume.map.devices().stream().filter(device -> device.getNodeId().equals(machine)).limit(disks).toList()
                .forEach(device -> volume.setOut(device.getNr(), out));
        volume.nowNanos += Spread.REBUILD_AFTER.toNanos();
    }

    private long freeBlocks() {
        return volume.state.pools().dataFree().blocks();
    }

    private void use(Extent blocks) {
        volume.state.pools().grant(HolderId.mount(PlacedVolume.RID), List.of(), List.of(blocks));
        volume.state.pools().useData(HolderId.mount(PlacedVolume.RID), blocks);
    }

    /// Checks the protection and the writers' room at each tick, and the dry run's promise at the end.
    private void convert(String form) {
        var before = volume.report();
        var reply = ask(form);
        assertThat(reply.hasRefused()).as("%s", reply.getRefused()).isFalse();
        var outlook = reply.getCopiesReport().getOutlook();
        for (int tick = 0; volume.report().hasUnconvertedBytes(); tick++) {
            assertThat(tick).as("ticks of the conversion").isLessThan(400);
            for (int i = 0; i <= volume.map.chunkCount() / PlacementDesk.CHUNKS_PER_TICK; i++) {
                volume.tick();
            }
            var report = volume.report();
            assertThat(report.getFewestDisks()).isGreaterThanOrEqualTo(Math.min(before.getFewestDisks(), outlook.getFewestDisks()));
            assertThat(report.getFewestMachines())
                    .isGreaterThanOrEqualTo(Math.min(before.getFewestMachines(), outlook.getFewestMachines()));
            assertThat(freeBlocks()).isPositive();
            repair.run();
        }
        volume.settle();
        assertFatal(outlook.getFewestMachines(), outlook.getFewestDisks());
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(outlook.getDataBytes(), withinPercentage(5));
    }

    @Test
    @Tag("slow")
    void a_conversion_does_not_crawl_when_all_unused_room_is_on_one_machine() {
        make("aabbcc", DISK / 2, "4+2");
        volume.fill(0.8755);
        convert("2+1");
        volume.add("a", 536 * MIB);
        volume.settle();
        convert("2");
    }

    @Test
    @Tag("slow")
    void a_rebuild_uses_room_that_is_smaller_than_a_copy() {
        make("aaaaaa", DISK / 2, "4+2");
        volume.fill(0.992343);
        volume.settle();
        playAndSettle(() -> volume.add("d", 557 * MIB), () -> volume.add("a", 219 * MIB), () -> ask("4+3"));
        playAndSettle(() -> setOut("a", 1, true), () -> volume.add("d", 193 * MIB), () -> {}, () -> {});

        assertThat(volume.report().getLacksRoom()).isFalse();
    }

    /// Each event meets the work of the previous one half done.
    private void playAndSettle(Runnable... events) {
        for (var event : events) {
            event.run();
            volume.plan();
            volume.plan();
            volume.runJob();
        }
        volume.settle();
    }

    @Tag("slow")
    @Test
    void three_machines_with_six_disks_of_16_tb_hold_189_tb() {
        make("aaaaaabbbbbbcccccc", 16 * TB, "4+2");
        assertThat(Math.round((double) volume.totalBytes(Role.DATA) / TB)).isEqualTo(189);
        assertFatal(2, 3);
        assertThat(volume.state.format()).isEqualTo(Formats.V5);
        assertThat(volume.map.chunks(Role.DATA)).hasSizeLessThan(3000);
        assertThat(volume.map.chunks(Role.DATA).stream().flatMap(chunk -> chunk.copies().stream())
                .map(copy -> List.of(copy.device(), copy.index())).distinct()).as("each disk has each index").hasSize(18 * 6);
    }

    @ParameterizedTest
    @Tag("slow")
    @CsvSource({"abc, 2, 2+1", "aaaaaa, 2, 4+2", "aaabbb, 2, 4+2", "aaabbbccc, 3, 4+3", "aaaaaaaaaa, 4+2, 8+2"})
    void further_forms_are_converted_at_99_percent_and_back(String machines, String from, String to) {
        a_volume_is_converted_at_99_percent_and_back(machines, from, to);
    }

    @Tag("slow")
    @ParameterizedTest
    @CsvSource("aabbcc, 2, 4+2")
    void a_volume_is_converted_at_99_percent_and_back(String machines, String from, String to) {
        make(machines, DISK, from);
        volume.fill(0.99);
        convert(to);
        // The metadata has grown with the volume, and so small a share does not shrink.
        machines.chars().distinct().forEach(machine -> volume.add(Character.toString(machine), DISK / 2));
        convert(from);
    }

    @Test
    @Tag("slow")
    void the_large_site_is_converted_at_99_percent() {
        make("aaaaaabbbbbbcccccc", 16 * TB, "2");
        volume.fill(0.99);
        // This stands for three million jobs.
        repair = () -> volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addAllCleared(volume.map.missing().entrySet().stream()
                .map(missing -> ChunkMap.message(missing.getKey(), missing.getValue().toList())).toList()));
        convert("4+2");
        assertThat(Math.round((double) volume.totalBytes(Role.DATA) / TB)).isEqualTo(189);
        assertThat(volume.map.chunkCount()).isLessThan(15_000);
    }

    @Test
    void a_conversion_makes_room_on_a_machine_that_a_writer_has_filled() {
        make("aabbcc", DISK, "2");
        var free = volume.map.chunks(Role.DATA).stream().skip(1).filter(chunk -> !chunk.isOn(0) && !chunk.isOn(2)).limit(2).toList();
        volume.map.chunks(Role.DATA).stream().filter(chunk -> !free.contains(chunk)).forEach(chunk -> use(chunk.blocks()));
        convert("4+2");
    }

    @Test
    void a_conversion_ends_although_metadata_fills_most_of_three_disks() {
        make("abc", DISK / 8, "2");
        for (int i = 0; i < 7; i++) {
            volume.useMetadata(2 * MIB);
            volume.settle();
        }
        volume.fill(0.1);
        "abc".chars().forEach(machine -> volume.add(Character.toString(machine), DISK / 8));
        ask("4+2");
        volume.settle();
        assertFatal(2, 3);
    }

    @Test
    void a_conversion_begins_in_the_gaps_if_no_chunk_is_free() {
        make("aabbcc", DISK, "2");
        volume.map.chunks(Role.DATA).forEach(chunk -> use(new Extent(chunk.blocks().start(), chunk.blocks().count() * 19 / 20)));
        convert("4+2");
    }

    @Test
    void a_conversion_says_what_it_waits_for_and_the_former_replicas_are_rebuilt_meanwhile() {
        make("aabbcc", DISK, "2");
        volume.fill(0.5);
        ask("4+2");
        volume.verifies = false;
        volume.settle();
        setOut("b", 1, true);
        volume.verifies = true;
        volume.settle();
        assertThat(volume.report().getConversionWait()).isEqualTo(CopiesReport.ConversionWait.FOR_DEVICES);
        assertThat(volume.report().getFewestDisks()).isEqualTo(2);
        setOut("b", 1, false);
        volume.settle();
        assertFatal(2, 3);

        volume.fill(1);
        assertThat(ask("2").getRefused().toString()).contains("would not fit");

        make("abc", DISK, "3");
        volume.fill(1);
        ask("2+1");
        volume.settle();
        assertThat(volume.report().getConversionWait()).isEqualTo(CopiesReport.ConversionWait.FOR_ROOM);
    }

    @Test
    void a_form_or_a_removal_that_the_disks_cannot_carry_is_refused() {
        make("aabbc", DISK, "2");
        assertThat(ask("4+2").getRefused().toString()).contains("needs 6 working disks", "2+1, 2+2, 2+3, 4+1 or replicas");
        assertThat(volume.state.format()).isEqualTo(Formats.V4);
        convert("4+1");
        assertThat(volume.order(ManageCopies.newBuilder().addRemove(0)).getRefused().toString()).contains("2+1, 2+2 or replicas");
    }

    @Test
    void fragments_spread_to_machines_that_join_and_new_disks_count_when_each_machine_has_one() {
        make("aaaaaa", DISK, "4+2");
        volume.fill(0.3);
        "bbcc".chars().forEach(machine -> volume.add(Character.toString(machine), DISK));
        volume.settle();
        assertFatal(2, 3);
        long before = volume.totalBytes(Role.DATA);
        volume.add("b", DISK);
        volume.settle();
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(before, withinPercentage(3));
        volume.add("c", DISK);
        volume.settle();
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(before * 3 / 2, withinPercentage(5));
    }

    @ParameterizedTest
    @CsvSource({"0.4, 3", "0.8, 1"})
    void a_machine_that_is_off_is_rebuilt_only_if_all_fits_and_returns_without_copying(double full, int fatalDisks) {
        make("aaabbbccc", DISK, "4+2");
        volume.fill(full);
        long total = volume.totalBytes(Role.DATA);
        setOut("c", 3, true);
        volume.settle();
        assertFatal(1, fatalDisks);
        assertThat(volume.draft.dataChoice.choose(PlacedVolume.RID, 0, 100)).isNotEmpty().allSatisfy(blocks -> assertThat(
                volume.map.chunkAt(Role.DATA, blocks.start()).copies().stream().filter(volume.map::isIn)).hasSize(6));
        long copied = volume.copies.copiedBytes();
        setOut("c", 3, false);
        volume.settle();
        assertFatal(2, 3);
        assertThat(volume.copies.copiedBytes()).isEqualTo(copied);
        assertThat(volume.totalBytes(Role.DATA)).isCloseTo(total, withinPercentage(3));
    }

    /// Seed 21 converts 2+1 to 4+2 with next to no room.
    static LongStream seeds() {
        int count = Integer.getInteger("cairn.placement.seeds", System.getProperty("cairn.long") == null ? 1 : 60);
        return TestSeeds.chosenOr(0, count - 1).asLongStream();
    }

    @Tag("simulation")
    @ParameterizedTest
    @MethodSource("seeds")
    void forms_and_unequal_disks_change_and_the_map_comes_to_rest(long seed) {
        var random = new Random(seed);
        var forms = List.of("2", "3", "2+1", "2+2", "4+1", "4+2", "4+3", "8+2");
        make(List.of("aaaaaa", "aabbcc", "aaabbbb", "aabbccdd").get((int) seed % 4), DISK / 2, "4+2");
        volume.fill(0.3);
        for (int i = 0; i < 12; i++) {
            var device = List.copyOf(volume.map.devices()).get(random.nextInt(volume.map.devices().size()));
            switch (random.nextInt(8)) {
                case 0, 1 -> volume.add(Character.toString('a' + random.nextInt(4)), random.nextLong(130, 600) * MIB + 4096);
                case 2 -> volume.fill(random.nextDouble());
                case 3 -> volume.order(ManageCopies.newBuilder().addRemove(device.getNr()));
                case 4 -> setOut(device.getNodeId(), 1 + random.nextInt(2), random.nextBoolean());
                default -> ask(forms.get(random.nextInt(forms.size())));
            }
            volume.plan();
            volume.plan();
            volume.runJob();
            if (random.nextBoolean()) {
                volume.settle();
            }
            assertThat(ChunkAudit.problems(volume.map)).isEmpty();
        }
        List.copyOf(volume.map.devices()).forEach(device -> volume.setOut(device.getNr(), false));
        "aabbccdd".chars().forEach(machine -> volume.add(Character.toString(machine), DISK));
        volume.settle();
        assertThat(volume.map.missing()).isEmpty();
        assertThat(volume.report().hasUnconvertedBytes()).isFalse();
        assertThat(volume.report().getUnderprotectedBytes()).isZero();
    }
}
