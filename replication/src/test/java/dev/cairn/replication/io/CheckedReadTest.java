package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.block.UnreachableException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkAudit;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Reads of data that has three copies on three devices.
class CheckedReadTest {
    private static final int BLOCK = 4096;
    private static final Extent BLOCKS = new Extent(100, 8);
    private static final List<Copy> COPIES = IntStream.range(0, 3).mapToObj(nr -> new Copy(Role.DATA, nr, nr * 16L * BLOCK)).toList();

    private final List<SimulatedDevice> devices =
            IntStream.range(0, 3).mapToObj(nr -> SimulatedDevice.create("disk " + nr, BLOCK, 256)).toList();
    private final MemorySegment written = Arena.ofAuto().allocate(BLOCKS.count() * BLOCK, BLOCK);
    private final MemorySegment found = Arena.ofAuto().allocate(BLOCKS.count() * BLOCK, BLOCK);
    private ChunkMap map;
    private MountChunks chunks;
    private BlockDevice space;

    private static VolumeDevice.Builder device(int nr) {
        return VolumeDevice.newBuilder().setNr(nr).setNodeId("node " + nr);
    }

    @BeforeEach
    void writeBlocks() throws DeviceException {
        var whole = ChunkMapDelta.newBuilder().setWhole(true).setVersion(1)
                .addChunks(new Chunk(Role.DATA, new Extent(64, 100), COPIES, List.of()).toMessage());
        COPIES.forEach(copy -> whole.addDevices(device(copy.device())));
        map = ChunkMap.of(whole.build());
        chunks = MountChunks.of(map);
        space = new ChunkIo(chunks, device -> DeviceAccess.direct(devices.get(device.getNr())), new DeviceUser(1, 1), () -> true)
                .device(Role.DATA);
        byte[] bytes = new byte[(int) written.byteSize()];
        new SplittableRandom(1).nextBytes(bytes);
        space.write(BLOCKS.start() * BLOCK, written.copyFrom(MemorySegment.ofArray(bytes)));
        space.flush();
    }

    private Findings read(boolean everyCopy) throws DeviceException {
        return space.readChecked(new CheckedRead(BLOCKS.start() * BLOCK, found.fill((byte) 0), everyCopy,
                (first, blocks) -> blocks.mismatch(written.asSlice((long) first * BLOCK, blocks.byteSize())) < 0));
    }

    private void flip(int copy, long block) {
        devices.get(copy).corrupt(COPIES.get(copy).byteOffset(block) + 7, 1);
    }

    private void failReads(int copy, long block) {
        devices.get(copy).failReads(new Extent(COPIES.get(copy).byteOffset(block) / BLOCK, 1));
    }

    private void putOut(int nr) {
        chunks.follow(ChunkMapDelta.newBuilder().setVersion(2).addDevices(device(nr).setOut(true).setSinceVersion(2)).build());
    }

    private static CopyBlocks bad(int copy, long start, long count) {
        return ChunkMap.message(COPIES.get(copy), List.of(new Extent(start, count)));
    }

    @Test
    void each_block_comes_from_a_good_copy_when_no_copy_is_wholly_good() throws DeviceException {
        flip(0, 101);
        flip(0, 102);
        flip(1, 102);
        flip(2, 105);
        assertThat(read(false)).isEqualTo(new Findings(true, 3, 0));
        assertThat(found.mismatch(written)).isNegative();
        assertThat(chunks.takeDamage()).containsExactly(bad(0, 101, 2), bad(1, 102, 1), bad(2, 105, 1));
    }

    @Test
    void blocks_that_their_devices_cannot_read_cost_only_themselves() throws DeviceException {
        COPIES.forEach(copy -> failReads(copy.device(), 101 + copy.device()));
        assertThat(read(true)).isEqualTo(new Findings(true, 3, 0));
        assertThat(read(false).accepted()).isTrue();
        assertThat(found.mismatch(written)).isNegative();
        assertThat(chunks.takeDamage()).containsExactly(bad(0, 101, 1), bad(1, 102, 1), bad(2, 103, 1));
    }

    @Test
    void only_a_scrub_reads_behind_a_good_copy() throws DeviceException {
        flip(2, 107);
        assertThat(read(false)).isEqualTo(Findings.GOOD);
        assertThat(read(true)).isEqualTo(new Findings(true, 1, 0));
        assertThat(chunks.takeDamage()).containsExactly(bad(2, 107, 1));
    }

    @Test
    void a_block_that_is_bad_everywhere_is_refused_and_no_copy_of_it_is_given_up() throws DeviceException {
        failReads(0, 103);
        flip(1, 103);
        flip(2, 103);
        assertThat(read(false).accepted()).isFalse();
        assertThat(chunks.takeDamage()).isEmpty();

        failReads(1, 103);
        failReads(2, 103);
        assertThatThrownBy(() -> read(false)).isExactlyInstanceOf(DeviceException.class);
    }

    @Test
    void a_bad_block_is_no_loss_while_another_copy_is_out() throws DeviceException {
        putOut(2);
        assertThat(read(true)).isEqualTo(new Findings(true, 0, BLOCKS.count()));
        flip(0, 103);
        failReads(1, 103);
        assertThatThrownBy(() -> read(true)).isInstanceOf(UnreachableException.class).hasMessageContaining("device 2");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1, 2})
    void a_bad_block_waits_for_the_good_copy_of_a_node_that_restarts_and_is_reported(int good) throws DeviceException {
        var rotten = IntStream.range(0, 3).filter(nr -> nr != good).boxed().toList();
        rotten.forEach(nr -> flip(nr, 103));
        putOut(good);
        var restarting = new Waiting() {
            @Override
            public long nowNanos() {
                return 0;
            }

            @Override
            public boolean isNear(long unixSeconds, Duration distance) {
                return true;
            }

            @Override
            public void park(long nanos) {
                chunks.follow(ChunkMapDelta.newBuilder().setVersion(3).addDevices(device(good).setSinceVersion(3)).build());
            }

            @Override
            public void unpark(Thread thread) {}
        };
        space = new ChunkIo(chunks, device -> DeviceAccess.direct(devices.get(device.getNr())), new DeviceUser(1, 1), () -> true,
                restarting).device(Role.DATA);
        assertThat(read(false).accepted()).isTrue();
        assertThat(found.mismatch(written)).isNegative();
        assertThat(chunks.takeDamage()).containsExactlyInAnyOrderElementsOf(rotten.stream().map(nr -> bad(nr, 103, 1)).toList());
    }

    @Test
    void the_audit_names_overlapping_copies_and_blocks_that_all_copies_miss() {
        assertThat(ChunkAudit.problems(map)).isEmpty();
        assertThat(ChunkAudit.problems(new ChunkMap())).isEmpty();
        var change = ChunkMapDelta.newBuilder().setVersion(2).addChunks(
                new Chunk(Role.METADATA, new Extent(4, 1), List.of(new Copy(Role.METADATA, 0, 0)), List.of()).toMessage());
        COPIES.forEach(copy -> change.addMissed(bad(copy.device(), 100 + copy.device(), 3)));
        map.apply(change.build());
        assertThat(ChunkAudit.problems(map)).satisfiesExactly(line -> assertThat(line).contains("overlaps another copy on device 0"),
                line -> assertThat(line).contains(new Extent(102, 1) + " are missing in all"));
    }
}
