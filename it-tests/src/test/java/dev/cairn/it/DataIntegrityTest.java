package dev.cairn.it;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.ForwardingDevice;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Xattrs;
import dev.cairn.filesystem.data.Allocation;
import dev.cairn.filesystem.data.DataIo;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.filesystem.values.ChecksumException;
import dev.cairn.filesystem.values.Flags;
import dev.cairn.filesystem.values.SetAttr;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.maintenance.compaction.Compaction;
import dev.cairn.maintenance.scrub.Scrubber;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.SpaceReport;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.mount.Operation.Hold;
import dev.cairn.transaction.run.BlockCache;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.slf4j.LoggerFactory;

/// What docs/design/integrity.md promises, on the real mount, server and runs over simulated devices.
@Timeout(120)
@Tag("slow")
class DataIntegrityTest {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int METADATA_BLOCK = 65_536;

    private final SplittableRandom random = new SplittableRandom(1);
    private final SimulatedVolume volume = SimulatedVolume.fresh(1024, 8192);
    private final long file = volume.create(Inode.ROOT_INO, "file");
    private final MemorySegment buffer = Arena.ofAuto().allocate(1 << 20);
    private final Logger cacheLog = (Logger) LoggerFactory.getLogger(BlockCache.class);

    @AfterEach
    void end() {
        cacheLog.setLevel(null);
        volume.close();
    }

    private byte[] bytes(int count) {
        var bytes = new byte[count];
        random.nextBytes(bytes);
        return bytes;
    }

    private Inode inode() {
        return volume.run(Hold.READ, tx -> Attributes.get(tx, file));
    }

    private long free() {
        return volume.run(Hold.READ, Tx::space).getData().getFree();
    }

    private Manifest manifestAt(long instant) {
        var state = new ServerState();
        volume.journalAt(instant).forEach(state::apply);
        return state.manifest();
    }

    /// What a new mount of these devices reads, without the second that it takes to start one.
    private static ReadTx reader(Manifest manifest, BlockDevice metadata, BlockDevice data) {
        var items = new CommittedItems(manifest, metadata, SimulatedVolume.FSID, 4 << 20);
        return new SnapshotTx(items, 0, data, SpaceReport.getDefaultInstance(), 0, Formats.NEWEST);
    }

    private byte[] read(ReadTx tx) throws DeviceException {
        var plan = new DataPlan();
        FileData.planRead(tx, file, 0, buffer.byteSize(), plan);
        DataIo.read(plan, buffer);
        return buffer.asSlice(0, plan.bytes()).toArray(JAVA_BYTE);
    }

    @Test
    void contents_and_version_belong_together_after_a_power_cut_at_any_instant() throws DeviceException {
        volume.commit();
        long begin = volume.data.recording().now();
        var versions = new HashMap<Long, byte[]>();
        byte[] model = {};
        versions.put(0L, model);
        for (int step = 0; step < 200; step++) {
            int offset = random.nextInt(3) == 0 ? model.length : random.nextInt(6 * BLOCK);
            if (step % 7 == 6) {
                volume.run(Hold.MODIFY, tx -> Attributes.set(tx, file, SetAttr.NONE.size(offset), SimulatedVolume.now()));
                model = Arrays.copyOf(model, offset);
            } else {
                // Within one block, so that it is one plan and one version.
                byte[] bytes = bytes(Math.min(BLOCK - offset % BLOCK, 1 + random.nextInt(BLOCK)));
                volume.write(file, offset, bytes);
                model = Arrays.copyOf(model, Math.max(model.length, offset + bytes.length));
                System.arraycopy(bytes, 0, model, offset, bytes.length);
            }
            versions.put(inode().dataVersion, model);
            if (step % 5 == 4) volume.commit();
        }
        var seen = new HashSet<Long>();
        for (long instant = volume.data.recording().now(); instant >= begin; instant--) {
            var manifest = manifestAt(instant);
            for (var tearing : SimulatedDevice.Tearing.values()) {
                var tx = reader(manifest, volume.metadata.crash(instant, random, tearing), volume.data.crash(instant, random, tearing));
                long version = Attributes.get(tx, file).dataVersion;
                assertArrayEquals(versions.get(version), read(tx), "instant " + instant + ", " + tearing);
                seen.add(version);
            }
        }
        assertThat(seen).hasSizeGreaterThanOrEqualTo(40);
    }

