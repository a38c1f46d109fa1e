package dev.cairn.filesystem;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.proto.TreeCounts;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/// Walks all items of a volume once, in key order, and says where they contradict each other or the server's account of
/// blocks and totals. Reads only. Its memory grows neither with the size of the volume nor with the number of files:
/// what belongs to one inode comes in a row, and what refers to another place is looked up there. What looks right from
/// everywhere and still cannot be reached, directories that are each other's parents, is found by going up from each.
///
/// [BlockCoverage] says where data blocks have no owner or two. Only such regions take a further walk, which names the blocks.
/// [Counterparts] does the same for the items that every file has elsewhere: those of its names, and of the two indexes.
///
/// It goes on past lost items. What depends on one cannot be judged, and is no further problem.
public final class VolumeCheck {
    /// What the server says of the volume, as of the same manifest.
    public interface Account {
        long dataBlocks();

        /// Blocks before it hold the label.
        long dataFirst();

        Totals totals();

        /// Data blocks that no file has: free, or in somebody's share.
        void unusedData(BiConsumer<String, Extent> visitor);
    }

    /// Hears what each problem concerns, for a repair.
    public interface Findings {
        /// This item contradicts others, or lacks one that goes with it.
        default void item(Key key) {}

        /// The inode is missing, or its counts are wrong.
        default void inode(long ino) {}

        /// The way up from this directory comes back to it.
        default void cycle(long dir) {}

        default void tagIndexes() {}

        /// The usage of some directory is wrong about this inode group.
        default void usage(long group) {}

        /// These data blocks belong to nobody.
        default void leaked(Extent blocks) {}

        /// A file has these data blocks, and the server's account says otherwise.
        default void ownedButUnused(Extent blocks) {}

        default void progress(long items) {}
    }

    /// @param checked  what was counted, in words
    /// @param problems the first [#PROBLEMS_MAX], a sentence each
    /// @param count    how many there are
    /// @param missing  what the server's totals lack; each is a problem
    /// @param trees    the first directories whose usage is wrong, each with the inode group that it is wrong about; each is a problem
    /// @param ofAccount how many of the problems are only in the server's totals and free space
    /// @param hasLosses items could not be read
    public record Report(Map<String, Long> checked, List<String> problems, long count, Totals missing, List<TreeCounts> trees,
            long ofAccount, boolean hasLosses) {}

    /// Among what a report has counted: the wrong usages of directories beyond those that it lists.
    public static final String UNLISTED_TREES = "further_wrong_usages";

    private static final int TREES_MAX = 20_000;
    /// For one further walk. A claim takes some 20 bytes, so they fill a twelfth of the heap.
    private static final long CLAIMS_MAX = Runtime.getRuntime().maxMemory() / 256;
    private static final int PROGRESS_ITEMS = 1 << 14;

    private static final int PROBLEMS_MAX = 100;
    /// Directories that are remembered as reached from the root: some 50 bytes each.
    private static final int REACHED_MAX = 200_000;

    private final Items all;
    private final KnownItems items;
    private final Findings findings;
    private final Account account;
    private final BlockCoverage data;
    private final Counterparts counterparts = new Counterparts();
    /// The first walk is over, and `counterparts` knows which pairs may be broken.
    private boolean looksUp;
    private final Set<Long> reached = new HashSet<>(), unreached = new HashSet<>();     // asked only, never walked
    private final List<String> problems = new ArrayList<>();
    private long problemCount, accountProblems, unlistedTrees;
    private long lostItems, lostOutsideInodes, gaps, filesWithLostContents;
    /// The item that is being judged, or null.
    private Key current;
    private final Totals totals = new Totals();
    private Totals missing = new Totals();

    private long itemCount, inodeCount, regularCount, directoryCount, nameCount, xattrCount, extentCount, dataCount,
            metaSeqCount, dataSeqCount, orphanCount, orphanInodes, removedCount, removedDirectories, formerCount, deletedCount, deletedInodes,
            offlineWithoutCopy;
    /// Of the inode group that is being passed: what its inodes count, by their homes.
    private final Map<Long, long[]> homes = new TreeMap<>();
    private long group;
    /// Sums of directories that no item has been seen for yet.
    private long sums;
    private final List<TreeCounts> trees = new ArrayList<>();
    /// Tagged xattrs that no index item has been seen for yet.
    private long searched, positioned;

