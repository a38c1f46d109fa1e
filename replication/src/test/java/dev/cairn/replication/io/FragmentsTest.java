package dev.cairn.replication.io;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceAccess;
import dev.cairn.block.DeviceCall;
import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceUser;
import dev.cairn.block.Extent;
import dev.cairn.block.FencedException;
import dev.cairn.block.PartialBlockException;
import dev.cairn.block.WritesLostException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyJob;
import dev.cairn.proto.CopyJobEnded;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Reads, writes and copy jobs of a chunk with 4+2. Device n has fragment n, and devices 6 and 7 are for replicas.
class FragmentsTest {
    private static final int BLOCK = 4096;
    /// Each block is the end of a file, so the check covers only so many bytes of it.
    private static final int FILE_BYTES = 1500;
    private static final Extent BLOCKS = new Extent(101, 10);
    private static final List<Copy> FRAGMENTS = IntStream.range(0, 6).mapToObj(nr -> new Copy(Role.DATA, nr, 0, 4, nr)).toList();
    private static final List<Copy> REPLICAS = List.of(new Copy(Role.DATA, 6, 0), new Copy(Role.DATA, 7, 0));

    private final List<SimulatedDevice> devices =
            IntStream.range(0, 8).mapToObj(nr -> SimulatedDevice.create("disk " + nr, BLOCK, 256)).toList();
    private final MemorySegment written = Arena.ofAuto().allocate(BLOCKS.count() * BLOCK, BLOCK);
    private final MemorySegment found = Arena.ofAuto().allocate(BLOCKS.count() * BLOCK, BLOCK);
    private final List<CompletableFuture<Void>> unanswered = new ArrayList<>();
    private final MountChunks chunks = MountChunks.of(new ChunkMap());
    private final Clock clock = new Clock();
    private final ChunkIo io = new ChunkIo(chunks, device -> new Access(device.getNr()), new DeviceUser(1, 1), () -> true, clock);
    private final BlockDevice space = io.device(Role.DATA);
    private int stalledNr = -1;
    /// Until then, device 0 wants a newer map.
    private long refusesUntilNanos;

    private static final class Clock implements Waiting {
        long nanos;
        long parkNanosMax = Long.MAX_VALUE;

        @Override
        public long nowNanos() {
            return nanos;
        }

        @Override
        public void park(long forNanos) {
            nanos += Math.min(forNanos, parkNanosMax);
            assertThat(Duration.ofNanos(nanos)).as("the wait").isLessThan(Duration.ofMinutes(1));
        }

        @Override
        public void unpark(Thread thread) {}
    }

    private final class Access implements DeviceAccess {
        private final int nr;

        Access(int nr) {
            this.nr = nr;
        }

        @Override
        public CompletableFuture<Void> ask(DeviceCall call) {
            if (nr == 0 && clock.nanos < refusesUntilNanos) {
                return CompletableFuture.failedFuture(new FencedException("the map is too old"));
            }
            if (nr != stalledNr) {
                return DeviceAccess.direct(devices.get(nr)).ask(call);
            }
            unanswered.add(new CompletableFuture<>());
            return unanswered.getLast();
        }

        @Override
        public void call(DeviceCall call) throws DeviceException {
            devices.get(nr).serve(call);
        }

        @Override
        public BlockDevice open(DeviceUser user) {
            return devices.get(nr);
        }
    }

    private static VolumeDevice.Builder device(int nr) {
        return VolumeDevice.newBuilder().setNr(nr).setNodeId("node " + nr);
    }

    private static ChunkMapDelta.Builder chunkWith(List<Copy> copies) {
        return ChunkMapDelta.newBuilder().addChunks(new Chunk(Role.DATA, new Extent(64, 100), copies, List.of()).toMessage());
    }

    private void change(ChunkMapDelta.Builder delta) {
        chunks.follow(delta.setVersion(chunks.version() + 1).build());
    }

    private void store(List<Copy> copies) throws DeviceException {
        change(chunkWith(copies).setWhole(true).addAllDevices(IntStream.range(0, 8).mapToObj(nr -> device(nr).build()).toList()));
        devices.forEach(SimulatedDevice::heal);
        devices.forEach(device -> device.cacheCold(true));
        for (int i = 0; i < BLOCKS.count(); i++) {
            var bytes = new byte[FILE_BYTES];
            new SplittableRandom(i).nextBytes(bytes);
            written.asSlice((long) i * BLOCK).copyFrom(MemorySegment.ofArray(bytes));
        }
        space.write(BLOCKS.start() * BLOCK, written);
        space.flush();
    }

