package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.cairn.block.Extent;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.names.Orphans;
import dev.cairn.filesystem.repair.Repairs;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.proto.TreeCounts;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// A volume is damaged on purpose, one thing at a time, and the check names it. What the server's own account can get
/// wrong about metadata blocks is in `ServerStateTest`.
class VolumeCheckTest {
    private static final int BLOCKS = 512, DATA_FIRST = 1;

    private MemoryVolume volume;
    private long dir, below, file, other, link, deleted;
    private Totals totals;
    private long dataBlocks = BLOCKS;
    private final List<Extent> unused = new ArrayList<>();

    @BeforeEach
    void make() {
        volume = new MemoryVolume(BLOCKS, 7);
        dir = directory(Inode.ROOT_INO, "dir");
        below = directory(dir, "below");
        file = regular(below, "file", 20_000);
        other = regular(dir, "other", 9_000);
        volume.doing(tx -> Xattrs.set(tx, file, bytes("user.a"), new byte[5000], 0, false, volume.now()));
        volume.doing(tx -> Namespace.link(tx, other, below, bytes("again"), volume.now()));
        link = volume.calling(tx -> Namespace.symlink(tx, dir, bytes("link"), bytes("other"), Creator.ROOT, volume.now())).ino;
        volume.doing(tx -> Xattrs.set(tx, below, bytes("cairn.srch.a"), new byte[0], 0, false, volume.now()));
        volume.doing(tx -> Xattrs.set(tx, below, bytes("cairn.indx.5.6"), new byte[0], 0, false, volume.now()));
        volume.doing(tx -> Xattrs.set(tx, below, bytes("cairn.totl.5.6.7"), bytes("8"), 0, false, volume.now()));
        deleted = regular(dir, "deleted", 5000);
        for (var xattr : List.of("cairn.hide.copy.tape", "cairn.hide.totl.7.7.7", "cairn.srch.b"))
            volume.doing(tx -> Xattrs.set(tx, deleted, bytes(xattr), bytes(xattr.contains("copy") ? "1 5000 object" : "3"), 0, false,
                    volume.now()));
        volume.doing(tx -> Namespace.unlink(tx, dir, bytes("deleted"), volume.now()));
        volume.doing(tx -> Orphans.deleteStep(tx, deleted, 0));
        volume.commit();
        totals = volume.totals;
        for (int block = DATA_FIRST; block < BLOCKS; block++) if (!volume.referred.get(block)) unused.add(new Extent(block, 1));
    }

    private long directory(long in, String name) {
        return volume.calling(tx -> Namespace.mkdir(tx, in, bytes(name), 0755, Creator.ROOT, volume.now())).ino;
    }

