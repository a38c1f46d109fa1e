package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.MIB;
import static dev.cairn.quorum.server.replication.PlacedVolume.RID;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.InvalidProtocolBufferException;
import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.WriteReport;
import dev.cairn.quorum.server.persistence.DeviceJournal;
import dev.cairn.replication.io.MountChunks;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Placement;
import dev.cairn.replication.planner.Spread;
import java.lang.management.ManagementFactory;
import java.util.HashMap;
import java.util.List;
import java.util.function.IntConsumer;
import java.util.function.LongSupplier;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Ten machines with ten disks of 20 TB each, simulated. It prints the figures of docs/design/copies.md. Times are CPU times. Their
/// bounds are wide, and only catch work that grows with the size of the map.
@Tag("slow")
@Tag("background")
class PetabyteTest {
    private static final long DISK_BYTES = 20_000_000_000_000L;
    /// For the times that are only printed.
    private static final int REPEATS = Boolean.getBoolean("cairn.long") ? 5 : 1;

    private final PlacedVolume volume = new PlacedVolume(DISK_BYTES);

    private static double meanMillis(String what, int times, IntConsumer work) {
        var clock = ManagementFactory.getThreadMXBean();
        long start = clock.getCurrentThreadCpuTime();
        for (int i = 0; i < times; i++) {
            work.accept(i);
        }
        double millis = (clock.getCurrentThreadCpuTime() - start) / 1e6 / times;
        System.out.printf("%-45s %9.3f ms%n", what, millis);
        return millis;
    }

    private void startMount() {
        try {
            var chunks = new MountChunks();
            chunks.follow(ChunkMapDelta.parseFrom(volume.map.toMessage().toByteArray()));
            assertThat(chunks.version()).isEqualTo(volume.map.version());
        } catch (InvalidProtocolBufferException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void the_map_and_the_work_of_the_server_stay_small() {
        var map = volume.map;
        for (int disk = 1; disk < 100; disk++) {
            volume.add(String.valueOf((char) ('a' + disk / 10)), DISK_BYTES);
        }
        volume.layOut();
        volume.fill(0.8);
        int mapBytes = map.toMessage().getSerializedSize();
        System.out.printf("%d chunks, a map of %d bytes, %d bytes of data, %d of metadata%n", map.chunkCount(), mapBytes,
                volume.totalBytes(Role.DATA), volume.totalBytes(Role.METADATA));
        assertThat(volume.totalBytes(Role.DATA)).isGreaterThan(980_000_000_000_000L);
        assertThat(mapBytes).isLessThan((int) (4 * MIB));

        meanMillis("a mount fetches and applies the map", REPEATS, _ -> startMount());
        meanMillis("a step of the planner", REPEATS, _ -> Placement.plan(map, volume.state.pools(), 0));
        meanMillis("the report for status, counted anew", REPEATS, _ -> volume.report());
        assertThat(meanMillis("a tick at rest", 1000, _ -> volume.tick())).isLessThan(10);

        var chunks = List.copyOf(map.chunks(Role.DATA));
        volume.draft.take();
        assertThat(meanMillis("a commit's report of a missed write", 1000, i -> volume.maps.reported(volume.draft, RID,
                List.of(WriteReport.newBuilder().setNr(i + 1).addHolders(chunks.get(i).copies().getFirst().toMessage())
                        .addBlocks(new Extent(chunks.get(i).blocks().start(), 1).toMessage()).build())))).isLessThan(10);
        assertThat(volume.draft.take().events()).extracting(ServerEvent::getSerializedSize).allMatch(bytes -> bytes < 100);
        volume.settle();

        map.devices().stream().filter(device -> device.getNodeId().equals("b")).toList().forEach(dead -> volume.setOut(dead.getNr(), true));
        volume.nowNanos += Spread.REBUILD_AFTER.toNanos();
        meanMillis("a tick that plans a dead machine's rebuild", 20, _ -> volume.tick());
        System.out.printf("%d copies to fill%n", map.missing().size());
        assertThat(map.missing().keySet().stream().map(Copy::device).distinct().count()).isGreaterThan(80);
        assertThat(meanMillis("a claim and its end during that rebuild", 500, _ -> assertThat(volume.runJob()).isTrue())).isLessThan(20);
        meanMillis("a tick during that rebuild", 100, _ -> volume.tick());
        assertThat(volume.copies.claim(RID, List.of(), volume.nowNanos)).isPresent();
        volume.verify();
    }

    @Test
    void scattered_writes_that_a_machine_misses_leave_the_map_small() {
        for (int disk = 1; disk < 6; disk++) {
            volume.add(String.valueOf((char) ('a' + disk / 2)), DISK_BYTES);
        }
        volume.layOut();
        volume.fill(0.8);
        var missed = new HashMap<Copy, List<Extent>>();
        for (var chunk : volume.map.chunks(Role.DATA)) {
            if (missed.size() < 120 && chunk.blocks().count() > 20_000) {
                missed.computeIfAbsent(chunk.copies().getLast(),
                        _ -> LongStream.range(0, 10_000).mapToObj(i -> new Extent(chunk.blocks().start() + 2 * i, 1)).toList());
            }
        }
        missed.forEach((copy, blocks) -> volume.maps.change(volume.draft,
                ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(copy, volume.maps.heldElsewhere(copy, blocks)))));
        LongSupplier extents = () -> volume.map.missing().values().stream().mapToLong(ExtentSet::extents).sum();
        assertThat(extents.getAsLong()).isGreaterThan(MapDesk.ALL_EXTENTS_MAX);
        volume.draft.take();
        for (int tick = 0; tick < 5; tick++) {
            volume.maps.tick(volume.draft);
            assertThat(DeviceJournal.bytesOf(volume.draft.take().events())).isLessThan(2 * MIB);
        }
        assertThat(extents.getAsLong()).isLessThanOrEqualTo(MapDesk.ALL_EXTENTS_MAX);
        missed.forEach((copy, blocks) -> assertThat(blocks).allMatch(volume.map.missing().get(copy)::contains));
        assertThat(ChunkAudit.problems(volume.map)).isEmpty();
    }
}