    private Findings read(boolean everyCopy) throws DeviceException {
        var findings = space.readChecked(new CheckedRead(BLOCKS.start() * BLOCK, found.fill((byte) 1), everyCopy, (first, blocks) -> {
            for (long at = 0; at < blocks.byteSize(); at += BLOCK) {
                blocks.asSlice(at + FILE_BYTES, BLOCK - FILE_BYTES).fill((byte) 0);
            }
            return blocks.mismatch(written.asSlice((long) first * BLOCK, blocks.byteSize())) < 0;
        }));
        assertThat(found.mismatch(written) < 0).as("the bytes are right").isEqualTo(findings.accepted());
        return findings;
    }

    private void rot(Copy copy, long block, int atByte) {
        devices.get(copy.device()).corrupt(copy.byteOffset(block) + atByte, 1 + copy.device());
    }

    private List<Copy> blamed() {
        return chunks.takeDamage().stream().map(damage -> Copy.of(damage.getCopy())).distinct().toList();
    }

    private void miss(List<Copy> copies, Extent blocks) {
        copies.forEach(copy -> change(ChunkMapDelta.newBuilder().addMissed(ChunkMap.message(copy, List.of(blocks)))));
    }

    private CopyJobEnded fill(List<Copy> targets) {
        var ended = CopyWorker.run(io, CopyJob.newBuilder().setTarget(ChunkMap.message(targets.getFirst(), List.of(BLOCKS)))
                .addAllAlso(Copy.messages(targets.subList(1, targets.size()))).setVerifiedLater(true).build(), 0);
        targets.forEach(copy -> change(ChunkMapDelta.newBuilder().addCleared(ChunkMap.message(copy, Extent.of(ended.getCopiedList())))));
        return ended;
    }

    @Test
    void a_reader_that_is_woken_early_does_not_pile_up_reads_while_its_map_is_too_old() throws DeviceException {
        store(FRAGMENTS);
        stalledNr = 1;
        refusesUntilNanos = clock.nanos + Duration.ofMillis(100).toNanos();
        clock.parkNanosMax = 100_000;
        assertThat(read(false).accepted()).isTrue();
        unanswered.forEach(reply -> reply.complete(null));
        assertThat(unanswered).hasSizeBetween(2, 25);
    }