    // Of the inode whose items are coming; `inode` is null when it has none or a damaged one.
    private long ino = -1;
    private Inode inode;
    private long entries, positions, subdirectories, backrefs, nameBytes, xattrs, copies, extents, online, offline, unwritten, targetBytes = -1;
    private boolean isAtHome, touchesGap, hasLostRange;
    private long lostOfInode;
    private Key previous, backrefKey;
    private Mapping lastMapping;

    private VolumeCheck(Items all, Account account, Findings findings) {
        this.all = all;
        this.account = account;
        this.findings = findings;
        items = new KnownItems(all);
        data = new BlockCoverage(new Extent(account.dataFirst(), account.dataBlocks() - account.dataFirst()));
    }

    public static Report run(Items items, Account account) {
        return run(items, account, new Findings() {});
    }

    public static Report run(Items items, Account account, Findings findings) {
        var check = new VolumeCheck(items, account, findings);
        check.walk();
        if (check.counterparts.hasSuspects()) check.lookUpSuspects();
        if (!check.hasLosses()) check.compareWithAccount();
        check.judgeDataBlocks();
        return check.report();
    }

    private boolean hasLosses() {
        return lostItems + gaps > 0;
    }

    private Report report() {
        var checked = new LinkedHashMap<String, Long>();
        checked.put("items", itemCount);
        checked.put("inodes", inodeCount);
        checked.put("directories", directoryCount);
        checked.put("names", nameCount);
        checked.put("xattrs", xattrCount);
        checked.put("extents", extentCount);
        checked.put("data_blocks", dataCount);
        checked.put("orphans", orphanCount);
        checked.put("removed_names", removedCount);
        checked.put("deleted_files", deletedCount);
        checked.put("offline_files_without_copy", offlineWithoutCopy);
        if (filesWithLostContents > 0) checked.put("files_with_lost_contents", filesWithLostContents);
        if (unlistedTrees > 0) checked.put(UNLISTED_TREES, unlistedTrees);
        if (hasLosses()) checked.put("lost_items", lostItems);
        return new Report(checked, List.copyOf(problems), problemCount, missing, List.copyOf(trees), accountProblems, hasLosses());
    }

    private void problem(String format, Object... args) {
        if (problemCount++ < PROBLEMS_MAX) problems.add(format.formatted(args));
        if (current != null) findings.item(current);
    }

    // ---- the walk

    private void walk() {
        var cursor = all.scan(Key.MIN, Key.MAX).withLost();
        boolean inGap = false;
        while (cursor.next()) {
            var key = cursor.key();
            if (++itemCount % PROGRESS_ITEMS == 0) findings.progress(itemCount);
            if (cursor.gapBefore() && !inGap) gap();
            inGap = cursor.gapBefore();
            touchesGap |= inGap;
            if (key.zone() != Keys.ZONE_FS || key.first() != ino) endInode();
            if (key.zone() == Keys.ZONE_FS) {
                ino = key.first();
                touchesGap |= inGap;
                if (key.type() == Keys.BACKREF) backrefKey = key;
            }
            if (cursor.lost()) lost(key);
            else judge(key, cursor.value());
            previous = key;
        }
        if (cursor.gapBefore() && !inGap) gap();
        touchesGap |= cursor.gapBefore();
        endInode();
        endGroup();
        if (lostOutsideInodes > 0) problem("%d items of indexes and checksums are lost", lostOutsideInodes);
    }

    private void gap() {
        gaps++;
        if (ino == -1) problem("an unknown number of items is lost, behind %s", previous == null ? "the start" : previous);
        else problem("an unknown number of items is lost, from %s on", described());
    }

    private void lost(Key key) {
        lostItems++;
        if (key.zone() == Keys.ZONE_FS) lostOfInode++;
        else lostOutsideInodes++;
    }

    private void judge(Key key, byte[] value) {
        current = key;
        try {
            item(key, value);
        } catch (KnownItems.Unknown _) {
            // The lost item is reported where the walk meets it.
        } catch (Errno.Failure damaged) {
            problem("item %s cannot be decoded; the log says why", key);
        }
        current = null;
    }