    @Test
    void damage_that_only_compaction_has_met_is_listed(@TempDir Path state) throws DeviceException {
        volume.write(file, 0, bytes(3 * BLOCK));
        volume.commit();
        var plan = new DataPlan();
        FileData.planRead(reader(manifestAt(Long.MAX_VALUE), volume.metadata, volume.data), file, BLOCK, BLOCK, plan);
        long place = Scrubbing.firstPlace(plan);
        volume.data.write(place * BLOCK, buffer.asSlice(0, BLOCK));
        var round = CompactionRound.newBuilder().setId(1).addBlocks(new Extent(place - 1, 3).toMessage()).build();
        try (var scrubber = Scrubber.open(volume.mount, () -> false, state.resolve("scrub.json"), new SimpleMeterRegistry(), "node",
                _ -> new CompletableFuture<>()); var _ = Compaction.start(volume.mount, () -> false, new SimpleMeterRegistry())) {
            Awaitility.await().atMost(Duration.ofSeconds(60)).until(() -> {
                // This volume's server has no round, and says so again and again.
                volume.mount.chunks().compaction.assign(round);
                return scrubber.trouble().isPresent();
            });
            assertThat(scrubber.status().getDamageList()).map(Scrubber::describe).singleElement().asString()
                    .startsWith("file at offset 4096:");
        }
    }

    private static BlockDevice flipped(BlockDevice sound, long at, int bit) {
        return new ForwardingDevice(sound) {
            @Override
            public void read(long offset, MemorySegment into) throws DeviceException {
                super.read(offset, into);
                long index = at - offset;
                if (index >= 0 && index < into.byteSize()) into.set(JAVA_BYTE, index, (byte) (into.get(JAVA_BYTE, index) ^ (1 << bit)));
            }

            @Override
            public CheckedRead.Findings readChecked(CheckedRead read) throws DeviceException {
                return read.fromOnlyCopy(this);
            }

            @Override
            public boolean readWithoutWaiting(long offset, MemorySegment into) {
                return false;
            }
        };
    }

    @Test
    void ten_thousand_flipped_bits_never_give_wrong_bytes() throws DeviceException {
        byte[] contents = bytes(8 * BLOCK + 1000);
        volume.write(file, 0, contents);
        // Too much for a commit's message: the file's items go to the metadata device.
        byte[] ballast = bytes(50_000);
        volume.run(Hold.ALLOCATE, tx -> {
            Xattrs.set(tx, file, new byte[] {'u', 's', 'e', 'r', '.', 'x'}, ballast, 0, false, SimulatedVolume.now());
            return null;
        });
        volume.commit();
        long instant = volume.data.recording().now();
        var manifest = manifestAt(instant);
        var metadata = volume.metadata.crash(instant, random, SimulatedDevice.Tearing.values()[0]);
        var runs = manifest.getRunsList().stream().flatMap(run -> run.getExtentsList().stream()).toList();
        var places = new ArrayList<Long>();
        FileData.mapExtents(reader(manifest, metadata, volume.data), file, 0, (_, place, _, _, _) -> places.add(place));
        assertThat(places).hasSize(1);
        cacheLog.setLevel(Level.ERROR);
        int refused = 0;
        for (int n = 0; n < 5000; n++) {
            long inData = places.getFirst() * BLOCK + random.nextInt(contents.length);
            var tx = reader(manifest, metadata, flipped(volume.data, inData, random.nextInt(8)));
            assertThatThrownBy(() -> read(tx)).isInstanceOf(ChecksumException.class).hasMessageStartingWith("block " + inData / BLOCK);
            var run = runs.get(random.nextInt(runs.size()));
            long inMetadata = run.getStart() * METADATA_BLOCK + random.nextLong(run.getCount() * METADATA_BLOCK);
            try {
                assertArrayEquals(contents, read(reader(manifest, flipped(metadata, inMetadata, random.nextInt(8)), volume.data)));
            } catch (CommittedItems.Unreadable e) {
                refused++;
            }
        }
        assertThat(refused).as("flips that hit metadata which the read needs").isGreaterThan(1000);
    }

