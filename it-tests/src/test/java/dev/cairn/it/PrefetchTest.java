package dev.cairn.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.data.Archive;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.ReadStamp;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.data.Writes;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.prefetch.Prefetcher;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.proto.ChangeSnapshots;
import dev.cairn.transaction.client.MountClient;
import dev.cairn.transaction.mount.Operation.Hold;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Plays the cases of docs/design/prefetch.md. All contents here have the same CRC, so no checksum hides a missing rule.
@Tag("slow")
@Tag("embedded")
class PrefetchTest implements Prefetcher.Reader {
    private static final int BLOCK = 4096;
    private static final int FILES = 10;
    /// Reading so many starts the guessing.
    private static final int FIRST_FILES = 3;
    private static final int CHANGED = 5;

    private final SimpleMeterRegistry meters = new SimpleMeterRegistry();
    private final List<Runnable> queuedReads = new ArrayList<>();
    private final MemorySegment buffer = Arena.ofAuto().allocate(1 << 20, BLOCK);
    private SimulatedVolume volume = SimulatedVolume.fresh(1024, 16_384);
    private final VolumeClient client = new VolumeClient(event -> volume.mount.submit(event));
    private final Prefetcher prefetcher = new Prefetcher(client, "test", meters, Runnable::run, queuedReads::add, queuedReads::add,
            System::nanoTime);
    private long dir;
    private List<Long> files;
    private long changed;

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

