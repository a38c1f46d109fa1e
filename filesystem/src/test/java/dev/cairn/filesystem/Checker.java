package dev.cairn.filesystem;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.cairn.block.Formats;
import dev.cairn.proto.TotalCounts.Kind;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.items.Key;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.TreeMap;
import java.util.TreeSet;

/// Says whether all items of a volume agree with each other.
final class Checker {
    static void check(MemoryVolume volume) {
        var inodes = new TreeMap<Long, Inode>();
        var totals = new Totals();
        var deleted = new TreeSet<Key>();
        var gone = new TreeSet<Long>();
        volume.items.forEach((key, value) -> {
            if (key.zone() != Keys.ZONE_FS || key.type() != Keys.INODE) return;
            var inode = Inode.decode(key.first(), value);
            if (!inode.deleted()) inodes.put(key.first(), inode);
            else {
                gone.add(inode.ino);
                deleted.add(Keys.deleted(inode.metaSeq, inode.ino));
            }
        });
        var names = new TreeMap<Long, Integer>();
        var subdirectories = new TreeMap<Long, Integer>();
        var byName = new TreeSet<String>();
        var byPosition = new TreeSet<String>();
        var byTarget = new TreeSet<String>();
        var nameBytes = new TreeMap<Long, Long>();
        var entryCount = new TreeMap<Long, Long>();
        var meta = new TreeSet<Key>();
        var data = new TreeSet<Key>();
        var orphans = new TreeSet<Long>();
        var trees = new TreeMap<Key, String>();
        var xattrs = new TreeMap<Long, Integer>();
        var online = new TreeMap<Long, Long>();
        var unwritten = new TreeMap<Long, Long>();
        var offline = new TreeMap<Long, Long>();
        var extents = new TreeMap<Long, Long>();
        var withoutSum = new TreeSet<Key>();
        var referred = new BitSet();
        Mapping[] before = {null};
        long[] beforeIno = {0};
        Key[] previous = {null};

        volume.items.forEach((key, value) -> {
            switch (key.zone()) {
                case Keys.ZONE_META_SEQ -> meta.add(key);
                case Keys.ZONE_DATA_SEQ -> data.add(key);
                case Keys.ZONE_ORPHAN -> orphans.add(key.first());
                case Keys.ZONE_REMOVED, Keys.ZONE_FORMER, Keys.ZONE_GAP, Keys.ZONE_LASTING, Keys.ZONE_SEARCH, Keys.ZONE_POSITION -> {}
                case Keys.ZONE_CHECKSUMS -> {
                    var sums = Checksums.decode(key.first(), value);
                    for (int i = 0; i < sums.length; i++)
                        if (sums[i] != Checksums.NONE)
                            assertTrue(withoutSum.remove(Keys.extent(key.first(), key.second() * sums.length + i)), () -> "a stray sum in " + key);
                }
                case Keys.ZONE_DELETED -> assertTrue(deleted.remove(key), () -> key + " is no deleted file");
                case Keys.ZONE_TREE -> trees.put(key, Arrays.toString(TreeUsage.decode(key.first(), value)));
                default -> {
                    long ino = key.first();
                    var tagged = key.type() == Keys.XATTR && (key.third() & 0xff) == 0 ? Xattrs.tagged(value) : null;
                    if (tagged != null && tagged.tags().total() != null && (!gone.contains(ino) || tagged.tags().outliveFile()))
                        totals.add(tagged.tags().total(), 1, Tags.value(tagged.value()));
                    // Of these nothing is left but attributes.
                    if (gone.contains(ino) && (key.type() == Keys.INODE || key.type() == Keys.XATTR)) return;
                    assertTrue(inodes.containsKey(ino), () -> key + " belongs to no inode");
                    switch (key.type()) {
                        case Keys.ENTRY -> {
                            var entry = Entry.decode(ino, value, 0);
                            byName.add(ino + ":" + entry.pos() + ":" + entry.ino() + ":" + new String(entry.name()));
                            names.merge(entry.ino(), 1, Integer::sum);
                            nameBytes.merge(ino, (long) entry.name().length, Long::sum);
                            entryCount.merge(ino, 1L, Long::sum);
                            var target = inodes.get(entry.ino());
                            assertEquals(target.type(), entry.type());
                            if (target.isDirectory()) subdirectories.merge(ino, 1, Integer::sum);
                            assertTrue(entry.pos() < inodes.get(ino).nextPosition);
                            if (key.third() > 0)
                                assertTrue(volume.items.containsKey(Keys.entry(ino, key.second(), key.third() - 1)),
                                        "a gap among equal hashes");
                        }
                        case Keys.READDIR -> {
                            var entry = Entry.decode(ino, value, 0);
                            assertEquals(key.second(), entry.pos());
                            byPosition.add(ino + ":" + entry.pos() + ":" + entry.ino() + ":" + new String(entry.name()));
                        }
                        case Keys.BACKREF -> {
                            var entry = Entry.decode(ino, value, 0);
                            assertEquals(ino, entry.ino());
                            assertEquals(key.third(), entry.pos());
                            byTarget.add(key.second() + ":" + entry.pos() + ":" + ino + ":" + new String(entry.name()));
                        }
                        case Keys.XATTR -> {
                            if ((key.third() & 0xff) == 0) xattrs.merge(ino, 1, Integer::sum);
                        }
                        case Keys.EXTENT -> {
                            extents.merge(ino, 1L, Long::sum);
                            var mapping = Extents.decode(key, value);
                            if (beforeIno[0] == ino) {
                                assertTrue(before[0].end() <= mapping.first(), "extents overlap");
                                assertFalse(before[0].end() == mapping.first() && before[0].flags() == mapping.flags() && !mapping.online()
                                        && before[0].place() + (mapping.offline() ? 0 : before[0].count()) == mapping.place(), "not joined");
                            }
                            beforeIno[0] = ino;
                            before[0] = mapping;
                            if (mapping.offline()) offline.merge(ino, mapping.count(), Long::sum);
                            else for (long b = mapping.place(); b < mapping.place() + mapping.count(); b++) {
                                assertFalse(referred.get((int) b), "block referred to twice: " + b);
                                referred.set((int) b);
                            }
                            if (mapping.online()) online.merge(ino, mapping.count(), Long::sum);
                            for (long b = mapping.first(); mapping.online() && b < mapping.end(); b++) withoutSum.add(Keys.extent(ino, b));
                            if (mapping.unwritten()) unwritten.merge(ino, mapping.count(), Long::sum);
                            var inode = inodes.get(ino);
                            if (!mapping.unwritten() && !inode.truncating())
                                assertTrue(mapping.end() <= (inode.size + 4095) / 4096, "contents behind the end of " + ino);
                        }
                        default -> {}
                    }
                }
            }
        });
        assertTrue(deleted.isEmpty(), () -> "not listed: " + deleted);
        assertEquals(volume.format >= Formats.V3 ? 0 : online.values().stream().mapToLong(n -> n).sum(), withoutSum.size(), "blocks without a sum");
        assertEquals(byName, byPosition);
        assertEquals(byName, byTarget);
        assertEquals(referred, volume.referred);
        var metaExpected = new TreeSet<Key>();
        var dataExpected = new TreeSet<Key>();
        var orphansExpected = new ArrayList<Long>();
        inodes.forEach((ino, inode) -> {
            metaExpected.add(Keys.index(false, inode.metaSeq, ino));
            if (inode.isRegular()) dataExpected.add(Keys.index(true, inode.dataSeq, ino));
            if (inode.nlink == 0 || inode.truncating()) orphansExpected.add(ino);
            assertEquals((int) xattrs.getOrDefault(ino, 0), inode.xattrs, "xattrs of " + ino);
            assertEquals((long) online.getOrDefault(ino, 0L), inode.onlineBlocks, "online blocks of " + ino);
            assertEquals((long) offline.getOrDefault(ino, 0L), inode.offlineBlocks, "offline blocks of " + ino);
            assertEquals((long) extents.getOrDefault(ino, 0L), inode.extents, "extents of " + ino);
            if (inode.isDirectory()) {
                assertEquals((long) entryCount.getOrDefault(ino, 0L), inode.entries);
                assertEquals((long) nameBytes.getOrDefault(ino, 0L), inode.size);
                if (inode.nlink > 0) assertEquals(2 + subdirectories.getOrDefault(ino, 0), inode.nlink);
            } else {
                assertEquals((int) names.getOrDefault(ino, 0), inode.nlink, "links of " + ino);
            }
        });
        assertEquals(metaExpected, meta);
        var treesExpected = new TreeMap<Key, long[]>();
        for (var inode : inodes.values()) {
            if (inode.nlink == 0 || inode.ino == Inode.ROOT_INO) continue;
            assertTrue(volume.range(Keys.backref(inode.ino, inode.home, 0), Keys.backref(inode.ino, inode.home, -1)).size() > 0, () -> inode.ino + " is not at home");
            TreeUsage.add(treesExpected.computeIfAbsent(Keys.tree(inode.home, inode.ino >>> 10), _ -> TreeUsage.none()), new long[] {1, inode.isRegular() ? inode.size : 0,
                inode.onlineBlocks + unwritten.getOrDefault(inode.ino, 0L), inode.offlineBlocks, inode.isDirectory() ? 1 : 0});
        }
        assertEquals(treesExpected.keySet(), trees.keySet());
        treesExpected.forEach((key, counts) -> assertEquals(Arrays.toString(counts), trees.get(key), () -> "usage " + key));
        assertEquals(dataExpected, data);
        assertEquals(orphansExpected, new ArrayList<>(orphans));
        assertEquals(inodes.size(), volume.totals.inodes());
        for (var inode : inodes.values()) {
            boolean mine = inode.nlink > 0 || (inode.flags & Inode.NAMELESS) != 0;
            for (var owner : List.of(new Total(Kind.USER, mine ? inode.uid : 0), new Total(Kind.GROUP, mine ? inode.gid : 0), new Total(Kind.PROJECT, mine ? inode.project : 0)))
                totals.add(owner, 1, inode.isRegular() ? inode.size : 0, inode.onlineBlocks + unwritten.getOrDefault(inode.ino, 0L), inode.offlineBlocks);
        }
        assertEquals(totals.messages(), volume.totals.messages());
        assertEquals(0, volume.pins, "pins left");
        assertTrue(volume.reserved.isEmpty(), () -> "reserved for nobody: " + volume.reserved);
    }

    private Checker() {}
}
