package dev.cairn.it;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceLabel;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.Attributes;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.data.FileData;
import dev.cairn.filesystem.repair.AffectedFile;
import dev.cairn.filesystem.repair.Verdict;
import dev.cairn.maintenance.repair.StoredRuns;
import dev.cairn.maintenance.repair.VolumeRepair;
import dev.cairn.node.CheckedSpace;
import dev.cairn.proto.Manifest;
import dev.cairn.proto.RunRef;
import dev.cairn.proto.ServerEvent;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.Copy;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.SnapshotTx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

/// Damages the metadata blocks of a used volume, mounts it, repairs it, and compares every file with what it was.
/// `-Dcairn.repair.rounds=1000` plays so many rounds on 20,000 files, and `-Dcairn.repair.first=N` begins with round N.
@Tag("slow")
class RepairRoundsTest {
    private static final Integer LONG_ROUNDS = Integer.getInteger("cairn.repair.rounds");
    private static final int BLOCK = MetadataBlock.BYTES;
    private static final int REPAIRER = 4242;
    private static final long FSID = SimulatedVolume.FSID;

    private static UsedVolume used;
    private static ServerState sound;
    private static ReadTx before;
    private static int traceless;
    private static Map<String, FileView> files;
    private static Map<String, FileView> filesOfSnapshot;

    /// A live block of a run.
    private record Block(long address, RunRef run, int ordinal) {
        boolean hasItems() {
            return ordinal < run.getDataBlocks();
        }

        boolean isSummary() {
            return ordinal >= run.getDataBlocks() + run.getIndexBlocks() + run.getBloomBlocks();
        }
    }

    @BeforeAll
    static void makeVolume() {
        used = UsedVolume.make(LONG_ROUNDS == null ? 4000 : 20_000);
        sound = used.state();
        before = view(sound, sound.manifest(), pair(used.metadata()));
        files = walk(before);
        filesOfSnapshot = walk(view(sound, sound.snapshots().manifest(2), pair(used.metadata())));
        assertThat(files.values()).anyMatch(file -> file.blocks().contains("offline"));
        assertThat(CheckedSpace.of(sound, ChunkIo.of(sound.chunks(), used.metadata(), used.metadata()).device(DeviceLabel.Role.METADATA))
                .getProblemsList()).isEmpty();
    }

    @Test
    void a_check_blames_the_device_only_if_no_merge_has_freed_its_runs() {
        var unreadable = SimulatedDevice.create("meta", BLOCK, used.metadata().blocks());
        unreadable.failReads(new Extent(0, unreadable.blocks()));
        assertThat(CheckedSpace.of(sound, unreadable).getProblemsList()).singleElement().asString().contains("the metadata device fails");
        assertThat(CheckedSpace.of(sound, unreadable, new ServerState())).isEmpty();
    }

    @AfterAll
    static void freeVolume() {
        used = null;
        before = null;
        files = filesOfSnapshot = null;
    }

    private static ReadTx view(ServerState state, Manifest manifest, Map<Integer, SimulatedDevice> devices) {
        return new SnapshotTx(new StoredRuns(space(state, devices, Role.METADATA), FSID).items(manifest), 0,
                space(state, devices, Role.DATA), state.report(), 0, state.format());
    }

    private static Map<String, FileView> walk(ReadTx tx) {
        return FileView.walk(dir -> FileView.list(tx, dir), Inode.ROOT_INO);
    }

    private static List<Block> blocks(ServerState state) {
        var blocks = new ArrayList<Block>();
        for (RunRef run : state.manifest().getRunsList()) {
            int ordinal = run.getTrimmedBlocks();
            for (Extent extent : Runs.liveBlocks(run)) {
                for (long address = extent.start(); address < extent.end(); address++) {
                    blocks.add(new Block(address, run, ordinal++));
                }
            }
        }
        return blocks;
    }