    /// A block that ends with the CRC of its other bytes always has the same CRC.
    static byte[] contents(int seed) {
        var bytes = new byte[BLOCK];
        new SplittableRandom(seed).nextBytes(bytes);
        var crc = new CRC32C();
        crc.update(bytes, 0, BLOCK - Integer.BYTES);
        return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).putInt(BLOCK - Integer.BYTES, (int) crc.getValue()).array();
    }

    private long create(long parent, int nr, byte[] contents) {
        long ino = volume.create(parent, "f" + nr);
        volume.write(ino, 0, contents);
        return ino;
    }

    @BeforeEach
    void makeFiles() {
        dir = volume.mkdir(Inode.ROOT_INO, "dir");
        files = IntStream.range(0, FILES).mapToObj(nr -> create(dir, nr, contents(nr))).toList();
        changed = files.get(CHANGED);
        volume.commit();
        volume.data.cacheCold(true);
    }

    @AfterEach
    void close() {
        volume.close();
    }

    private DataPlan plan(MountClient mount, long ino) {
        var plan = new DataPlan();
        return new VolumeClient(mount).run("test", Hold.READ, null, tx -> {
            FileData.planRead(tx, ino, 0, buffer.byteSize(), plan);
            return plan;
        });
    }

    private byte[] read(long ino) throws DeviceException {
        return read(Prefetcher.LIVE, plan(volume.mount, ino));
    }

    private byte[] read(int snapshotNr, DataPlan plan) throws DeviceException {
        try {
            prefetcher.read(snapshotNr, plan, buffer, this);
            return buffer.asSlice(0, plan.bytes()).toArray(ValueLayout.JAVA_BYTE);
        } finally {
            plan.release();
        }
    }

    private byte[] readInSnapshot(int snapshotNr, long ino) throws DeviceException {
        var plan = new DataPlan();
        FileData.planRead(client.snapshots.open(snapshotNr), ino, 0, BLOCK, plan);
        return read(snapshotNr, plan);
    }

    private long count(String name) {
        return (long) meters.get("cairn_prefetch_" + name).counter().count();
    }

    /// The reads of the other files are queued afterwards.
    private void guess() throws DeviceException {
        for (long ino : files.subList(0, FIRST_FILES)) {
            read(ino);
        }
        assertThat(queuedReads).isNotEmpty();
    }

    private void fetch() {
        queuedReads.forEach(Runnable::run);
        queuedReads.clear();
    }

    private Extent place(long ino) {
        var plan = plan(volume.mount, ino);
        plan.release();
        return Scrubbing.places(plan).getFirst();
    }

    private void commit(MountClient mount) {
        new VolumeClient(mount).commit();
    }

    /// As compaction does it. The file keeps its data_version.
    private void move(MountClient mount, long ino) throws DeviceException {
        var mover = new VolumeClient(mount);
        var read = plan(mount, ino);
        mover.read(read, buffer);
        var write = new DataPlan();
        mover.run("test", Hold.ALLOCATE, null, tx -> Scrubbing.planRewrite(tx, read, write));
        DataIo.write(write, buffer);
        mover.run("test", Hold.MODIFY, write.pin(), tx -> Writes.finish(tx, write, SimulatedVolume.now(), null));
        write.release();
        commit(mount);
    }

    /// Another file gets the block just before the queued read meets it.
    private void reuseAndFetch(Extent block) throws DeviceException {
        volume.data.beforeRead = () -> {
            volume.data.beforeRead = () -> {};
            try {
                volume.data.write(block.start() * BLOCK, buffer.asSlice(0, BLOCK).copyFrom(MemorySegment.ofArray(contents(-1))));
            } catch (DeviceException e) {
                throw new AssertionError(e);
            }
        };
        fetch();
    }

    @Test
    void the_rest_of_a_directory_comes_in_one_request_and_nothing_is_changed() throws DeviceException {
        long readsBefore = volume.data.reads.sum();
        guess();
        fetch();
        int events = volume.journal.size();
        for (int nr = FIRST_FILES; nr < FILES; nr++) {
            assertThat(read(files.get(nr))).isEqualTo(contents(nr));
        }
        assertThat(volume.data.reads.sum() - readsBefore).isEqualTo(FIRST_FILES + 1);
        assertThat(count("used_bytes")).isEqualTo(count("fetched_bytes")).isEqualTo((FILES - FIRST_FILES) * BLOCK);
        assertThat(meters.get("cairn_prefetch_cache_bytes").gauge().value()).isZero();
        volume.commit();
        assertThat(volume.journal).hasSize(events);
    }

    @Test
    void a_program_does_not_wait_behind_queued_guesses() throws DeviceException {
        guess();
        assertThat(read(changed)).isEqualTo(contents(CHANGED));
        assertThat(count("used_bytes")).isEqualTo(BLOCK);
    }

    @Test
    void an_overwrite_by_this_mount_is_seen() throws DeviceException {
        guess();
        fetch();
        volume.write(changed, 0, contents(-1));
        assertThat(read(changed)).isEqualTo(contents(-1));
        assertThat(read(files.getLast())).isEqualTo(contents(FILES - 1));
        assertThat(count("used_bytes")).isEqualTo(BLOCK);
    }

    @Test
    void an_append_in_place_is_seen() throws DeviceException {
        long last = create(dir, FILES, Arrays.copyOf(contents(-1), 100));
        guess();
        fetch();
        volume.write(last, 100, Arrays.copyOfRange(contents(-1), 100, BLOCK));
        volume.write(last, BLOCK, contents(-2));
        assertThat(read(last)).startsWith(contents(-1)).endsWith(contents(-2));
    }

    @Test
    void an_overwrite_by_another_mount_is_seen_and_does_not_wait_for_the_guess() throws DeviceException {
        var other = volume.idleMount();
        guess();
        volume.write(other, changed, 0, contents(-1));
        fetch();
        assertThat(read(changed)).isEqualTo(contents(-1));
    }

    @Test
    void a_block_that_this_mount_has_moved_away_from_is_not_taken() throws DeviceException {
        var block = place(changed);
        guess();
        move(volume.mount, changed);
        reuseAndFetch(block);
        assertThat(read(changed)).isEqualTo(contents(CHANGED));
    }

    @Test
    void a_block_that_another_mount_has_moved_away_from_is_not_taken() throws DeviceException {
        var other = volume.idleMount();
        var block = place(changed);
        guess();
        move(other, changed);
        reuseAndFetch(block);
        assertThat(read(changed)).isEqualTo(contents(CHANGED));
    }

    /// A program's own read that has given up its pin: see docs/design/slow-clients.md.
    private ReadStamp unpinned() {
        var plan = plan(volume.mount, changed);
        plan.unpin();
        return ReadStamp.of(plan);
    }

    private boolean isConfirmed(ReadStamp stamp) {
        var plan = plan(volume.mount, changed);
        try {
            return stamp.isConfirmedBy(plan);
        } finally {
            plan.release();
        }
    }

    @Test
    void an_unpinned_read_outlives_changes_of_other_files_only() {
        var other = volume.idleMount();
        // Until a hand-over, this mount keeps its last commits in a table, where they count as uncommitted.
        volume.write(other, files.getLast(), 0, contents(-1));
        var stamp = unpinned();
        volume.write(other, files.getFirst(), 0, contents(-1));
        assertThat(isConfirmed(stamp)).isTrue();
        volume.write(other, changed, 0, contents(-1));
        assertThat(isConfirmed(stamp)).isFalse();
    }

    @Test
    void an_unpinned_read_is_void_if_its_blocks_have_moved_away_and_back() throws DeviceException {
        var other = volume.idleMount();
        var before = unpinned();
        move(other, changed);
        assertThat(isConfirmed(before)).isFalse();
        assertThat(isConfirmed(new ReadStamp(before.device(), before.dataVersion(), before.bytes(), unpinned().stored(), before.tenure(),
                before.extentsSeq()))).as("with the same places").isFalse();
    }

    @Test
    void an_unpinned_read_takes_no_mismatch_for_damage() {
        var plan = plan(volume.mount, changed);
        plan.unpin();
        volume.data.corrupt(place(changed).start() * BLOCK, 1);
        assertThatThrownBy(() -> DataIo.read(plan, buffer)).isExactlyInstanceOf(DeviceException.class);
    }

    private long release(long ino) {
        long version = volume.run(Hold.READ, tx -> Attributes.get(tx, ino)).dataVersion;
        volume.run(Hold.MODIFY, tx -> Archive.release(tx, ino, version, 0, BLOCK, false));
        return version;
    }

    @Test
    void a_block_that_a_release_has_freed_is_not_taken_after_the_recall() throws DeviceException {
        var block = place(changed);
        long staged = volume.run(Hold.ALLOCATE, tx -> Namespace.tmpfile(tx, dir, 0600, Creator.ROOT, SimulatedVolume.now())).ino;
        volume.write(staged, 0, contents(CHANGED));
        guess();
        long version = release(changed);
        volume.run(Hold.ALLOCATE, tx -> Archive.stage(tx, staged, 0, changed, 0, BLOCK, version, SimulatedVolume.now()));
        volume.commit();
        reuseAndFetch(block);
        assertThat(read(changed)).isEqualTo(contents(CHANGED));
    }

    @Test
    void a_mount_that_has_lost_its_changes_does_not_take_their_bytes_for_the_same_version() throws DeviceException {
        volume.write(changed, 0, contents(-1));
        guess();
        fetch();
        volume.close();
        volume = SimulatedVolume.after(volume.metadata.restart(), volume.data.restart(), volume.journalAt(Long.MAX_VALUE));
        volume.write(changed, 0, contents(-2));
        assertThat(read(changed)).isEqualTo(contents(-2));
    }

    @Test
    void damage_is_an_error_only_for_its_own_file_and_only_until_it_is_healed() throws DeviceException {
        long healed = files.get(CHANGED + 1);
        List.of(changed, healed).forEach(ino -> volume.data.corrupt(place(ino).start() * BLOCK, 1));
        guess();
        fetch();
        volume.data.corrupt(place(healed).start() * BLOCK, 1);
        assertThatThrownBy(() -> read(changed)).isInstanceOf(ChecksumException.class);
        assertThat(read(healed)).isEqualTo(contents(CHANGED + 1));
        assertThat(read(files.getLast())).isEqualTo(contents(FILES - 1));
    }

    @Test
    void a_bad_sector_fails_no_neighbour() throws DeviceException {
        volume.data.failReads(place(changed));
        guess();
        fetch();
        assertThat(read(files.getLast())).isEqualTo(contents(FILES - 1));
        assertThatThrownBy(() -> read(changed)).isInstanceOf(DeviceException.class);
    }

    @Test
    void a_snapshot_and_the_live_volume_each_get_their_own_contents() throws DeviceException {
        var create = ChangeSnapshots.newBuilder().setCreate(ChangeSnapshots.Create.newBuilder().setName("one"));
        int snapshotNr = client.snapshots.change(create.build()).getSnapshot().getNr();
        volume.write(changed, 0, contents(-1));
        guess();
        for (int nr = 0; nr < FILES; nr++) {
            assertThat(readInSnapshot(snapshotNr, files.get(nr))).isEqualTo(contents(nr));
            fetch();
        }
        assertThat(read(changed)).isEqualTo(contents(-1));
        assertThat(count("used_bytes")).isEqualTo((FILES - FIRST_FILES + 1) * BLOCK);
    }

    @Test
    void offline_files_and_those_under_the_lock_of_another_mount_are_left_alone() throws DeviceException {
        var other = volume.idleMount();
        long foreign = create(volume.mkdir(Inode.ROOT_INO, "elsewhere"), 0, contents(-1));
        volume.run(Hold.ALLOCATE, tx -> Namespace.link(tx, foreign, dir, "linked".getBytes(UTF_8), SimulatedVolume.now()));
        release(changed);
        volume.write(other, foreign, 0, contents(-2));
        int events = volume.journal.size();
        guess();
        fetch();
        assertThat(meters.get("cairn_prefetch_cache_bytes").gauge().value()).isEqualTo((FILES - FIRST_FILES - 1) * BLOCK);
        assertThat(volume.journal).as("the other mount has not had to commit").hasSize(events);
    }

    @Test
    void files_that_are_never_read_do_not_fill_the_heap() throws DeviceException {
        var large = new byte[1 << 20];
        long earner = create(Inode.ROOT_INO, 0, large);
        for (int round = 0; round < 7; round++) {
            long parent = volume.mkdir(Inode.ROOT_INO, "round" + round);
            files = IntStream.range(0, 2 * FIRST_FILES)
                    .mapToObj(nr -> create(parent, nr, nr < FIRST_FILES ? contents(nr) : large)).toList();
            volume.commit();
            for (int nr = 0; nr < 64; nr++) {
                read(earner);
            }
            guess();
            fetch();
        }
        assertThat(count("fetched_bytes")).isGreaterThan(20 << 20);
        assertThat(meters.get("cairn_prefetch_cache_bytes").gauge().value()).isLessThanOrEqualTo(16 << 20);
    }
}
