package dev.cairn.filesystem;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.repair.AffectedFile;
import dev.cairn.filesystem.repair.Catalogued;
import dev.cairn.filesystem.repair.Repair;
import dev.cairn.filesystem.repair.Repairs;
import dev.cairn.filesystem.repair.Verdict;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Offline;
import dev.cairn.proto.Manifest;
import dev.cairn.transaction.CommittedItems;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import dev.cairn.transaction.run.RunWriter;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// What a repair makes of single lost items.
class RepairRulesTest {
    private static final int BLOCKS = 64;
    private static final int BYTES = 10_000;

    private final MemoryVolume volume = new MemoryVolume(BLOCKS, 3);
    private final byte[] contents = new byte[BYTES];
    private final Map<Long, AffectedFile> named = new HashMap<>();
    private List<Catalogued> catalogue = List.of();
    private long dir;
    private long file;

    @BeforeEach
    void make() {
        new SplittableRandom(1).nextBytes(contents);
        dir = volume.calling(tx -> Namespace.mkdir(tx, Inode.ROOT_INO, bytes("dir"), 0755, Creator.ROOT, volume.now())).ino;
        file = volume.calling(tx -> Namespace.create(tx, dir, bytes("file"), 0644, new Creator(7, 8, 0), volume.now())).ino;
        volume.write(file, 0, contents);
    }

    private static byte[] bytes(String text) {
        return text.getBytes(UTF_8);
    }

    private boolean isOfFile(Key key, byte type) {
        return key.zone() == Keys.ZONE_FS && key.first() == file && key.type() == type;
    }

    private boolean isContents(Key key) {
        return isOfFile(key, Keys.EXTENT) || key.zone() == Keys.ZONE_CHECKSUMS;
    }

    /// Loses these items, and makes the volume what the repair plans.
    private void repairWithout(Predicate<Key> lost) throws IOException {
        volume.commit();
        var metadata = SimulatedDevice.create("metadata", MetadataBlock.BYTES, 16);
        var manifest = Manifest.newBuilder();
        try (var run = new RunWriter(metadata, 1, 100, List.of(new Extent(4, 12)), SummaryRule.INSTANCE)) {
            for (var item : volume.items.entrySet()) {
                if (lost.test(item.getKey())) {
                    run.addLost(item.getKey(), 5);
                } else {
                    run.add(item.getKey(), 5, item.getValue());
                }
            }
            manifest.addRuns(run.finish(0, 1));
        }
        var items = new CommittedItems(manifest.build(), metadata, 1, 1 << 20).salvaging();
        assertTrue(VolumeCheck.run(items, account()).hasLosses());
        Repair repair = Repairs.plan(items, volume, account(), ino -> ino == file ? catalogue : List.of());
        repair.forEachAffected(affected -> named.put(affected.ino(), affected));
        volume.items.clear();
        for (Cursor all = repair.items().scan(Key.MIN, Key.MAX); all.next(); ) {
            volume.items.put(all.key(), all.value());
        }
    }

    private VolumeCheck.Account account() {
        return new VolumeCheck.Account() {
            @Override
            public long dataBlocks() {
                return BLOCKS;
            }

            @Override
            public long dataFirst() {
                return 1;
            }

            @Override
            public Totals totals() {
                return volume.totals;
            }

            @Override
            public void unusedData(BiConsumer<String, Extent> visitor) {
                IntStream.range(1, BLOCKS).filter(block -> !volume.referred.get(block))
                        .forEach(block -> visitor.accept("free", new Extent(block, 1)));
            }
        };
    }

    private void setXattr(long ino, String name, byte[] value) {
        volume.doing(tx -> Xattrs.set(tx, ino, bytes(name), value, 0, false, volume.now()));
    }

    @Test
    void the_report_has_every_name_of_a_file() throws IOException {
        volume.calling(tx -> Namespace.link(tx, file, Inode.ROOT_INO, bytes("link"), volume.now()));
        repairWithout(this::isContents);
        assertEquals("link", new String(named.get(file).path(), UTF_8));
        assertTrue(named.get(file).details().contains("it is also /dir/file"), named.get(file).details().toString());
    }

    @Test
    void lost_extents_are_found_by_their_checksums() throws IOException {
        repairWithout(key -> isOfFile(key, Keys.EXTENT));
        assertEquals(Verdict.RESTORED, named.get(file).verdict());
        assertArrayEquals(contents, volume.read(file, 0, BYTES));
    }