    /// The inode whose items are coming, with its path if that can be read. The key of a lost back reference still leads to the name.
    private String described() {
        try {
            byte[] name = problemCount >= PROBLEMS_MAX || backrefKey == null ? null : items.get(Keys.readdir(backrefKey.second(), backrefKey.third()));
            byte[] path = name == null ? null : new Paths(items, Inode.ROOT_INO, _ -> {}).of(backrefKey.second(), Entry.decode(ino, name, -1).name());
            if (path != null) return "inode %d (/%s)".formatted(ino, new String(path, StandardCharsets.UTF_8));
        } catch (KnownItems.Unknown | Errno.Failure _) {
            // The number has to do.
        }
        return "inode " + ino;
    }

    private void item(Key key, byte[] value) {
        switch (key.zone()) {
            case Keys.ZONE_FS -> ofInode(key, value);
            case Keys.ZONE_META_SEQ -> {
                metaSeqCount++;
                pairIndexItem(key);
            }
            case Keys.ZONE_DATA_SEQ -> {
                dataSeqCount++;
                pairIndexItem(key);
            }
            case Keys.ZONE_ORPHAN -> {
                orphanCount++;
                var of = Inodes.stored(items, key.first());
                if (of == null || of.deleted() || of.nlink != 0 && !of.truncating()) problem("inode %d is listed as an orphan but is not one", key.first());
                if (value.length > 0) Entry.decode(key.first(), value, -1);
            }
            case Keys.ZONE_DELETED -> {
                deletedCount++;
                Entry.decode(key.second(), value, -1);
                var of = Inodes.stored(items, key.second());
                if (of == null || !of.deleted() || of.metaSeq != key.first()) problem("inode %d is listed as deleted but is not deleted", key.second());
            }
            case Keys.ZONE_SEARCH -> searched--;
            case Keys.ZONE_POSITION -> positioned -= Tags.count(value);
            case Keys.ZONE_REMOVED -> {
                removedCount++;
                if (key.type() == Keys.DIRECTORY) removedDirectories++;
                else Entry.decode(key.second(), value, -1);
            }
            case Keys.ZONE_FORMER -> {
                formerCount++;
                Entry.decode(key.first(), value, -1);
                var of = Inodes.stored(items, key.first());
                if (of != null && of.nlink != 0) problem("directory %d is listed as removed, and has a name", key.first());
            }
            case Keys.ZONE_LASTING -> removedDirectories++;
            case Keys.ZONE_TREE -> sums--;
            case Keys.ZONE_CHECKSUMS -> {
                long stray = Checksums.firstStray(items, key.first(), key.second(), value);
                if (stray >= 0) problem("inode %d has a checksum for block %d, which is not on the device", key.first(), stray);
            }
            case Keys.ZONE_DIGEST -> {
                var of = Inodes.stored(items, key.first());
                if (of == null || of.deleted() || of.dataVersion < Digests.dataVersion(key.first(), value))
                    problem("inode %d has a SHA-256 of contents that it does not have", key.first());
            }
            case Keys.ZONE_GAP, Keys.ZONE_FORMAT_1 -> {}
            default -> problem("item %s is in a zone that this version does not know", key);
        }
    }

    private void ofInode(Key key, byte[] value) {
        switch (key.type()) {
            case Keys.INODE -> inode(Inode.decode(ino, value));
            case Keys.XATTR -> {
                if ((key.third() & 0xff) == 0) {
                    xattrs++;
                    xattrCount++;
                    tagged(Xattrs.tagged(value));
                }
            }
            case Keys.SYMLINK -> targetBytes = value.length;
            case Keys.EXTENT -> extent(Extents.decode(key, value));
            case Keys.ENTRY -> entry(key, value);
            case Keys.READDIR -> position(key, value);
            case Keys.BACKREF -> backref(key, value);
            default -> problem("item %s of inode %d is of a type that this version does not know", key, ino);
        }
    }

