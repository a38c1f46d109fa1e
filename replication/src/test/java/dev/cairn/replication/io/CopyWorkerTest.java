package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.util.List;
import org.junit.jupiter.api.Test;

class CopyWorkerTest {
    private static final Extent BLOCKS = new Extent(0, 4);
    private static final Copy TARGET = new Copy(Role.DATA, ChunkMap.METADATA_DEVICE, 0);

    private final SimulatedDevice source = SimulatedDevice.create("source", 4096, 16);
    private final SimulatedDevice target = SimulatedDevice.create("target", 4096, 16);
    private final ChunkIo io;

    CopyWorkerTest() {
        var map = new ChunkMap();
        var chunk = new Chunk(Role.DATA, BLOCKS, List.of(new Copy(Role.DATA, ChunkMap.DATA_DEVICE, 0), TARGET), List.of());
        map.apply(ChunkMapDelta.newBuilder().setVersion(1).addChunks(chunk.toMessage())
                .addMissed(ChunkMap.message(TARGET, List.of(BLOCKS))).build());
        io = ChunkIo.of(map, target, source);
    }

    private CopyJobEnded runJob() {
        return CopyWorker.run(io, CopyJob.newBuilder().setTarget(ChunkMap.message(TARGET, List.of(BLOCKS))).build(), 0);
    }

    @Test
    void a_target_that_refuses_a_write_is_blamed() throws DeviceException {
        source.write(0, Arena.ofAuto().allocate(4096).fill((byte) 1));
        target.failWrites(BLOCKS);
        assertThat(runJob().getTargetFailed()).isTrue();
    }

    @Test
    void a_target_is_not_blamed_for_a_source_that_cannot_be_read() {
        source.failReads(BLOCKS);
        var ended = runJob();
        assertThat(ended.getTrouble()).contains("source");
        assertThat(ended.getUnreadableList()).as("one read").hasSize(1);
        assertThat(ended.getTargetFailed()).isFalse();
    }

    @Test
    void zeros_are_written_only_over_other_bytes() throws DeviceException {
        var block = Arena.ofAuto().allocate(4096).fill((byte) 1);
        target.write(0, block);
        runJob();
        target.read(0, block);
        assertThat(block.toArray(ValueLayout.JAVA_BYTE)).containsOnly(0);
        target.failWrites(BLOCKS);
        assertThat(Extent.of(runJob().getCopiedList())).containsExactly(BLOCKS);
    }

    @Test
    void of_its_own_share_a_mount_reads_only_what_it_has_written() throws DeviceException {
        io.device(Role.DATA).write(0, Arena.ofAuto().allocate(4096).fill((byte) 1));
        source.failReads(new Extent(1, 3));
        var job = CopyJob.newBuilder().setTarget(ChunkMap.message(TARGET, List.of(BLOCKS))).addInShare(BLOCKS.toMessage()).build();
        assertThat(Extent.blocks(Extent.of(CopyWorker.run(io, job, 0).getCopiedList()))).isEqualTo(BLOCKS.count());
        var block = Arena.ofAuto().allocate(4096);
        target.read(0, block);
        assertThat(block.toArray(ValueLayout.JAVA_BYTE)).containsOnly(1);
    }

    @Test
    void unwritten_extents_are_not_read_unless_this_mount_has_begun_to_write_them() throws DeviceException {
        io.chunks().findUnwrittenWith(blocks -> blocks);
        io.device(Role.DATA).write(0, Arena.ofAuto().allocate(4096).fill((byte) 1));
        source.failReads(new Extent(1, 3));
        var job = CopyJob.newBuilder().setTarget(ChunkMap.message(TARGET, List.of(BLOCKS))).setPieceBlocks(2).build();

        assertThat(Extent.blocks(Extent.of(CopyWorker.run(io, job, 0).getCopiedList()))).isEqualTo(BLOCKS.count());
        var block = Arena.ofAuto().allocate(4096);
        target.read(0, block);
        assertThat(block.toArray(ValueLayout.JAVA_BYTE)).containsOnly(1);
    }
}