    private long regular(long in, String name, int size) {
        long ino = volume.calling(tx -> Namespace.create(tx, in, bytes(name), 0644, Creator.ROOT, volume.now())).ino;
        volume.write(ino, 0, new byte[size]);
        return ino;
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private VolumeCheck.Account account() {
        return new VolumeCheck.Account() {
            @Override
            public long dataBlocks() {
                return dataBlocks;
            }

            @Override
            public long dataFirst() {
                return DATA_FIRST;
            }

            @Override
            public Totals totals() {
                return totals;
            }

            @Override
            public void unusedData(BiConsumer<String, Extent> visitor) {
                unused.forEach(extent -> visitor.accept("free", extent));
            }
        };
    }

    private List<String> check() {
        var report = VolumeCheck.run(MemoryVolume.readable(volume.items), account());
        assertEquals(report.count(), report.problems().size());
        repairs();
        return report.problems();
    }

    /// Whatever a test has broken, a repair mends.
    private void repairs() {
        var repair = Repairs.plan(MemoryVolume.readable(volume.items), volume, account(), _ -> List.of());
        assertEquals(repair.after().ofAccount(), repair.after().count());
        assertEquals(repair.before().count() > 0, repair.changesAnything());
        // No file has lost its inode.
        for (long ino : new long[] {dir, below, other, link}) assertTrue(Inodes.load(repair.items(), ino).nlink > 0);
    }

    private void reports(String... parts) {
        var problems = check();
        for (var part : parts)
            assertTrue(problems.stream().anyMatch(problem -> problem.contains(part)), () -> "'" + part + "' is not in " + problems);
    }

    private void change(long ino, Consumer<Inode> change) {
        var inode = Inode.decode(ino, volume.items.get(Keys.inode(ino)));
        change.accept(inode);
        volume.items.put(Keys.inode(ino), inode.encode());
    }

    private Map.Entry<Key, byte[]> firstExtent(long ino) {
        return volume.items.subMap(Keys.extent(ino, 0), true, Keys.extent(ino, Extents.BLOCKS_MAX), true).firstEntry();
    }

    @Test
    void a_sound_volume_has_no_problems() {
        assertEquals(List.of(), check());
    }

    @Test
    void a_data_block_that_nobody_has_is_lost() {
        var lost = unused.remove(17);
        reports("data blocks " + lost + " are lost");
    }

    @Test
    void a_data_block_of_a_file_that_is_free_as_well() {
        long block = volume.referred.nextSetBit(0);
        unused.add(new Extent(block, 1));
        reports("data block " + block + " is free, and has another place as well");
    }

    @Test
    void a_data_block_of_two_files() {
        var theirs = Extents.decode(firstExtent(file).getKey(), firstExtent(file).getValue());
        var mine = Extents.decode(firstExtent(other).getKey(), firstExtent(other).getValue());
        volume.items.put(firstExtent(other).getKey(),
                Extents.encode(new Mapping(mine.first(), mine.count(), theirs.place(), 0)));
        reports("data block " + theirs.place() + " belongs to inode ", "are lost");
    }

    @Test
    void data_blocks_that_the_device_does_not_have() {
        var key = firstExtent(file).getKey();
        var mapping = Extents.decode(key, firstExtent(file).getValue());
        volume.items.put(key, Extents.encode(new Mapping(mapping.first(), mapping.count(), BLOCKS - 1, 0)));
        if (mapping.count() > 1) reports("which lie outside the device");
        else reports("and has another place as well");
    }

    @Test
    void counts_that_are_wrong() {
        totals.add(new Total(Kind.GROUP, 0), 1, 0, -2, 0);
        change(file, inode -> {
            inode.onlineBlocks++;
            inode.extents++;
            inode.xattrs++;
        });
        change(dir, inode -> {
            inode.entries++;
            inode.nlink++;
            inode.size++;
        });
        change(other, inode -> inode.nlink = 3);
        change(link, inode -> inode.size = 99);
        reports("the total of group 0 lacks [-1, 0, 3, 0]", "inode " + file + " has 5 online blocks and counts 6", "extents and counts",
                "inode " + file + " has 1 xattrs and counts 2", "inode " + dir + " has 3 entries and counts 4",
                "inode " + dir + " has 3 links and counts 4", "bytes of names and counts", "inode " + other + " has 2 names and counts 3",
                "inode " + link + " has 5 bytes of its target and counts 99");
    }

    @Test
    void a_name_that_leads_nowhere() {
        volume.items.keySet().removeIf(key -> key.zone() == Keys.ZONE_FS && key.first() == file && key.type() != Keys.BACKREF);
        reports("there are items of inode " + file + ", but there is no such inode", "meta_seq has inode " + file, "are lost");
        volume.items.keySet().removeIf(key -> key.zone() == Keys.ZONE_FS && key.first() == file);
        reports("names inode " + file + ", which has no backref for it");
    }

    @Test
    void an_inode_that_no_directory_names() {
        volume.items.keySet().removeIf(key -> key.zone() == Keys.ZONE_FS && key.first() == below
                && (key.type() == Keys.READDIR || key.type() == Keys.ENTRY));
        reports("does not have 'file' at position", "has 0 entries and counts 2");
    }

    @Test
    void xattrs_whose_tags_have_not_been_followed() {
        volume.items.keySet().removeIf(key -> key.zone() == Keys.ZONE_SEARCH || key.zone() == Keys.ZONE_POSITION);
        totals.add(new Total(Kind.XATTR, 5, 6, 7), 0, 1);
        reports("is not found by its xattr cairn.srch.a", "is not listed where its xattr cairn.indx.5.6 says", "lack 1 names and 1 positions",
                "the total of xattr 5.6.7 lacks [0, -1]");
    }

    @Test
    void files_that_count_in_the_wrong_directory() {
        long group = file / 1024;
        volume.items.put(Keys.tree(Inode.ROOT_INO, group), volume.items.remove(Keys.tree(dir, group)));
        var wrong = new long[] {dir, Inode.ROOT_INO};
        for (long in : wrong) reports("the usage of directory " + in + " is wrong about the inodes from " + group * 1024 + " on");
        for (long in : wrong) volume.doing(tx -> TreeUsage.recount(tx, TreeCounts.newBuilder().setDir(in).setGroup(group).build().getDir(),
                TreeCounts.newBuilder().setDir(in).setGroup(group).build().getGroup()));
        assertEquals(List.of(), check());
    }

    @Test
    void index_items_that_are_missing_or_too_many() {
        var inode = Inode.decode(file, volume.items.get(Keys.inode(file)));
        volume.items.remove(Keys.index(false, inode.metaSeq, file));
        volume.items.put(Keys.index(true, inode.dataSeq + 1, file), new byte[0]);
        volume.items.put(Keys.orphan(file), new byte[0]);
        reports("inode " + file + " is not in meta_seq", "data_seq has inode " + file, "inode " + file + " is listed as an orphan but is not one");
    }

    @Test
    void deleted_files_that_nobody_would_find() {
        var inode = Inode.decode(deleted, volume.items.get(Keys.inode(deleted)));
        var name = volume.items.remove(Keys.deleted(inode.metaSeq, deleted));
        volume.items.put(Keys.deleted(5, file), name);
        reports("inode " + deleted + " is deleted and not in the list", "inode " + file + " is listed as deleted but is not deleted");
    }

    @Test
    void a_copy_that_says_nothing() {
        volume.doing(tx -> Xattrs.set(tx, file, bytes("cairn.hide.copy.tape"), bytes("five bytes"), 0, false, volume.now()));
        reports("inode " + file + ": its xattr cairn.hide.copy.tape does not say which contents");
    }

    /// What a rename of a directory into its own subdirectory would leave, could it be done: every name, count and backref is
    /// right, and nothing of it can be reached.
    @Test
    void directories_that_are_each_others_parents() {
        var items = new TreeMap<>(volume.items);
        var root = Inode.decode(Inode.ROOT_INO, items.get(Keys.inode(Inode.ROOT_INO)));
        var lowest = Inode.decode(below, items.get(Keys.inode(below)));
        volume.doing(tx -> {
            for (long ino : new long[] {root.ino, below, dir}) tx.lockInode(ino, dev.cairn.transaction.LockMode.WRITE);
            var entry = Directories.find(tx, root.ino, bytes("dir"));
            Directories.remove(tx, root, entry);
            root.nlink--;
            Directories.add(tx, lowest, bytes("dir"), Directories.newNumber(tx, lowest.ino, bytes("dir")), dir, entry.type());
            lowest.nlink++;
            tx.put(Keys.inode(root.ino), root.encode());
            tx.put(Keys.inode(below), lowest.encode());
            var moved = Inodes.load(tx, dir);
            moved.home = below;
            Inodes.store(tx, moved);
        });
        var problems = check();
        assertEquals(1, problems.size(), problems::toString);
        assertTrue(problems.getFirst().contains("is not below the root: the way up from it comes back to it, by 2 directories"), problems::toString);
    }

    @Test
    void a_petabyte_is_checked_to_the_block() {
        dataBlocks = 1L << 38;
        unused.add(new Extent(BLOCKS, dataBlocks - BLOCKS - 1));
        assertEquals(List.of("data blocks %s are lost: no file has them and they are not free".formatted(new Extent(dataBlocks - 1, 1))),
                check());
        unused.add(new Extent(dataBlocks - 1, 1));
        assertEquals(List.of(), check());
    }

    private long lookupsOfCheck(int problems) {
        var items = MemoryVolume.readable(volume.items);
        long[] lookups = {0};
        var counting = new Items() {
            @Override
            public byte[] get(Key key) {
                lookups[0]++;
                return items.get(key);
            }

            @Override
            public Cursor scan(Key first, Key last) {
                lookups[0]++;
                return items.scan(first, last);
            }
        };
        assertEquals(problems, VolumeCheck.run(counting, account()).count());
        return lookups[0];
    }

    @Test
    void more_files_cost_no_more_lookups_and_a_broken_one_costs_few() {
        long before = lookupsOfCheck(0);
        for (int i = 0; i < 500; i++) {
            byte[] name = bytes("empty" + i);
            volume.doing(tx -> Namespace.create(tx, dir, name, 0644, Creator.ROOT, volume.now()));
        }
        volume.commit();
        totals = volume.totals;
        assertTrue(lookupsOfCheck(0) < before + 10);
        change(file, inode -> inode.metaSeq += 1000);
        assertTrue(lookupsOfCheck(2) < before + 20);
    }
}