    private void tagged(Xattrs.Tagged xattr) {
        if (xattr == null) return;
        if (CopyNote.isNamed(xattr.name())) {
            copies++;
            if (CopyNote.of(xattr.value()) == null) problem("inode %d: its xattr %s does not say which contents are there", ino, new String(xattr.name(), StandardCharsets.UTF_8));
        }
        var tags = xattr.tags();
        if (inode != null && inode.deleted() && !tags.outliveFile()) return;
        if (tags.total() != null) totals.add(tags.total(), 1, Tags.value(xattr.value()));
        if (tags.searched()) {
            searched++;
            if (!Arrays.equals(items.get(Keys.search(NameHash.of(xattr.name()), ino, xattr.id())), xattr.name()))
                problem("inode %d is not found by its xattr %s", ino, new String(xattr.name(), StandardCharsets.UTF_8));
        }
        if (tags.position() != null) {
            positioned++;
            if (items.get(Keys.position(tags.position()[0], tags.position()[1], ino)) == null)
                problem("inode %d is not listed where its xattr %s says", ino, new String(xattr.name(), StandardCharsets.UTF_8));
        }
    }

    private void inode(Inode found) {
        inode = found;
        if (found.deleted()) {
            deletedInodes++;
            if (items.get(Keys.deleted(found.metaSeq, ino)) == null) problem("inode %d is deleted and not in the list of those at %d", ino, found.metaSeq);
            return;
        }
        inodeCount++;
        var usage = found.usage();
        usage.addTo(totals::add, null);
        if (ino / Inodes.GROUP != group) endGroup();
        group = ino / Inodes.GROUP;
        if (usage.home() != 0) TreeUsage.add(homes.computeIfAbsent(usage.home(), _ -> TreeUsage.none()), TreeUsage.counts(found, usage, 1));
        pairInode(found);
        if (found.isDirectory()) directoryCount++;
        if (found.isRegular()) regularCount++;
        if (found.nlink == 0 || found.truncating()) {
            orphanInodes++;
            if (items.get(Keys.orphan(ino)) == null)
                problem(found.nlink == 0 ? "inode %d has no name and is not listed as an orphan" : "inode %d is being truncated but is not listed as an orphan", ino);
        }
    }

    private void endGroup() {
        if (hasLosses()) homes.clear();
        homes.forEach((home, counted) -> {
            byte[] said;
            try {
                said = items.get(Keys.tree(home, group));
            } catch (KnownItems.Unknown _) {
                return;
            }
            if (said != null) sums++;
            if (said == null || !Arrays.equals(said, TreeUsage.encode(counted))) wrongTree(home, group);
        });
        homes.clear();
    }

    private void wrongTree(long home, long group) {
        problem("the usage of directory %d is wrong about the inodes from %d on: 'cairn recount DIR' mends it", home, group * Inodes.GROUP);
        findings.usage(group);
        if (trees.size() == TREES_MAX) unlistedTrees++;
        else trees.add(TreeCounts.newBuilder().setDir(home).setGroup(group).build());
    }

    /// There are more sums than there should be: slow, and never needed.
    private void findNeedlessSums() {
        for (var sum = items.scan(Keys.tree(0, 0), Keys.tree(-1, -1)); sum.next(); )
            if (!TreeUsage.countedByHome(items, sum.key().second()).containsKey(sum.key().first())) wrongTree(sum.key().first(), sum.key().second());
    }

    private void extent(Mapping mapping) {
        extents++;
        extentCount++;
        if (lastMapping != null && lastMapping.end() > mapping.first())
            problem("inode %d: two extents cover block %d", ino, mapping.first());
        lastMapping = mapping;
        if (!mapping.unwritten() && inode != null && !inode.truncating() && mapping.end() > Extents.blocks(inode.size))
            problem("inode %d of %d bytes has contents up to block %d", ino, inode.size, mapping.end());
        if (mapping.offline()) {
            offline += mapping.count();
            hasLostRange |= mapping.isLost();
            if (inode != null && !mapping.isLost() && mapping.place() > inode.dataVersion)
                problem("inode %d is at data_version %d and has offline blocks of %d", ino, inode.dataVersion, mapping.place());
            return;
        }
        if (mapping.online()) online += mapping.count();
        else unwritten += mapping.count();
        if (!isOnDevice(mapping)) {
            problem("inode %d has data blocks %s, which lie outside the device", ino, mapping.blocks());
            return;
        }
        dataCount += mapping.count();
        data.claim(mapping.blocks());
    }

    private boolean isOnDevice(Mapping mapping) {
        return !mapping.offline() && mapping.place() >= account.dataFirst() && mapping.place() <= account.dataBlocks() - mapping.count();
    }

