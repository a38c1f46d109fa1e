package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Files of one block lie side by side in a chunk with 2+1. Only the first disk is on the reader's machine.
class SequentialReadsTest {
    private static final int BLOCK = 4096;
    private static final Extent BLOCKS = new Extent(64, 1000);
    private static final List<Copy> FRAGMENTS = IntStream.range(0, 3).mapToObj(nr -> new Copy(Role.DATA, nr, 0, 2, nr)).toList();

    private final List<SimulatedDevice> disks = IntStream.range(0, 3).mapToObj(_ -> SimulatedDevice.create("disk", BLOCK, 1024)).toList();
    private final ChunkIo reader = mount();
    private final BlockDevice space = reader.device(Role.DATA);
    private final MemorySegment found = Arena.ofAuto().allocate(BLOCK, BLOCK);
    private int roundTrips;
    private long sentBytes;
    private long overwrittenInNextRead;

    private final class Remote extends ForwardingDevice {
        Remote(int nr) {
            super(disks.get(nr));
        }

        @Override
        public boolean isRemote() {
            return true;
        }

        @Override
        public boolean readWithoutWaiting(long byteOffset, MemorySegment into) {
            return false;
        }

        @Override
        public void read(long byteOffset, MemorySegment into) throws DeviceException {
            roundTrips++;
            sentBytes += into.byteSize();
            super.read(byteOffset, into);
            if (overwrittenInNextRead > 0) {
                space.write(overwrittenInNextRead * BLOCK, contents(0));
                overwrittenInNextRead = 0;
            }
        }
    }

    private ChunkIo mount() {
        var io = ChunkIo.of(new ChunkMap(), Map.of(0, disks.getFirst(), 1, new Remote(1), 2, new Remote(2)));
        var map = ChunkMapDelta.newBuilder().setWhole(true).setVersion(io.chunks().version() + 1);
        IntStream.range(0, 3).forEach(nr -> map.addDevices(VolumeDevice.newBuilder().setNr(nr).setNodeId("node " + nr)));
        io.chunks().follow(map.addChunks(new Chunk(Role.DATA, BLOCKS, FRAGMENTS, List.of()).toMessage()).build());
        return io;
    }

    private static MemorySegment contents(long stamp) {
        return Arena.ofAuto().allocate(BLOCK, BLOCK).fill((byte) stamp);
    }

    @BeforeEach
    void writeFiles() throws DeviceException {
        for (long block = BLOCKS.start(); block < BLOCKS.end(); block++) {
            space.write(block * BLOCK, contents(block));
        }
        space.flush();
    }

    private void readFiles(long end, int step) throws DeviceException {
        for (long block = BLOCKS.start(); block < end; block += step) {
            var expected = contents(block);
            space.readChecked(new CheckedRead(block * BLOCK, found, false, (_, bytes) -> bytes.mismatch(expected) < 0, "view"));
            assertThat(found.mismatch(expected)).isEqualTo(-1);
        }
    }

    /// The check accepts anything, because old and new contents can have the same CRC.
    private void assertIsOverwritten(long block, String view) throws DeviceException {
        space.readChecked(new CheckedRead(block * BLOCK, found, false, (_, _) -> true, view));
        assertThat(found.mismatch(contents(0))).isEqualTo(-1);
    }

    @Test
    void a_thousand_files_cost_few_round_trips_and_no_further_bytes() throws DeviceException {
        readFiles(BLOCKS.end(), 1);
        assertThat(roundTrips).isLessThan(80);
        assertThat(sentBytes).isEqualTo(1000 * BLOCK / 2);
    }

    @Test
    void a_reader_that_skips_most_files_gets_only_its_own() throws DeviceException {
        readFiles(BLOCKS.end(), 4);
        assertThat(sentBytes).isEqualTo(250 * BLOCK / 2);
    }

    @Test
    void a_write_of_this_mount_is_seen() throws DeviceException {
        readFiles(150, 1);
        space.write(155 * BLOCK, contents(0));
        assertIsOverwritten(155, "view");
    }

    @Test
    void a_write_during_the_read_ahead_is_seen() throws DeviceException {
        readFiles(127, 1);
        overwrittenInNextRead = 155;
        space.readChecked(new CheckedRead(127 * BLOCK, found, false, (_, _) -> true, "view"));
        assertThat(sentBytes).isEqualTo(127 * BLOCK / 2);
        assertIsOverwritten(155, "view");
    }

    @Test
    void a_commit_of_another_mount_is_seen() throws DeviceException {
        readFiles(150, 1);
        mount().device(Role.DATA).write(155 * BLOCK, contents(0));
        assertIsOverwritten(155, "next view");
    }

    private boolean prefetch(long first, int blocks) throws DeviceException {
        var into = Arena.ofAuto().allocate((long) blocks * BLOCK, BLOCK);
        boolean accepted = space.readChecked(CheckedRead.speculative(first * BLOCK, into, "view")).accepted();
        for (int nr = 0; accepted && nr < blocks; nr++) {
            assertThat(into.asSlice((long) nr * BLOCK, BLOCK).mismatch(contents(first + nr))).isEqualTo(-1);
        }
        return accepted;
    }

    @Test
    void the_prefetches_of_small_directories_share_the_read_ahead() throws DeviceException {
        for (long block = BLOCKS.start(); block < BLOCKS.end(); block += 4) {
            assertThat(prefetch(block, 4)).isTrue();
        }
        assertThat(roundTrips).isLessThan(40);
    }

    @Test
    void a_prefetch_gives_up_at_a_bad_sector_and_reports_nothing() throws DeviceException {
        disks.get(1).failReads(new Extent(250, 1));
        assertThat(prefetch(490, 20)).isFalse();
        assertThat(reader.chunks().takeDamage()).isEmpty();
    }

    @Test
    void rot_and_a_bad_sector_are_read_round_and_reported_exactly() throws DeviceException {
        disks.get(1).corrupt(FRAGMENTS.get(1).byteOffset(155), 1);
        disks.get(1).failReads(new Extent(250, 1));
        readFiles(BLOCKS.end(), 1);
        assertThat(reader.chunks().takeDamage().stream().flatMap(damage -> Extent.of(damage.getBlocksList()).stream()))
                .containsOnly(new Extent(155, 1), new Extent(500, 2));
    }
}