    private static void damage(SimulatedDevice device, Block block, SplittableRandom random) throws IOException {
        damage(device, block.address * BLOCK, block, random);
    }

    private static void damage(SimulatedDevice device, long byteOffset, Block block, SplittableRandom random) throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment bytes = arena.allocate(BLOCK, 4096);
            int how = random.nextInt(3);
            if (how == 0) {
                device.read(byteOffset, bytes);
                int at = random.nextInt(BLOCK);
                bytes.set(ValueLayout.JAVA_BYTE, at, (byte) (bytes.get(ValueLayout.JAVA_BYTE, at) ^ 1 << random.nextInt(8)));
            } else if (how == 1) {
                // A block that has been written only once gets a sound block of an older run.
                used.metadata().read(block.address * BLOCK, bytes);
                byte[] former = used.overwritten().get(block.address);
                bytes.copyFrom(MemorySegment.ofArray(former != null
                        ? former : DamagedVolumeTest.olderRun(bytes.toArray(ValueLayout.JAVA_BYTE))));
            }
            device.write(byteOffset, bytes);
        }
    }

    /// Spoils all copies of the blocks that are hit, and all copies but one of every third other block.
    private static void damageCopies(SimulatedDisks disks, List<Block> hit, SplittableRandom random) throws IOException {
        ServerState state = disks.state();
        for (Block block : blocks(state)) {
            var copies = new ArrayList<>(state.chunks().chunkAt(Role.METADATA, block.address).copies());
            Collections.shuffle(copies, random);
            int spared = hit.contains(block) ? 0 : random.nextInt(3) == 0 ? 1 : copies.size();
            for (Copy copy : copies.subList(spared, copies.size())) {
                damage(disks.devices().get(copy.device()), copy.byteOffset(block.address), block, random);
            }
        }
        assertThat(new StoredRuns(space(state, disks.devices(), Role.METADATA), FSID).damagedBlocks(state, Integer.MAX_VALUE, _ -> {}))
                .as("blocks without a good copy").hasSameSizeAs(hit);
    }

    private static Map<Integer, SimulatedDevice> pair(SimulatedDevice metadata) {
        return SimulatedDisks.pair(metadata, used.data());
    }

    private static BlockDevice space(ServerState state, Map<Integer, SimulatedDevice> devices, Role role) {
        return ChunkIo.of(state.chunks(), devices).device(role);
    }

    private static VolumeRepair plan(ServerState state, SimulatedDevice metadata) throws IOException {
        return plan(state, pair(metadata));
    }

    private static VolumeRepair plan(ServerState state, Map<Integer, SimulatedDevice> devices) throws IOException {
        return VolumeRepair.plan(state, Map.copyOf(devices), new VolumeRepair.Options(Path.of(System.getProperty("java.io.tmpdir")),
                VolumeRepair.Tiers.REQUIRED, REPAIRER, REPAIRER, false, _ -> {}));
    }

    @Test
    @Timeout(value = 2, unit = TimeUnit.HOURS)
    void no_call_returns_anything_wrong_and_a_repair_names_every_file_that_is_not_whole() throws IOException {
        playRounds(new SimulatedDisks(pair(used.metadata()), used.events()), 10);
    }

    @Test
    @Timeout(value = 2, unit = TimeUnit.HOURS)
    void a_cluster_is_repaired_alike_and_loses_only_blocks_that_are_bad_in_all_copies() throws IOException {
        playRounds(SimulatedDisks.clusterOf(used), 5);
    }

    private static void playRounds(SimulatedDisks whole, int shortRounds) throws IOException {
        int rounds = LONG_ROUNDS != null ? LONG_ROUNDS : Boolean.getBoolean("cairn.long") ? 100 : shortRounds;
        List<Block> blocks = blocks(sound);
        int first = Integer.getInteger("cairn.repair.first", 0);
        var failures = new TreeMap<Integer, Throwable>();
        int unmountable = 0;
        int withTraceless = 0;
        for (int seed = first; seed < first + rounds; seed++) {
            var random = new SplittableRandom(seed);
            SimulatedDisks disks = whole.restart();
            List<Block> hit = random.ints(0, blocks.size()).distinct().limit(1 + seed % 5).mapToObj(blocks::get).toList();
            try {
                damageCopies(disks, hit, random);
                if (hasRoot(space(disks.state(), disks.devices(), Role.METADATA))) {
                    SimulatedDisks mounted = mountAndCompare(disks.restart());
                    // Every other repair gets what the mount's merges have made of the damage.
                    if (seed % 2 == 1) {
                        disks = mounted;
                    }
                } else {
                    unmountable++;
                }
                traceless = 0;
                repairAndCompare(disks.state(), disks.devices(), seed % 4 == 0);
                withTraceless += traceless > 0 ? 1 : 0;
                assertThat(traceless == 0 || hit.stream().anyMatch(Block::isSummary)).as("a file has left no trace").isTrue();
            } catch (AssertionError | RuntimeException | IOException e) {
                System.out.printf("round %d with blocks %s fails: %s%n", seed, hit.stream().map(Block::address).toList(), e);
                failures.put(seed, e);
            }
            if (LONG_ROUNDS != null && seed % 20 == 19) {
                System.out.printf("round %d done at %s%n", seed, Instant.now());
            }
        }
        System.out.printf("%d names, %d blocks (%d written before), %d rounds without a root, %d with files that left no trace%n",
                files.size(), blocks.size(), blocks.stream().filter(block -> used.overwritten().get(block.address) != null).count(),
                unmountable, withTraceless);
        if (!failures.isEmpty()) {
            throw new AssertionError("these rounds fail: " + failures.keySet(), failures.firstEntry().getValue());
        }
    }

    /// Prints the figures of docs/design/repair.md.
    @Test
    @Timeout(value = 30, unit = TimeUnit.MINUTES)
    void one_block_costs_a_small_part_of_the_files() throws IOException {
        assumeTrue(Boolean.getBoolean("cairn.long"), "a measurement");
        var costs = new ArrayList<long[]>();
        for (Block block : blocks(sound).stream().filter(Block::hasItems).toList()) {
            SimulatedDevice metadata = used.metadata().restart();
            damage(metadata, block, new SplittableRandom(block.address));
            var named = new HashMap<Long, AffectedFile>();
            try (var repair = plan(sound, metadata)) {
                repair.forEachAffected(file -> named.put(file.ino(), file));
            }
            costs.add(new long[] {named.size(), count(named, Verdict.NAME_LOST), count(named, Verdict.OUTDATED)});
        }
        System.out.printf("%d names, %d blocks of items. Files that are named: %s; that lose anything: %s; that lose contents: %s%n",
                files.size(), costs.size(), medianAndWorst(costs, 0), medianAndWorst(costs, 1), medianAndWorst(costs, 2));
        assertThat(costs).allMatch(cost -> cost[1] < files.size() / 4);
    }

    private static long count(Map<Long, AffectedFile> named, Verdict atLeast) {
        return named.values().stream().filter(file -> file.verdict().compareTo(atLeast) >= 0).count();
    }

    private static String medianAndWorst(List<long[]> rounds, int column) {
        long[] sorted = rounds.stream().mapToLong(round -> round[column]).sorted().toArray();
        return sorted.length == 0 ? "none" : "median %d, worst %d".formatted(sorted[sorted.length / 2], sorted[sorted.length - 1]);
    }

    private static boolean hasRoot(BlockDevice metadata) {
        try {
            return new StoredRuns(metadata, FSID).items(sound.manifest()).get(Keys.inode(Inode.ROOT_INO)) != null;
        } catch (Errno.Failure _) {
            return false;
        }
    }

    /// Returns the volume when it has stopped.
    private static SimulatedDisks mountAndCompare(SimulatedDisks disks) {
        var volume = SimulatedVolume.after(disks.devices(), disks.events(), 32 << 20);
        try (volume) {
            assertNothingWrong(FileView.walk(dir -> volume.run(Hold.READ, tx -> FileView.list(tx, dir)), Inode.ROOT_INO), files);
        }
        var events = new ArrayList<>(disks.events());
        events.addAll(volume.journalAt(Long.MAX_VALUE));
        return new SimulatedDisks(disks.devices(), events).restart();
    }

    private static void assertNothingWrong(Map<String, FileView> found, Map<String, FileView> right) {
        found.forEach((key, file) -> {
            FileView was = right.get(key);
            if (was == null || file.ino() != was.ino() || differs(file.attributes(), was.attributes())
                    || differs(file.xattrs(), was.xattrs()) || differs(file.blocks(), was.blocks())) {
                throw new AssertionError(file + " was " + was);
            }
        });
    }

    private static boolean differs(String foundOrNull, String right) {
        return foundOrNull != null && !foundOrNull.equals(right);
    }

    private static Map<Long, AffectedFile> repairAndCompare(ServerState damaged, Map<Integer, SimulatedDevice> devices,
            boolean withSnapshot) throws IOException {
        var named = new HashMap<Long, AffectedFile>();
        ServerState repaired;
        try (var repair = plan(damaged, devices)) {
            repair.forEachAffected(file -> named.put(file.ino(), file));
            repaired = repair.apply(state -> state);
        }
        assertRepaired(repaired, devices, named);
        assertNewRunsHaveAllCopies(damaged, repaired, devices);
        if (withSnapshot) {
            ReadTx snapshot = view(repaired, repaired.snapshots().manifest(2), devices);
            Map<String, FileView> found = walk(snapshot);
            assertNothingWrong(found, filesOfSnapshot);
            for (FileView file : found.values()) {
                if (file.type() == Inode.S_IFREG >>> 12 && file.blocks() != null) {
                    FileData.mapExtents(snapshot, file.ino(), 0, (_, place, count, _, offline) -> {
                        assertThat(!offline && repaired.pools().dataFree().overlaps(place, count)).as("free: %s", file).isFalse();
                        return true;
                    });
                }
            }
        }
        return named;
    }

    private static void assertNewRunsHaveAllCopies(ServerState damaged, ServerState repaired, Map<Integer, SimulatedDevice> devices)
            throws IOException {
        var bytes = Arena.ofAuto().allocate(BLOCK, 4096);
        for (Block block : blocks(repaired).stream().filter(one -> one.run.getRunId() >= damaged.seqEnd()).toList()) {
            var contents = new HashSet<Integer>();
            for (Copy copy : repaired.chunks().chunkAt(Role.METADATA, block.address).copies()) {
                devices.get(copy.device()).read(copy.byteOffset(block.address), bytes);
                contents.add(bytes.asByteBuffer().hashCode());
            }
            assertThat(contents).as("different copies of block %d", block.address).hasSize(1);
        }
    }

    private static void assertRepaired(ServerState repaired, Map<Integer, SimulatedDevice> devices, Map<Long, AffectedFile> named) {
        assertThat(CheckedSpace.of(repaired, space(repaired, devices, Role.METADATA)).getProblemsList()).isEmpty();
        ReadTx after = view(repaired, repaired.manifest(), devices);
        Map<String, FileView> found = walk(after);
        files.forEach((key, was) -> {
            AffectedFile report = named.get(was.ino());
            FileView now = found.get(key);
            // A block and its summary can hold every trace of a new file. The report then names its directory.
            if (report == null && now == null && isBelowLostNames(was.dir(), named)) {
                traceless++;
                return;
            }
            boolean whole = now != null && was.attributes().equals(now.attributes()) && was.xattrs().equals(now.xattrs())
                    && (was.blocks().equals(now.blocks()) || (report != null && was.type() == Inode.S_IFREG >>> 12
                            && Arrays.equals(FileView.bytes(before, was.ino()), FileView.bytes(after, was.ino()))));
            if (!whole && (report == null || !report.verdict().isLoss())) {
                throw new AssertionError("%s is %s now, and the report says %s".formatted(was, now, report));
            }
            if (!whole && report.verdict() != Verdict.REMOVED) {
                assertNothingWrong(was.ino(), after, report);
            }
        });
        found.forEach((key, now) -> {
            if (now.attributes() == null || now.xattrs() == null || now.blocks() == null
                    || (!files.containsKey(key) && !named.containsKey(now.ino()) && !now.name().equals("lost+found"))) {
                throw new AssertionError(now + " is new or unreadable");
            }
        });
    }

    private static boolean isBelowLostNames(long dir, Map<Long, AffectedFile> named) {
        AffectedFile report = named.get(dir);
        return report != null && report.details().stream().anyMatch(text -> text.matches(".*(without a trace|names in it are lost)"));
    }

    /// Of a file that has lost something.
    private static void assertNothingWrong(long ino, ReadTx after, AffectedFile report) {
        Inode was = Attributes.get(before, ino);
        Inode now = Attributes.get(after, ino);
        assertThat(now.uid == was.uid ? now.mode & ~was.mode : now.isSymlink() ? 0 : now.mode & 077).as("opened: %s", report).isZero();
        assertThat(now.uid).isIn(was.uid, REPAIRER);
        if (!was.isRegular() || report.details().stream().anyMatch(text -> text.endsWith(", which may be outdated"))) {
            return;
        }
        int[] right = FileView.bytes(before, ino);
        int[] found = FileView.bytes(after, ino);
        boolean mayFail = report.verdict() == Verdict.CONTENTS_LOST;
        for (int i = 0; i < Math.min(right.length, found.length); i++) {
            if (found[i] != right[i] && !(mayFail && found[i] == FileView.EIO)) {
                throw new AssertionError("byte %d is %d and was %d: %s".formatted(i, found[i], right[i], report));
            }
        }
    }

    /// A block of items with all summary blocks of its run.
    private static SimulatedDevice withGap(Block block, SplittableRandom random) throws IOException {
        SimulatedDevice metadata = used.metadata().restart();
        for (Block other : blocks(sound)) {
            if (other.equals(block) || (other.run.equals(block.run) && other.isSummary())) {
                damage(metadata, other, random);
            }
        }
        return metadata;
    }

    /// So a volume is damaged whose runs are older than format 4. One of these blocks has the root.
    @Test
    @Timeout(value = 1, unit = TimeUnit.HOURS)
    void a_block_without_a_summary_is_repaired_too() throws IOException {
        List<Block> blocks = blocks(sound).stream().filter(Block::hasItems).toList();
        Block root = null;
        for (int i = 0; i < blocks.size(); i++) {
            SimulatedDevice metadata = withGap(blocks.get(i), new SplittableRandom(i));
            boolean hadRoot = hasRoot(metadata);
            root = hadRoot ? root : blocks.get(i);
            if (!hadRoot || i % 6 == 0 || Boolean.getBoolean("cairn.long")) {
                try {
                    Map<Long, AffectedFile> named = repairAndCompare(sound, pair(metadata), false);
                    System.out.printf("gap in block %d of a run of %d: %s%n", blocks.get(i).ordinal, blocks.get(i).run.getDataBlocks(),
                            new TreeMap<>(named.values().stream()
                                    .collect(Collectors.groupingBy(AffectedFile::verdict, Collectors.counting()))));
                } catch (AssertionError | RuntimeException e) {
                    throw new AssertionError("block %d of %d".formatted(i, blocks.size()), e);
                }
            }
        }
        assertThat(root).isNotNull();
    }

    /// The first block of items of every run on the device.
    private static SimulatedDevice withAllRunsDamaged() throws IOException {
        SimulatedDevice metadata = used.metadata().restart();
        for (Block block : blocks(sound)) {
            if (block.ordinal == block.run.getTrimmedBlocks()) {
                damage(metadata, block, new SplittableRandom(block.address));
            }
        }
        return metadata;
    }

    @Test
    void a_power_cut_leaves_a_volume_that_the_next_repair_makes_sound() throws IOException {
        SimulatedDevice metadata = withAllRunsDamaged();
        SimulatedDevice data = used.data().restart();
        RecordedState.replace(metadata, data, sound);
        metadata.forgetHistory();
        var named = new HashMap<Long, AffectedFile>();
        try (var repair = plan(RecordedState.read(metadata, data, FSID), metadata)) {
            assertThat(metadata.history()).as("what planning writes").isEmpty();
            repair.forEachAffected(file -> named.put(file.ino(), file));
            repair.apply(journalOn(metadata, data.restart()));
        }
        var cleanAtOnce = new HashSet<Boolean>();
        var random = new SplittableRandom(1);
        for (var event : metadata.history()) {
            for (int after = 0; event instanceof SimulatedDevice.Flush && after < 2; after++) {
                SimulatedDevice left = metadata.crash(event.at() + after, random, SimulatedDevice.Tearing.SECTORS_512);
                SimulatedDevice dataLeft = data.restart();
                ServerState state = RecordedState.read(left, dataLeft, FSID);
                try (var again = plan(state, left)) {
                    cleanAtOnce.add(!again.isNeeded());
                    assertRepaired(again.isNeeded() ? again.apply(journalOn(left, dataLeft)) : state, pair(left), named);
                }
            }
        }
        assertThat(cleanAtOnce).containsExactlyInAnyOrder(false, true);
    }

    private static VolumeRepair.Journal journalOn(BlockDevice metadata, BlockDevice data) {
        return state -> {
            RecordedState.replace(metadata, data, state);
            return RecordedState.read(metadata, data, FSID);
        };
    }

    /// Without snapshots, and with a journal that has taken all other free blocks.
    private static ServerState withFreeBlocks(long count) {
        ServerState state = used.state();
        var events = new ArrayList<ServerEvent.Builder>();
        state.snapshots().all().forEach(info -> events.add(ServerEvent.newBuilder().setSnapshotDeleted(info.getNr())));
        state.mounts().keySet().forEach(rid -> events.add(ServerEvent.newBuilder()
                .setMountGone(ServerEvent.MountGone.newBuilder().setRid(rid))));
        events.forEach(event -> state.apply(event.setNr(state.eventNr() + 1).build()));
        SpacePools pools = state.pools();
        List<Extent> taken = pools.chooseMetadataOfBoth(pools.metadataFreeBlocks() - count, Integer.MAX_VALUE);
        state.apply(ServerEvent.newBuilder().setNr(state.eventNr() + 1).setJournalResized(
                ServerEvent.JournalResized.newBuilder().addAllAdded(Extent.messages(taken)).addHeads(taken.getFirst().start())).build());
        return state;
    }

    @Test
    void a_full_metadata_device_is_repaired_in_steps_and_one_without_room_is_left_alone() throws IOException {
        SimulatedDevice metadata = withAllRunsDamaged();
        try (var repair = plan(withFreeBlocks(1), metadata)) {
            assertThatThrownBy(() -> repair.apply(_ -> {
                throw new AssertionError("the state was replaced");
            })).hasMessageContaining("no room for the repair");
        }
        var named = new HashMap<Long, AffectedFile>();
        var steps = new ArrayList<ServerState>();
        try (var repair = plan(withFreeBlocks(sound.pools().policy().mergeJobBlocks() + 12), metadata)) {
            repair.forEachAffected(file -> named.put(file.ino(), file));
            assertRepaired(repair.apply(state -> {
                steps.add(ServerState.restore(state.snapshot()));
                return state;
            }), pair(metadata), named);
        }
        assertThat(steps).hasSizeGreaterThan(1);
    }
}