    private void entry(Key key, byte[] value) {
        var entry = Entry.decode(ino, value, key.third());
        entries++;
        nameCount++;
        nameBytes += entry.name().length;
        if (entry.type() == Inode.S_IFDIR >>> 12) subdirectories++;
        if (NameHash.of(entry.name()) != key.second()) problem("directory %d: '%s' has another hash", ino, name(entry));
        if (key.third() > 0 && (previous == null || !previous.equals(Keys.entry(ino, key.second(), key.third() - 1))))
            problem("directory %d: a gap among names of equal hash before '%s'", ino, name(entry));
        pairEntry(ino, entry, value);
        if (inode != null && entry.pos() >= inode.nextPosition)
            problem("directory %d: '%s' is at position %d, beyond the next one", ino, name(entry), entry.pos());
    }

    private void position(Key key, byte[] value) {
        var entry = Entry.decode(ino, value, -1);
        positions++;
        if (entry.pos() != key.second()) problem("directory %d: '%s' at position %d says %d", ino, name(entry), key.second(), entry.pos());
        pairPosition(key, entry, value);
    }

    private void backref(Key key, byte[] value) {
        var entry = Entry.decode(ino, value, -1);
        backrefs++;
        isAtHome |= inode != null && key.second() == inode.home;
        if (entry.ino() != ino || entry.pos() != key.third()) problem("inode %d: its backref %s says otherwise", ino, key);
        if (inode != null && entry.type() != inode.type()) problem("inode %d: '%s' names it as another type", ino, name(entry));
        pairBackref(key, entry, value);
    }

    /// Goes up from a directory. A parent that is missing is not said here: its names have said so.
    private void goUp(long from) {
        var way = new LinkedHashSet<Long>();
        for (long dir = from; dir != Inode.ROOT_INO && !reached.contains(dir); dir = Directories.parent(items, dir)) {
            if (dir == 0 || unreached.contains(dir)) {
                if (unreached.size() < REACHED_MAX) unreached.addAll(way);
                return;
            }
            if (!way.add(dir)) {
                problem("directory %d is not below the root: the way up from it comes back to it, by %d directories", dir,
                        way.size() - List.copyOf(way).indexOf(dir));
                findings.cycle(dir);
                unreached.addAll(way);
                return;
            }
        }
        if (reached.size() + way.size() > REACHED_MAX) reached.clear();
        if (way.size() <= REACHED_MAX) reached.addAll(way);
    }

    private static String name(Entry entry) {
        return new String(entry.name(), StandardCharsets.UTF_8);
    }

    private void endInode() {
        if (ino != -1) {
            long before = problemCount;
            try {
                judgeInode();
            } catch (KnownItems.Unknown _) {
                // The way up leads through a lost name.
            }
            if (problemCount > before) findings.inode(ino);
        }
        ino = -1;
        inode = null;
        entries = positions = subdirectories = backrefs = nameBytes = xattrs = copies = extents = online = offline = unwritten = lostOfInode = 0;
        targetBytes = -1;
        isAtHome = touchesGap = hasLostRange = false;
        lastMapping = null;
        backrefKey = null;
    }

    private void judgeInode() {
        if (lostOfInode > 0) problem("%s: %d of its items cannot be read", described(), lostOfInode);
        if (lostOfInode > 0 || touchesGap) return;
        if (inode == null) {
            problem("there are items of inode %d, but there is no such inode", ino);
        } else {
            count("extents", extents, inode.extents);
            count("online blocks", online, inode.onlineBlocks);
            count("offline blocks", offline, inode.offlineBlocks);
            count("unwritten blocks", unwritten, inode.unwrittenBlocks);
            count("xattrs", xattrs, inode.xattrs);
            if (hasLostRange) filesWithLostContents++;
            else if (offline > 0 && copies == 0) offlineWithoutCopy++;
            if (inode.nlink > 0 && inode.home != 0 && !isAtHome) problem("inode %d counts in directory %d, which does not name it", ino, inode.home);
            if (inode.isSymlink()) count("bytes of its target", targetBytes, inode.size);
            if (inode.isDirectory()) {
                count("entries", entries, inode.entries);
                count("readdir positions", positions, inode.entries);
                count("bytes of names", nameBytes, inode.size);
                if (inode.nlink > 0) count("links", 2 + subdirectories, inode.nlink);
                count("names", backrefs, inode.nlink > 0 && ino != Inode.ROOT_INO ? 1 : 0);
                if (inode.nlink > 0) goUp(ino);
            } else {
                count("names", backrefs, inode.nlink);
            }
        }
    }