    @Test
    void contents_that_are_nowhere_give_eio_until_they_are_overwritten() throws IOException {
        long dataSeq = volume.inode(file).dataSeq;
        repairWithout(this::isContents);
        assertEquals(Verdict.CONTENTS_LOST, named.get(file).verdict());
        assertArrayEquals(bytes("dir/file"), named.get(file).path());
        assertTrue(volume.inode(file).dataSeq > dataSeq);
        assertEquals(Errno.EIO, assertThrows(Errno.Failure.class, () -> volume.read(file, 0, 1)).errno());
        assertEquals(Errno.EIO, assertThrows(Errno.Failure.class, () -> volume.write(file, 1, new byte[1])).errno());
        volume.write(file, 0, contents);
        assertArrayEquals(contents, volume.read(file, 0, BYTES));
        assertEquals(0, volume.inode(file).offlineBlocks);
    }

    @Test
    void contents_that_a_tier_has_become_offline() throws IOException {
        long version = volume.inode(file).dataVersion;
        setXattr(file, "cairn.hide.copy.tape", bytes(version + " " + BYTES + " object"));
        repairWithout(this::isContents);
        assertEquals(Verdict.RESTORED, named.get(file).verdict());
        assertEquals(version, assertThrows(Offline.class, () -> volume.read(file, 0, 1)).version);
    }

    @Test
    void a_lost_inode_is_private_and_as_retained_as_its_directory() throws IOException {
        volume.doing(tx -> Retention.set(tx, new long[] {dir, file}, 3_000_000));
        long version = volume.inode(file).dataVersion;
        repairWithout(key -> isOfFile(key, Keys.INODE));
        Inode inode = volume.inode(file);
        assertEquals(List.of(Inode.S_IFREG | 0600, Repairs.UID, 3_000_000L), List.of(inode.mode, inode.uid, inode.retainedUntil));
        assertTrue(inode.dataVersion > version);
        assertArrayEquals(contents, volume.read(file, 0, 2 * BYTES));
    }

    @Test
    void a_catalogue_gives_the_owner_back_only_if_it_has_the_last_change() throws IOException {
        Inode was = volume.inode(file);
        catalogue = List.of(new Catalogued("the catalogue", was.metaSeq, was, List.of(), List.of(), new byte[0]));
        repairWithout(key -> isOfFile(key, Keys.INODE));
        assertEquals(Verdict.RESTORED, named.get(file).verdict());
        assertEquals(List.of(was.mode, was.uid), List.of(volume.inode(file).mode, volume.inode(file).uid));

        repairWithout(key -> isOfFile(key, Keys.INODE));
        assertEquals(Verdict.ATTRIBUTES_LOST, named.get(file).verdict());
        assertEquals(Repairs.UID, volume.inode(file).uid);
    }

    @Test
    void a_lost_acl_closes_the_file() throws IOException {
        // The owner may write, and everybody may read except user 9.
        var acl = ByteBuffer.allocate(44).order(ByteOrder.LITTLE_ENDIAN).putInt(2);
        for (int[] entry : new int[][] {{1, 6, -1}, {2, 0, 9}, {4, 4, -1}, {16, 4, -1}, {32, 4, -1}}) {
            acl.putShort((short) entry[0]).putShort((short) entry[1]).putInt(entry[2]);
        }
        setXattr(file, "system.posix_acl_access", acl.array());
        repairWithout(key -> isOfFile(key, Keys.XATTR));
        assertEquals(Inode.S_IFREG | 0600, volume.inode(file).mode);
    }

    @Test
    void a_lost_reference_to_a_tiers_object_comes_back() throws IOException {
        String reference = "cairn.hide.srch.totl.object.1.0.0";
        setXattr(file, reference, bytes(Integer.toString(BYTES)));
        repairWithout(key -> isOfFile(key, Keys.XATTR));
        assertArrayEquals(bytes(Integer.toString(BYTES)), volume.calling(tx -> Xattrs.get(tx, file, bytes(reference))));
    }

    @Test
    void a_lost_root_hides_nothing_and_readers_of_changes_hear_of_it() throws IOException {
        repairWithout(key -> key.zone() == Keys.ZONE_FS
                && (key.first() == Inode.ROOT_INO || (key.first() == dir && key.type() == Keys.BACKREF)));
        assertArrayEquals(bytes("lost+found/#" + dir), named.get(dir).path());
        assertNull(named.get(file));
        assertArrayEquals(contents, volume.read(volume.calling(tx -> Namespace.lookup(tx, dir, bytes("file"))).ino, 0, BYTES));
        assertEquals(Inode.S_IFDIR | 0700, volume.calling(tx -> Namespace.lookup(tx, Inode.ROOT_INO, bytes("lost+found"))).mode);
        assertNotNull(volume.items.get(Keys.gap(volume.inode(dir).metaSeq)));
    }
}
