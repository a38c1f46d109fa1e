package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.Operation.Hold;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A large file is read over a long link. All its blocks have the same CRC, so no checksum hides a missing rule.
@Tag("slow")
@Tag("embedded")
class StreamPrefetchTest implements Prefetcher.Reader {
    private static final int BLOCK = 4096;
    private static final int MIB = 1 << 20;
    private static final int FILE_BYTES = 24 * MIB + 100;
    /// Reading so much makes a stream.
    private static final int FIRST_BYTES = 17 * MIB;
    private static final int CHANGED = 20 * MIB;
    /// Each read begins in another place of a piece, and some need two pieces.
    private static final int READ_BYTES = 300 * 1024;

    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final List<Runnable> queuedFetches = new ArrayList<>();
    private final MemorySegment buffer = Arena.ofAuto().allocate(MIB, BLOCK);
    private final SimulatedVolume volume = SimulatedVolume.fresh(1024, 32_768);
    private final VolumeClient client = new VolumeClient(volume.mount);
    private final AtomicLong clockNanos = new AtomicLong();
    private final Prefetcher prefetcher = new Prefetcher(client, "test", meters, Runnable::run, Runnable::run, queuedFetches::add,
            () -> clockNanos.addAndGet(1_000_000));
    private final byte[] expected = new byte[FILE_BYTES];
    private long ino;
    private int snapshotNr = Prefetcher.LIVE;

    @Override
    public int thread() {
        return 1;
    }

    @Override
    public boolean prefersNotToWait() {
        return false;
    }

    @Override
    public void mayWaitForDevice() {}

    @BeforeEach
    void makeFile() {
        for (int at = 0; at < FILE_BYTES; at += BLOCK) {
            System.arraycopy(PrefetchTest.contents(at), 0, expected, at, Math.min(BLOCK, FILE_BYTES - at));
        }
        ino = volume.create(Inode.ROOT_INO, "large");
        for (int at = 0; at < FILE_BYTES; at += MIB) {
            volume.write(ino, at, Arrays.copyOfRange(expected, at, Math.min(at + MIB, FILE_BYTES)));
        }
        volume.commit();
        volume.data.cacheCold(true);
        volume.data.roundTripNanos = Duration.ofMillis(100).toNanos();
    }

    @AfterEach
    void close() {
        prefetcher.close();
        fetch();
        volume.close();
    }

    private DataPlan plan(MountClient mount, long offset, long bytes) {
        var plan = new DataPlan();
        if (snapshotNr != Prefetcher.LIVE) {
            FileData.planRead(client.snapshots.open(snapshotNr), ino, offset, bytes, plan);
            return plan;
        }
        return new VolumeClient(mount).run("test", Hold.READ, null, tx -> {
            FileData.planRead(tx, ino, offset, bytes, plan);
            return plan;
        });
    }

    private void readAndCompare(int from, int end) throws DeviceException {
        for (int at = from; at < end; at += READ_BYTES) {
            int bytes = Math.min(READ_BYTES, end - at);
            var plan = plan(volume.mount, at, bytes);
            try {
                prefetcher.read(snapshotNr, plan, buffer, this);
            } finally {
                plan.release();
            }
            byte[] got = buffer.asSlice(0, plan.bytes()).toArray(ValueLayout.JAVA_BYTE);
            assertThat(Arrays.mismatch(got, Arrays.copyOfRange(expected, at, at + bytes))).as("the wrong byte behind %d", at).isEqualTo(-1);
        }
    }

    private void beginStream() throws DeviceException {
        readAndCompare(0, FIRST_BYTES);
        assertThat(queuedFetches).isNotEmpty();
    }

    private void fetch() {
        queuedFetches.forEach(Runnable::run);
        queuedFetches.clear();
    }

    private long count(String name) {
        return (long) meters.get("cairn_prefetch_" + name).counter().count();
    }

    private long changedPlace() {
        var plan = plan(volume.mount, CHANGED, BLOCK);
        plan.release();
        return plan.firstPlace();
    }

    private void overwrite(MountClient mount) {
        volume.write(mount, ino, CHANGED, PrefetchTest.contents(-1));
    }

    private void expectOverwrite() {
        System.arraycopy(PrefetchTest.contents(-1), 0, expected, CHANGED, BLOCK);
    }

    @Test
    void the_rest_of_a_stream_is_read_once_and_its_memory_is_given_back() throws DeviceException {
        beginStream();
        fetch();
        long reads = volume.data.reads.sum();

        readAndCompare(FIRST_BYTES, FILE_BYTES);

        assertThat(volume.data.reads.sum()).isEqualTo(reads);
        assertThat(count("used_bytes")).isEqualTo(count("fetched_bytes")).isEqualTo(FILE_BYTES - FIRST_BYTES);
        assertThat(meters.get("cairn_prefetch_stream_bytes").gauge().value()).isZero();
    }