    private void count(String what, long found, long counted) {
        if (found != counted) problem("inode %d has %d %s and counts %d", ino, found, what, counted);
    }

    // ---- pairs of items

    private void lookUpSuspects() {
        looksUp = true;
        long passed = 0;
        for (var cursor = all.scan(Key.MIN, Keys.orphan(0).previous()).withLost(); cursor.next(); ) {
            if (++passed % PROGRESS_ITEMS == 0) findings.progress(passed);
            current = cursor.key();
            try {
                if (!cursor.lost()) pair(current, cursor.value());
            } catch (KnownItems.Unknown _) {
                // The first walk has reported the lost item.
            } catch (Errno.Failure _) {
                // The first walk has reported what cannot be decoded, but not the index items that lead to it.
                if (current.zone() != Keys.ZONE_FS) problem("item %s cannot be decoded; the log says why", current);
            }
        }
        current = null;
    }

    private void pair(Key key, byte[] value) {
        if (key.zone() == Keys.ZONE_META_SEQ || key.zone() == Keys.ZONE_DATA_SEQ) pairIndexItem(key);
        if (key.zone() != Keys.ZONE_FS) return;
        switch (key.type()) {
            case Keys.INODE -> pairInode(Inode.decode(key.first(), value));
            case Keys.ENTRY -> pairEntry(key.first(), Entry.decode(key.first(), value, key.third()), value);
            case Keys.READDIR -> pairPosition(key, Entry.decode(key.first(), value, -1), value);
            case Keys.BACKREF -> pairBackref(key, Entry.decode(key.first(), value, -1), value);
            default -> {}
        }
    }

    /// The first walk notes that this item has to exist. The second one looks for it if it is a suspect.
    private boolean lacks(Key key, byte[] value) {
        long pair = Counterparts.pair(key, value);
        if (!looksUp) counterparts.expect(pair);
        if (!looksUp || !counterparts.isSuspect(pair)) return false;
        try {
            byte[] found = items.get(key);
            return value.length == 0 ? found == null : !Arrays.equals(value, found);
        } catch (KnownItems.Unknown _) {
            return false;
        }
    }

    /// The first walk notes that this item exists. The second one learns whether perhaps no other item calls for it.
    private boolean mayBeStray(Key key, byte[] value) {
        long pair = Counterparts.pair(key, value);
        if (!looksUp) counterparts.meet(pair);
        return looksUp && counterparts.isSuspect(pair);
    }

    private void pairInode(Inode of) {
        if (of.deleted()) return;
        if (lacks(Keys.index(false, of.metaSeq, of.ino), Inodes.EMPTY)) problem("inode %d is not in meta_seq at %d", of.ino, of.metaSeq);
        if (of.isRegular() && lacks(Keys.index(true, of.dataSeq, of.ino), Inodes.EMPTY))
            problem("inode %d is not in data_seq at %d", of.ino, of.dataSeq);
    }

    private void pairIndexItem(Key key) {
        if (!mayBeStray(key, Inodes.EMPTY)) return;
        boolean ofData = key.zone() == Keys.ZONE_DATA_SEQ;
        var of = Inodes.loadOrNull(items, key.second());
        if (of == null || (ofData ? !of.isRegular() || of.dataSeq != key.first() : of.metaSeq != key.first()))
            problem("%s has inode %d at %d, where it is not", ofData ? "data_seq" : "meta_seq", key.second(), key.first());
    }

    private void pairEntry(long dir, Entry entry, byte[] value) {
        if (lacks(Keys.readdir(dir, entry.pos()), value))
            problem("directory %d: '%s' is not at its readdir position %d", dir, name(entry), entry.pos());
    }

    private void pairPosition(Key key, Entry entry, byte[] value) {
        // The directory's counts show a position without an entry.
        var _ = mayBeStray(key, value);
        var backref = Keys.backref(entry.ino(), key.first(), entry.pos());
        // A position in the wrong place must not vouch for the backref.
        if (!looksUp && !key.equals(Keys.readdir(key.first(), entry.pos()))) counterparts.expect(Counterparts.pair(backref, value));
        if (lacks(backref, value))
            problem("directory %d: '%s' names inode %d, which has no backref for it", key.first(), name(entry), entry.ino());
    }