    @Test
    void a_fragment_that_is_computed_from_rot_before_its_report_is_healed_too() throws DeviceException {
        store(FRAGMENTS);
        rot(FRAGMENTS.getFirst(), 105, 7);
        miss(List.of(FRAGMENTS.get(4)), BLOCKS);
        read(false);
        fill(List.of(FRAGMENTS.get(4)));

        var reported = blamed();
        miss(reported, BLOCKS);
        reported.forEach(copy -> fill(List.of(copy)));
        assertThat(read(true)).isEqualTo(Findings.GOOD);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void any_two_bad_fragments_are_found_also_behind_the_end_of_a_file(boolean unreadable) throws DeviceException {
        for (var first : FRAGMENTS) {
            for (var second : FRAGMENTS.stream().filter(other -> !other.equals(first)).toList()) {
                store(FRAGMENTS);
                rot(first, 105, 900);
                rot(second, 105, 7);
                if (unreadable) {
                    devices.get(second.device()).failReads(new Extent(105 / 4, 1));
                }
                assertThat(read(false).accepted()).isTrue();
                assertThat(read(true).accepted()).isTrue();
                assertThat(blamed()).containsExactlyInAnyOrder(first, second);
            }
        }
    }

    /// The file got an append in place while it had replicas, and the reader has the shorter checksum of a snapshot.
    @Test
    void a_reader_gives_up_no_fragment_for_bytes_that_only_a_later_checksum_covers() throws DeviceException {
        store(FRAGMENTS.subList(0, 5));
        var appended = Arena.ofAuto().allocate(BLOCK, BLOCK).fill((byte) 7).copyFrom(written.asSlice(4 * BLOCK, FILE_BYTES));
        space.write(105L * BLOCK, appended);
        space.flush();
        rot(FRAGMENTS.get(1), 106, 7);
        rot(FRAGMENTS.get(1), 105, 900);
        assertThat(read(false).accepted()).isTrue();
        assertThat(blamed()).containsExactly(FRAGMENTS.get(1));
    }

    @Test
    void three_bad_fragments_are_damage_and_none_is_given_up() throws DeviceException {
        store(FRAGMENTS);
        List.of(0, 4, 5).forEach(nr -> rot(FRAGMENTS.get(nr), 105, nr));
        assertThat(read(false).accepted()).isFalse();
        assertThat(blamed()).isEmpty();
    }

    @Test
    void a_part_of_a_block_can_be_read_and_not_written() throws DeviceException {
        store(FRAGMENTS);
        space.read(BLOCKS.start() * BLOCK + 1000, found.asSlice(0, BLOCK));
        assertThat(found.asSlice(0, BLOCK).mismatch(written.asSlice(1000, BLOCK))).isNegative();
        assertThatThrownBy(() -> space.write(BLOCKS.start() * BLOCK, found.asSlice(0, 1024))).isInstanceOf(PartialBlockException.class);
        assertThat(read(true)).isEqualTo(Findings.GOOD);
    }

    @Test
    void a_discard_spares_the_blocks_that_share_its_sectors() throws DeviceException {
        store(FRAGMENTS);
        space.discard(new Extent(BLOCKS.end(), 20));
        space.discard(new Extent(BLOCKS.start() - 20, 20));
        assertThat(read(true)).isEqualTo(Findings.GOOD);
    }

    @Test
    void a_write_needs_four_fragments_until_it_is_flushed() throws DeviceException {
        store(FRAGMENTS);
        devices.subList(0, 2).forEach(SimulatedDevice::makeReadOnly);
        space.write(120L * BLOCK, written);
        devices.get(2).makeReadOnly();
        assertThatThrownBy(() -> space.write(140L * BLOCK, written)).hasMessageContaining("disk 0");
        change(ChunkMapDelta.newBuilder().addDevices(device(5).setOpening(2)));
        assertThatThrownBy(space::flush).isInstanceOf(WritesLostException.class);
    }

    @Test
    void a_job_writes_each_sector_at_once_although_its_blocks_have_different_sources() throws DeviceException {
        store(FRAGMENTS);
        rot(FRAGMENTS.get(0), 106, 7);
        miss(FRAGMENTS.subList(0, 1), BLOCKS);
        miss(FRAGMENTS.subList(1, 2), new Extent(105, 1));
        miss(FRAGMENTS.subList(2, 3), new Extent(106, 1));
        devices.getFirst().forgetHistory();
        assertThat(Extent.blocks(Extent.of(fill(FRAGMENTS.subList(0, 1)).getCopiedList()))).isEqualTo(BLOCKS.count());
        assertThat(read(true)).isEqualTo(Findings.GOOD);
        assertThat(devices.getFirst().history().stream().filter(SimulatedDevice.Write.class::isInstance).skip(1))
                .allMatch(write -> ((SimulatedDevice.Write) write).byteOffset() % BLOCK == 0);
    }

    @Test
    void a_bad_sector_that_refuses_a_part_is_reported_whole_and_its_disk_is_not_blamed() throws DeviceException {
        store(FRAGMENTS);
        miss(FRAGMENTS.subList(0, 1), BLOCKS);
        devices.getFirst().failReads(new Extent(25, 1));
        devices.getFirst().failWrites(new Extent(25, 1));
        assertThat(fill(FRAGMENTS.subList(0, 1)).getTargetFailed()).isFalse();
        assertThat(chunks.takeDamage()).containsExactly(
                ChunkMap.message(FRAGMENTS.getFirst(), List.of(new Extent(100, 4))).toBuilder().setBadSectors(true).build());
    }

    @Test
    void replicas_fill_a_code_only_at_once_and_a_bad_one_costs_only_that_code() throws DeviceException {
        store(REPLICAS);
        rot(REPLICAS.getFirst(), 105, 7);
        change(chunkWith(Stream.concat(REPLICAS.stream(), FRAGMENTS.stream()).toList()));
        miss(FRAGMENTS, BLOCKS);
        assertThat(fill(FRAGMENTS.subList(0, 3)).getCopiedList()).isEmpty();
        assertThat(fill(FRAGMENTS).getCopiedList()).containsExactly(BLOCKS.toMessage());
        assertThat(read(true)).isEqualTo(new Findings(true, 1, 0));
        assertThat(blamed()).containsAll(FRAGMENTS).contains(REPLICAS.getFirst()).doesNotContain(REPLICAS.getLast());
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void reads_go_round_a_slow_disk_and_try_it_again_later(boolean parity) throws DeviceException {
        var copies = parity ? FRAGMENTS : REPLICAS;
        store(copies);
        stalledNr = copies.getFirst().device();
        for (int i = 0; i < 20; i++) {
            assertThat(read(false)).isEqualTo(Findings.GOOD);
        }
        assertThat(Duration.ofNanos(clock.nanos)).isLessThan(Duration.ofMillis(200));
        assertThat(unanswered).hasSize(1);
        assertThat(io.waits()).isEmpty();

        clock.park(Duration.ofSeconds(30).toNanos());
        assertThat(read(false)).isEqualTo(Findings.GOOD);
        assertThat(unanswered).hasSize(2);
        assertThat(blamed()).isEmpty();
        unanswered.getFirst().completeExceptionally(new DeviceException("a bad sector"));
        assertThat(blamed()).containsExactly(copies.getFirst());
    }
}