    @Test
    void a_program_does_not_wait_for_pieces_that_have_not_begun_and_they_are_not_fetched_later() throws DeviceException {
        beginStream();

        readAndCompare(FIRST_BYTES, FILE_BYTES);
        fetch();

        assertThat(count("fetched_bytes")).isZero();
    }

    @Test
    void an_overwrite_by_this_mount_is_seen() throws DeviceException {
        beginStream();
        fetch();

        overwrite(volume.mount);

        expectOverwrite();
        readAndCompare(FIRST_BYTES, FILE_BYTES);
    }

    @Test
    void another_mount_overwrites_and_commits_during_a_transfer_and_that_is_seen() throws DeviceException {
        var other = volume.idleMount();
        beginStream();
        volume.data.beforeRead = () -> {
            volume.data.beforeRead = () -> {};
            overwrite(other);
            new VolumeClient(other).commit();
        };
        fetch();

        expectOverwrite();
        readAndCompare(FIRST_BYTES, FILE_BYTES);
    }

    @Test
    void pieces_outlive_a_change_of_another_file_under_the_same_lock() throws DeviceException {
        long neighbour = volume.create(Inode.ROOT_INO, "neighbour");
        var other = volume.idleMount();
        volume.write(other, neighbour, 0, new byte[1]);
        beginStream();
        fetch();

        volume.write(other, neighbour, 0, new byte[1]);

        readAndCompare(FIRST_BYTES, FILE_BYTES);
        assertThat(count("used_bytes")).isGreaterThan((FILE_BYTES - FIRST_BYTES) / 2);
    }

    /// As compaction does it. The file keeps its data_version.
    private void moveChangedBlock(MountClient mount) throws DeviceException {
        var mover = new VolumeClient(mount);
        var read = plan(mount, CHANGED, BLOCK);
        mover.read(read, buffer);
        var write = new DataPlan();
        mover.run("test", Hold.ALLOCATE, null, tx -> Scrubbing.planRewrite(tx, read, write));
        DataIo.write(write, buffer);
        mover.run("test", Hold.MODIFY, write.pin(), tx -> Writes.finish(tx, write, SimulatedVolume.now(), null));
        write.release();
        mover.commit();
    }

    @Test
    void a_block_that_has_moved_away_and_been_used_again_during_its_transfer_is_not_taken() throws DeviceException {
        var other = volume.idleMount();
        long place = changedPlace();
        beginStream();
        volume.data.beforeRead = () -> {
            if (count("fetched_bytes") > CHANGED - FIRST_BYTES) {
                moveAndReuse(other, place);
            }
        };
        fetch();

        assertThat(changedPlace()).isNotEqualTo(place);
        readAndCompare(FIRST_BYTES, FILE_BYTES);
    }

    private void moveAndReuse(MountClient mover, long place) {
        volume.data.beforeRead = () -> {};
        try {
            moveChangedBlock(mover);
            volume.data.write(place * BLOCK, buffer.asSlice(0, BLOCK).copyFrom(MemorySegment.ofArray(PrefetchTest.contents(-1))));
        } catch (DeviceException e) {
            throw new AssertionError(e);
        }
    }

    @Test
    void damage_is_an_error_only_for_its_own_read_and_only_until_it_is_healed() throws DeviceException {
        volume.data.corrupt(changedPlace() * BLOCK, 1);
        beginStream();
        fetch();

        readAndCompare(FIRST_BYTES, CHANGED);
        assertThatThrownBy(() -> readAndCompare(CHANGED, CHANGED + BLOCK)).isInstanceOf(ChecksumException.class);
        volume.data.corrupt(changedPlace() * BLOCK, 1);
        readAndCompare(CHANGED, FILE_BYTES);
    }

    @Test
    void offline_blocks_ahead_are_left_alone() throws DeviceException {
        long version = volume.run(Hold.READ, tx -> Attributes.get(tx, ino)).dataVersion;
        volume.run(Hold.MODIFY, tx -> Archive.release(tx, ino, version, CHANGED, MIB, false));
        beginStream();

        fetch();

        assertThat(count("fetched_bytes")).isEqualTo(FILE_BYTES - FIRST_BYTES - MIB);
        readAndCompare(FIRST_BYTES, CHANGED);
    }

    @Test
    void a_snapshot_and_the_live_file_each_get_their_own_contents() throws DeviceException {
        var create = ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName("one"));
        snapshotNr = client.snapshots.change(create.build()).getSnapshot().getNr();
        overwrite(volume.mount);
        beginStream();
        fetch();

        readAndCompare(FIRST_BYTES, FILE_BYTES);
        assertThat(count("used_bytes")).isEqualTo(FILE_BYTES - FIRST_BYTES);

        snapshotNr = Prefetcher.LIVE;
        expectOverwrite();
        readAndCompare(FIRST_BYTES, FILE_BYTES);
    }
}