    private void fill(long ino) {
        long size = volume.run(Hold.READ, tx -> Attributes.get(tx, ino)).size;
        assertThatThrownBy(() -> {
            for (long at = size; at < 1L << 30; at += 64 * BLOCK) volume.write(ino, at, new byte[64 * BLOCK]);
        }).isSameAs(Errno.ENOSPC.failure());
        assertThat(free()).isZero();
    }

    @Test
    void a_full_volume_is_overwritten_by_several_writers_at_once_and_by_a_late_mount() throws Exception {
        long before = free();
        fill(file);
        byte[] bytes = bytes(100 * BLOCK);
        var writers = new CompletableFuture<?>[4];
        for (int i = 0; i < writers.length; i++) {
            long offset = i * 200L * BLOCK + 5;
            writers[i] = CompletableFuture.runAsync(() -> volume.write(file, offset, bytes), Thread.ofPlatform().daemon()::start);
        }
        CompletableFuture.allOf(writers).get(60, TimeUnit.SECONDS);
        assertArrayEquals(bytes, Arrays.copyOfRange(volume.read(file), 5, 5 + bytes.length));
        volume.commit();
        fill(file);
        var late = volume.idleMount();
        volume.write(late, file, 7, Arrays.copyOf(bytes, 10 * BLOCK));
        assertThat(late.stop().toCompletableFuture().get(20, TimeUnit.SECONDS)).isNull();
        volume.unlink(Inode.ROOT_INO, "file");
        volume.commit();
        Awaitility.await().atMost(Duration.ofSeconds(20)).until(this::free, now -> now == before);
    }

    /// One grant then brings fewer blocks than the low mark, although many are free.
    @Test
    void free_space_in_single_blocks_can_be_used_to_the_last_one() {
        try (var large = SimulatedVolume.fresh(1024, 65_536)) {
            long sieve = allocateAll(large, "sieve");
            for (long block = 0; block < 20_000; block += 2) {
                long offset = block * BLOCK;
                large.run(Hold.MODIFY, tx -> Allocation.fallocate(tx, sieve, Flags.FALLOC_PUNCH_HOLE | Flags.FALLOC_KEEP_SIZE,
                        offset, BLOCK, SimulatedVolume.now(), null));
            }
            large.commit();
            assertThat(large.mount.stop()).succeedsWithin(Duration.ofSeconds(30));
            try (var again = SimulatedVolume.after(large.metadata, large.data, large.journalAt(Long.MAX_VALUE))) {
                allocateAll(again, "rest");
            }
        }
    }

    private static long allocateAll(SimulatedVolume on, String name) {
        long ino = on.create(Inode.ROOT_INO, name);
        assertThatThrownBy(() -> {
            for (int step = 0; step < 10_000; step++) {
                on.run(Hold.ALLOCATE, tx ->
                        Allocation.fallocate(tx, ino, 0, Attributes.get(tx, ino).size, 1 << 30, SimulatedVolume.now(), null));
            }
        }).isSameAs(Errno.ENOSPC.failure());
        assertThat(on.run(Hold.READ, Tx::space).getData().getFree()).isZero();
        return ino;
    }

    @Test
    void unaligned_appends_stay_contiguous_and_their_checksums_take_less_than_a_fifth_of_a_percent() {
        int recordBytes = 10_240;
        int records = 1600;
        for (long n = 0; n < records; n++) {
            volume.write(file, n * recordBytes, bytes(recordBytes));
            if (n % 100 == 99) volume.commit();
        }
        assertThat(inode().extents).isLessThan(50);
        long itemBytes = volume.run(Hold.READ, tx -> {
            long sum = 0;
            for (var all = tx.scan(Key.MIN, Key.MAX); all.next(); ) sum += Item.bytesInRun(all.value().length);
            return sum;
        });
        assertThat(itemBytes).isLessThan(records * recordBytes / 500);
    }
}