    private void pairBackref(Key key, Entry entry, byte[] value) {
        if (mayBeStray(key, value) && !Arrays.equals(value, items.get(Keys.readdir(key.second(), key.third()))))
            problem("inode %d: directory %d does not have '%s' at position %d", key.first(), key.second(), name(entry), key.third());
    }

    // ---- the account

    private void compareWithAccount() {
        if (metaSeqCount != inodeCount) problem("meta_seq has %d inodes of %d", metaSeqCount, inodeCount);
        if (dataSeqCount != regularCount) problem("data_seq has %d files of %d", dataSeqCount, regularCount);
        if (orphanCount != orphanInodes) problem("%d orphans are listed, there are %d", orphanCount, orphanInodes);
        if (deletedCount != deletedInodes) problem("%d deleted files are listed, there are %d", deletedCount, deletedInodes);
        if (searched != 0 || positioned != 0) {
            problem("the indexes of tagged xattrs lack %d names and %d positions", searched, positioned);
            findings.tagIndexes();
        }
        if (sums != 0) findNeedlessSums();
        if (formerCount != removedDirectories) problem("%d directories are listed as removed, %d have a last name", removedDirectories, formerCount);
        long before = problemCount;
        missing = totals.without(account.totals());
        for (var total : missing.messages())
            problem("the total of %s lacks %s: 'cairn recount DIR' mends it", Total.of(total).text(), total.getCountsList());
        accountProblems = problemCount - before;
    }

    private void judgeDataBlocks() {
        account.unusedData((owner, extent) -> {
            if (!data.claim(extent)) accountProblem("data blocks %s are %s, and lie outside the device", extent, owner);
        });
        data.forEachWrong(CLAIMS_MAX, regions -> {
            var unclaimed = new ExtentSet();
            regions.forEach(unclaimed::add);
            claimForFiles(regions, unclaimed);
            if (hasLosses()) return;
            account.unusedData((owner, extent) -> {
                long twice = claim(extent, regions, unclaimed, findings::ownedButUnused);
                if (twice >= 0) accountProblem("data block %d is %s, and has another place as well", twice, owner);
            });
            unclaimed.forEach((start, count) -> {
                accountProblem("data blocks %s are lost: no file has them and they are not free", new Extent(start, count));
                findings.leaked(new Extent(start, count));
            });
        });
    }

    private void claimForFiles(ExtentSet regions, ExtentSet unclaimed) {
        long passed = 0;
        for (var cursor = all.scan(Keys.inode(0), Keys.extent(-1, -1)).withLost(); cursor.next(); ) {
            if (++passed % PROGRESS_ITEMS == 0) findings.progress(passed);
            if (cursor.lost() || cursor.key().type() != Keys.EXTENT) continue;
            current = cursor.key();
            try {
                var mapping = Extents.decode(current, cursor.value());
                long twice = isOnDevice(mapping) ? claim(mapping.blocks(), regions, unclaimed, _ -> {}) : -1;
                if (twice >= 0) problem("data block %d belongs to inode %d, and to another place as well", twice, current.first());
            } catch (Errno.Failure _) {
                // The first walk has reported the item.
            }
        }
        current = null;
    }

    /// Takes those of the blocks that lie in the regions.
    ///
    /// @return the first that was claimed already, or -1
    private static long claim(Extent blocks, ExtentSet regions, ExtentSet unclaimed, Consumer<Extent> claimedAlready) {
        long first = -1;
        for (var part : regions.within(blocks.start(), blocks.end(), Integer.MAX_VALUE)) {
            // Each step takes one extent: a list of all would be larger than the set.
            for (long at = part.start(); at < part.end(); ) {
                var next = unclaimed.within(at, part.end(), 1);
                long end = next.isEmpty() ? part.end() : next.getFirst().start();
                if (at < end) {
                    claimedAlready.accept(new Extent(at, end - at));
                    if (first < 0) first = at;
                }
                next.forEach(unclaimed::remove);
                at = end + Extent.blocks(next);
            }
        }
        return first;
    }

    private void accountProblem(String format, Object... args) {
        accountProblems++;
        problem(format, args);
    }
}
