package dev.cairn.filesystem;

import dev.cairn.block.Extent;
import dev.cairn.proto.TreeCounts;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Total;
import dev.cairn.transaction.Totals;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;

/// Walks all items of a volume once, in key order, and says where they contradict each other or the server's account of
/// blocks and totals. Reads only. Its memory grows neither with the size of the volume nor with the number of files:
/// what belongs to one inode comes in a row, and what refers to another place is looked up there.
///
/// This class judges each inode by its own items. It hands what spans inodes to [OwnershipCheck], [ReferenceCheck], [ReachabilityCheck]
/// and [UsageCheck].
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
    /// @param problems the first [CheckProblems#LISTED_MAX], a sentence each
    /// @param count    how many there are
    /// @param missing  what the server's totals lack; each is a problem
    /// @param trees    the first directories whose usage is wrong, each with the inode group that it is wrong about; each is a problem
    /// @param ofAccount how many of the problems are only in the server's totals and free space
    /// @param hasLosses items could not be read
    public record Report(Map<String, Long> checked, List<String> problems, long count, Totals missing, List<TreeCounts> trees,
            long ofAccount, boolean hasLosses) {}

    /// Among what a report has counted: the wrong usages of directories beyond those that it lists.
    public static final String UNLISTED_TREES = "further_wrong_usages";

    private final Items all;
    private final KnownItems items;
    private final Account account;
    private final CheckProblems problems;
    private final OwnershipCheck ownership;
    private final ReferenceCheck references;
    private final ReachabilityCheck reachability;
    private final UsageCheck usages;
    private long lostItems, lostOutsideInodes, gaps, filesWithLostContents;
    private final Totals totals = new Totals();
    private Totals missing = new Totals();

    private long itemCount, inodeCount, regularCount, directoryCount, nameCount, xattrCount, extentCount, dataCount,
            metaSeqCount, dataSeqCount, orphanCount, orphanInodes, removedCount, removedDirectories, formerCount, deletedCount, deletedInodes,
            offlineWithoutCopy;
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
        problems = new CheckProblems(findings);
        items = new KnownItems(all);
        ownership = new OwnershipCheck(all, account, problems);
        references = new ReferenceCheck(all, items, problems);
        reachability = new ReachabilityCheck(items, problems);
        usages = new UsageCheck(items, problems);
    }

    public static Report run(Items items, Account account) {
        return run(items, account, new Findings() {});
    }

    public static Report run(Items items, Account account, Findings findings) {
        var check = new VolumeCheck(items, account, findings);
        check.walk();
        check.references.lookUpSuspects();
        if (!check.hasLosses()) check.compareWithAccount();
        check.ownership.finish(check.hasLosses());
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
        if (usages.unlistedTrees > 0) checked.put(UNLISTED_TREES, usages.unlistedTrees);
        if (hasLosses()) checked.put("lost_items", lostItems);
        return new Report(checked, problems.listed(), problems.count(), missing, List.copyOf(usages.trees), problems.countOfAccount(), hasLosses());
    }

    // ---- the walk

    private void walk() {
        var cursor = all.scan(Key.MIN, Key.MAX).withLost();
        boolean inGap = false;
        while (cursor.next()) {
            var key = cursor.key();
            problems.progress(++itemCount);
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
        usages.endGroup(hasLosses());
        if (lostOutsideInodes > 0) problems.add("%d items of indexes and checksums are lost", lostOutsideInodes);
    }

    private void gap() {
        gaps++;
        if (ino == -1) problems.add("an unknown number of items is lost, behind %s", previous == null ? "the start" : previous);
        else problems.add("an unknown number of items is lost, from %s on", described());
    }

    private void lost(Key key) {
        lostItems++;
        if (key.zone() == Keys.ZONE_FS) lostOfInode++;
        else lostOutsideInodes++;
    }

    private void judge(Key key, byte[] value) {
        problems.current = key;
        try {
            item(key, value);
        } catch (KnownItems.Unknown _) {
            // The lost item is reported where the walk meets it.
        } catch (Errno.Failure damaged) {
            problems.add("item %s cannot be decoded; the log says why", key);
        }
        problems.current = null;
    }

    /// The inode whose items are coming, with its path if that can be read. The key of a lost back reference still leads to the name.
    private String described() {
        try {
            byte[] name = problems.isFull() || backrefKey == null ? null : items.get(Keys.readdir(backrefKey.second(), backrefKey.third()));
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
                references.pairIndexItem(key);
            }
            case Keys.ZONE_DATA_SEQ -> {
                dataSeqCount++;
                references.pairIndexItem(key);
            }
            case Keys.ZONE_ORPHAN -> {
                orphanCount++;
                var of = Inodes.stored(items, key.first());
                if (of == null || of.deleted() || of.nlink != 0 && !of.truncating()) problems.add("inode %d is listed as an orphan but is not one", key.first());
                if (value.length > 0) Entry.decode(key.first(), value, -1);
            }
            case Keys.ZONE_DELETED -> {
                deletedCount++;
                Entry.decode(key.second(), value, -1);
                var of = Inodes.stored(items, key.second());
                if (of == null || !of.deleted() || of.metaSeq != key.first()) problems.add("inode %d is listed as deleted but is not deleted", key.second());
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
                if (of != null && of.nlink != 0) problems.add("directory %d is listed as removed, and has a name", key.first());
            }
            case Keys.ZONE_LASTING -> removedDirectories++;
            case Keys.ZONE_TREE -> usages.countStoredSum();
            case Keys.ZONE_CHECKSUMS -> {
                long stray = Checksums.firstStray(items, key.first(), key.second(), value);
                if (stray >= 0) problems.add("inode %d has a checksum for block %d, which is not on the device", key.first(), stray);
            }
            case Keys.ZONE_DIGEST -> {
                var of = Inodes.stored(items, key.first());
                if (of == null || of.deleted() || of.dataVersion < Digests.dataVersion(key.first(), value))
                    problems.add("inode %d has a SHA-256 of contents that it does not have", key.first());
            }
            case Keys.ZONE_GAP, Keys.ZONE_FORMAT_1 -> {}
            default -> problems.add("item %s is in a zone that this version does not know", key);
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
            default -> problems.add("item %s of inode %d is of a type that this version does not know", key, ino);
        }
    }

    private void tagged(Xattrs.Tagged xattr) {
        if (xattr == null) return;
        if (CopyNote.isNamed(xattr.name())) {
            copies++;
            if (CopyNote.of(xattr.value()) == null) problems.add("inode %d: its xattr %s does not say which contents are there", ino, new String(xattr.name(), StandardCharsets.UTF_8));
        }
        var tags = xattr.tags();
        if (inode != null && inode.deleted() && !tags.outliveFile()) return;
        if (tags.total() != null) totals.add(tags.total(), 1, Tags.value(xattr.value()));
        if (tags.searched()) {
            searched++;
            if (!Arrays.equals(items.get(Keys.search(NameHash.of(xattr.name()), ino, xattr.id())), xattr.name()))
                problems.add("inode %d is not found by its xattr %s", ino, new String(xattr.name(), StandardCharsets.UTF_8));
        }
        if (tags.position() != null) {
            positioned++;
            if (items.get(Keys.position(tags.position()[0], tags.position()[1], ino)) == null)
                problems.add("inode %d is not listed where its xattr %s says", ino, new String(xattr.name(), StandardCharsets.UTF_8));
        }
    }

    private void inode(Inode found) {
        inode = found;
        if (found.deleted()) {
            deletedInodes++;
            if (items.get(Keys.deleted(found.metaSeq, ino)) == null) problems.add("inode %d is deleted and not in the list of those at %d", ino, found.metaSeq);
            return;
        }
        inodeCount++;
        found.usage().addTo(totals::add, null);
        usages.add(found, hasLosses());
        references.pairInode(found);
        if (found.isDirectory()) directoryCount++;
        if (found.isRegular()) regularCount++;
        if (found.nlink == 0 || found.truncating()) {
            orphanInodes++;
            if (items.get(Keys.orphan(ino)) == null)
                problems.add(found.nlink == 0 ? "inode %d has no name and is not listed as an orphan" : "inode %d is being truncated but is not listed as an orphan", ino);
        }
    }

    private void extent(Mapping mapping) {
        extents++;
        extentCount++;
        if (lastMapping != null && lastMapping.end() > mapping.first())
            problems.add("inode %d: two extents cover block %d", ino, mapping.first());
        lastMapping = mapping;
        if (!mapping.unwritten() && inode != null && !inode.truncating() && mapping.end() > Extents.blocks(inode.size))
            problems.add("inode %d of %d bytes has contents up to block %d", ino, inode.size, mapping.end());
        if (mapping.offline()) {
            offline += mapping.count();
            hasLostRange |= mapping.isLost();
            if (inode != null && !mapping.isLost() && mapping.place() > inode.dataVersion)
                problems.add("inode %d is at data_version %d and has offline blocks of %d", ino, inode.dataVersion, mapping.place());
            return;
        }
        if (mapping.online()) online += mapping.count();
        else unwritten += mapping.count();
        if (!ownership.isOnDevice(mapping)) {
            problems.add("inode %d has data blocks %s, which lie outside the device", ino, mapping.blocks());
            return;
        }
        dataCount += mapping.count();
        ownership.addOwned(mapping.blocks());
    }

    private void entry(Key key, byte[] value) {
        var entry = Entry.decode(ino, value, key.third());
        entries++;
        nameCount++;
        nameBytes += entry.name().length;
        if (entry.type() == Inode.S_IFDIR >>> 12) subdirectories++;
        if (NameHash.of(entry.name()) != key.second()) problems.add("directory %d: '%s' has another hash", ino, entry.text());
        if (key.third() > 0 && (previous == null || !previous.equals(Keys.entry(ino, key.second(), key.third() - 1))))
            problems.add("directory %d: a gap among names of equal hash before '%s'", ino, entry.text());
        references.pairEntry(ino, entry, value);
        if (inode != null && entry.pos() >= inode.nextPosition)
            problems.add("directory %d: '%s' is at position %d, beyond the next one", ino, entry.text(), entry.pos());
    }

    private void position(Key key, byte[] value) {
        var entry = Entry.decode(ino, value, -1);
        positions++;
        if (entry.pos() != key.second()) problems.add("directory %d: '%s' at position %d says %d", ino, entry.text(), key.second(), entry.pos());
        references.pairPosition(key, entry, value);
    }

    private void backref(Key key, byte[] value) {
        var entry = Entry.decode(ino, value, -1);
        backrefs++;
        isAtHome |= inode != null && key.second() == inode.home;
        if (entry.ino() != ino || entry.pos() != key.third()) problems.add("inode %d: its backref %s says otherwise", ino, key);
        if (inode != null && entry.type() != inode.type()) problems.add("inode %d: '%s' names it as another type", ino, entry.text());
        references.pairBackref(key, entry, value);
    }

    private void endInode() {
        if (ino != -1) {
            long before = problems.count();
            try {
                judgeInode();
            } catch (KnownItems.Unknown _) {
                // The way up leads through a lost name.
            }
            if (problems.count() > before) problems.findings.inode(ino);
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
        if (lostOfInode > 0) problems.add("%s: %d of its items cannot be read", described(), lostOfInode);
        if (lostOfInode > 0 || touchesGap) return;
        if (inode == null) {
            problems.add("there are items of inode %d, but there is no such inode", ino);
        } else {
            count("extents", extents, inode.extents);
            count("online blocks", online, inode.onlineBlocks);
            count("offline blocks", offline, inode.offlineBlocks);
            count("unwritten blocks", unwritten, inode.unwrittenBlocks);
            count("xattrs", xattrs, inode.xattrs);
            if (hasLostRange) filesWithLostContents++;
            else if (offline > 0 && copies == 0) offlineWithoutCopy++;
            if (inode.nlink > 0 && inode.home != 0 && !isAtHome) problems.add("inode %d counts in directory %d, which does not name it", ino, inode.home);
            if (inode.isSymlink()) count("bytes of its target", targetBytes, inode.size);
            if (inode.isDirectory()) {
                count("entries", entries, inode.entries);
                count("readdir positions", positions, inode.entries);
                count("bytes of names", nameBytes, inode.size);
                if (inode.nlink > 0) count("links", 2 + subdirectories, inode.nlink);
                count("names", backrefs, inode.nlink > 0 && ino != Inode.ROOT_INO ? 1 : 0);
                if (inode.nlink > 0) reachability.goUp(ino);
            } else {
                count("names", backrefs, inode.nlink);
            }
        }
    }

    private void count(String what, long found, long counted) {
        if (found != counted) problems.add("inode %d has %d %s and counts %d", ino, found, what, counted);
    }

    // ---- the account

    private void compareWithAccount() {
        if (metaSeqCount != inodeCount) problems.add("meta_seq has %d inodes of %d", metaSeqCount, inodeCount);
        if (dataSeqCount != regularCount) problems.add("data_seq has %d files of %d", dataSeqCount, regularCount);
        if (orphanCount != orphanInodes) problems.add("%d orphans are listed, there are %d", orphanCount, orphanInodes);
        if (deletedCount != deletedInodes) problems.add("%d deleted files are listed, there are %d", deletedCount, deletedInodes);
        if (searched != 0 || positioned != 0) {
            problems.add("the indexes of tagged xattrs lack %d names and %d positions", searched, positioned);
            problems.findings.tagIndexes();
        }
        usages.findNeedlessSums();
        if (formerCount != removedDirectories) problems.add("%d directories are listed as removed, %d have a last name", removedDirectories, formerCount);
        missing = totals.without(account.totals());
        for (var total : missing.messages())
            problems.addOfAccount("the total of %s lacks %s: 'cairn recount DIR' mends it", Total.of(total).text(), total.getCountsList());
    }
}
