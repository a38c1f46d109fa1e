package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.List;

/// Rebuilds lost inodes, and makes an inode's counts and index items follow from its other items.
final class InodeRepair {
    private static final int TYPE_SHIFT = 12;
    private static final long MICROS_PER_SECOND = 1_000_000;

    private final Round round;
    private final Draft items;
    private final Suspects suspects;
    private final NameRepair names;

    InodeRepair(Round round, NameRepair names) {
        this.round = round;
        this.names = names;
        items = round.items();
        suspects = round.suspects();
    }

    /// Afterwards the inode has an item and only items of its kind, or nothing of it is left.
    void rebuild(long ino) {
        Inode inode = round.inode(ino);
        if (inode == null) {
            inode = existed(ino) ? rebuilt(ino) : null;
        }
        if (inode == null || (inode.isSymlink() && !restoreTarget(inode))) {
            remove(ino);
            return;
        }
        round.store(inode);
        if (inode.isDirectory()) {
            names.completeEntries(ino);
        } else {
            removeChildren(ino);
        }
        if (!inode.isSymlink()) {
            items.delete(Range.ofType(ino, Keys.SYMLINK));
        }
        if (!inode.isRegular() || inode.deleted()) {
            removeContents(ino);
        }
    }

    private boolean existed(long ino) {
        return ino == Inode.ROOT_INO || round.losses().existed(Keys.inode(ino)) || Range.ofInode(Keys.ZONE_FS, ino).in(items).next()
                || (round.losses().hasGap(Range.of(Keys.inode(ino))) && mayBeIndexed(ino));
    }

    /// Every inode is in an index. If that has a gap too, a file that existed before is kept: deleting it again is the smaller harm.
    private boolean mayBeIndexed(long ino) {
        Inode former = Inodes.stored(round.losses().formerValues(), ino);
        return suspects.seq(Keys.ZONE_META_SEQ, ino) + suspects.seq(Keys.ZONE_DATA_SEQ, ino) + deletedSeq(ino) != 0
                || (former != null && former.nlink > 0 && round.losses().hasGap(Range.ofZone(Keys.ZONE_META_SEQ)));
    }

    private long deletedSeq(long ino) {
        return suspects.seq(Keys.ZONE_DELETED, ino);
    }

    /// Null when not even its type is known.
    private Inode rebuilt(long ino) {
        long metaSeq = deletedSeq(ino) != 0 ? deletedSeq(ino) : suspects.seq(Keys.ZONE_META_SEQ, ino);
        long dataSeq = suspects.seq(Keys.ZONE_DATA_SEQ, ino);
        List<Versions.Version> versions = round.versions().of(ino, metaSeq, dataSeq).stream().filter(v -> v.inode() != null).toList();
        int type = versions.isEmpty() ? guessType(ino, dataSeq) : versions.getFirst().inode().mode & Inode.S_IFMT;
        if (type == 0) {
            round.verdicts().add(ino, Verdict.REMOVED, "nothing is left of this special file, link or empty directory");
            return null;
        }
        suspects.add(ino, Suspects.Fact.REBUILT);
        Versions.Version best = versions.isEmpty() ? null : versions.getFirst();
        Inode inode = best == null ? round.privateInode(ino, type) : Inode.decode(ino, best.inode().encode());
        if (best == null || !best.current() || best.origin() == Versions.Origin.CATALOGUE) {
            Round.resetCounts(inode);
            inode.nlink = isOrphan(ino) ? 0 : inode.nlink;
        }
        inode.metaSeq = metaSeq;
        inode.dataSeq = dataSeq;
        if (deletedSeq(ino) != 0) {
            inode.flags = Inode.DELETED;
            inode.nlink = 0;
        }
        if (best != null && best.current()) {
            round.verdicts().add(ino, Verdict.RESTORED, "its attributes are from " + best.source() + ", and have not changed since");
        } else {
            replaceAttributes(inode, best);
        }
        if (inode.isRegular()) {
            restoreSize(inode, versions);
        }
        round.losses().forEach(Range.ofType(ino, Keys.READDIR), key -> inode.nextPosition = Math.max(inode.nextPosition, key.second() + 1));
        return inode;
    }

    /// A file that is being truncated has an orphan item too, so its names must be known to be absent.
    private boolean isOrphan(long ino) {
        Range backrefs = Range.ofType(ino, Keys.BACKREF);
        return (items.get(Keys.orphan(ino)) != null || round.losses().existed(Keys.orphan(ino)))
                && !round.losses().affects(backrefs) && !backrefs.in(items).next();
    }

    private int guessType(long ino, long dataSeq) {
        Cursor name = Range.ofType(ino, Keys.BACKREF).in(items);
        int named = name.next() ? Entry.decode(ino, name.value(), -1).type() << TYPE_SHIFT : 0;
        if (ino == Inode.ROOT_INO || has(ino, Keys.READDIR)) {
            return Inode.S_IFDIR;
        }
        if (List.of(Inode.S_IFDIR, Inode.S_IFREG, Inode.S_IFLNK, Inode.S_IFIFO, Inode.S_IFSOCK, Inode.S_IFCHR, Inode.S_IFBLK)
                .contains(named)) {
            return named;
        }
        if (dataSeq != 0 || has(ino, Keys.EXTENT) || Range.ofInode(Keys.ZONE_CHECKSUMS, ino).in(items).next()) {
            return Inode.S_IFREG;
        }
        return has(ino, Keys.SYMLINK) ? Inode.S_IFLNK : 0;
    }

    private boolean has(long ino, byte type) {
        boolean[] lost = {false};
        round.losses().forEach(Range.ofType(ino, type), _ -> lost[0] = true);
        return lost[0] || Range.ofType(ino, type).in(items).next();
    }

    /// An older owner or mode might open the file to users who have been shut out since.
    ///
    /// @param older null when there is none
    private void replaceAttributes(Inode inode, Versions.Version older) {
        suspects.add(inode.ino, Suspects.Fact.UNPROVEN);
        if (older != null && round.settings().trustsOlder()) {
            round.verdicts().add(inode.ino, Verdict.ATTRIBUTES_LOST, "its attributes are from " + older.source() + ", and may be outdated");
            return;
        }
        String now = "it belongs to uid %d now and is private".formatted(Integer.toUnsignedLong(round.settings().uid()));
        round.verdicts().add(inode.ino, Verdict.ATTRIBUTES_LOST, older == null ? "its owner, mode, times and any retention are lost; " + now
                : "its times, group and retention are from %s, when it had uid %d and mode %04o; %s".formatted(older.source(),
                        Integer.toUnsignedLong(inode.uid), inode.mode & Inode.PERMISSIONS, now));
        round.makePrivate(inode);
    }

    private void restoreSize(Inode inode, List<Versions.Version> versions) {
        List<Versions.Version> same = versions.stream().filter(version -> version.sameContents() || version.current())
                .sorted(Comparator.comparing(version -> version.origin() == Versions.Origin.CATALOGUE)).toList();
        if (same.isEmpty()) {
            suspects.add(inode.ino, Suspects.Fact.NEW_VERSION);
            // The lost version counted writes, so it was lower than this. No copy and no sum can be taken for these contents.
            inode.dataVersion = Math.max(inode.dataVersion + 1, round.settings().now().sec() * MICROS_PER_SECOND);
            if (!versions.isEmpty() && versions.getFirst().origin() != Versions.Origin.CATALOGUE && isAllHidden(inode.ino)) {
                round.verdicts().add(inode.ino, Verdict.OUTDATED, "its contents are from " + versions.getFirst().source()
                        + ContentsRepair.DOUBT);
                return;
            }
            suspects.add(inode.ino, Suspects.Fact.SIZE_UNKNOWN);
            suspects.add(inode.ino, Suspects.Fact.BLOCKS_UNKNOWN);
            inode.zeroFrom = 0;
            return;
        }
        if (same.getFirst().origin() == Versions.Origin.CATALOGUE) {
            suspects.add(inode.ino, Suspects.Fact.BLOCKS_UNKNOWN);
        }
        Inode then = same.getFirst().inode();
        inode.size = then.size;
        inode.dataVersion = then.dataVersion;
        inode.zeroFrom = then.zeroFrom;
        inode.flags |= then.flags & Inode.TRUNCATING;
        inode.extents = then.extents;
        inode.onlineBlocks = then.onlineBlocks;
        inode.offlineBlocks = then.offlineBlocks;
        inode.unwrittenBlocks = then.unwrittenBlocks;
    }

    /// Whether a gap has left nothing of a file's contents but former values. The file then goes back to those.
    private boolean isAllHidden(long ino) {
        return round.losses().hasGap(Range.of(Keys.inode(ino))) && round.losses().formerValues().get(Keys.inode(ino)) != null
                && !has(ino, Keys.EXTENT) && !Range.ofInode(Keys.ZONE_CHECKSUMS, ino).in(items).next();
    }

    /// A target never changes, so every version has the right one.
    private boolean restoreTarget(Inode link) {
        Key key = Keys.symlink(link.ino);
        if (items.get(key) != null) {
            return true;
        }
        for (Versions.Version version : round.versions().of(link)) {
            byte[] target = version.items().get(key);
            if (target != null) {
                items.put(key, target);
                round.verdicts().add(link.ino, Verdict.RESTORED, "its target is from " + version.source());
                return true;
            }
        }
        round.verdicts().add(link.ino, Verdict.REMOVED, "the target of this symbolic link is lost");
        return false;
    }

    private void remove(long ino) {
        Inode stored = round.inode(ino);
        if (stored != null) {
            items.delete(Keys.index(false, stored.metaSeq, ino));
            items.delete(Keys.deleted(stored.metaSeq, ino));
        }
        round.verdicts().keepPath(items, ino);
        names.removeNamesOf(ino);
        removeChildren(ino);
        removeContents(ino);
        items.delete(Range.ofInode(Keys.ZONE_FS, ino));
        items.delete(Keys.orphan(ino));
    }

    private void removeChildren(long ino) {
        names.removeNamesIn(ino);
        items.delete(Range.ofType(ino, Keys.ENTRY));
    }

    private void removeContents(long ino) {
        items.delete(Range.ofType(ino, Keys.EXTENT));
        items.delete(Range.ofInode(Keys.ZONE_CHECKSUMS, ino));
        items.delete(Keys.digest(ino));
    }

    /// Counts the names, and stores the inode with its index items. Its attributes and contents have been mended.
    ///
    /// @param before the inode's item when this round's mending of it began
    void settle(Inode inode, Inode before) {
        if (inode.isSymlink()) {
            inode.size = items.get(Keys.symlink(inode.ino)).length;
        }
        if (inode.isDirectory()) {
            countEntries(inode);
        }
        if (inode.deleted()) {
            settleDeleted(inode);
            return;
        }
        countNames(inode);
        Verdict verdict = round.verdicts().worst(inode.ino);
        if (verdict != null && verdict.isLoss()) {
            inode.ctimeExactly(round.settings().now());
        }
        if (verdict != null || inode.metaSeq == 0 || inode.nlink != before.nlink || inode.size != before.size) {
            items.delete(Keys.index(false, inode.metaSeq, inode.ino));
            inode.metaSeq = round.settings().seq();
        }
        items.put(Keys.index(false, inode.metaSeq, inode.ino), Inodes.EMPTY);
        if (inode.isRegular()) {
            if (verdict == Verdict.CONTENTS_LOST || inode.dataSeq == 0 || suspects.has(inode.ino, Suspects.Fact.NEW_VERSION)) {
                items.delete(Keys.index(true, inode.dataSeq, inode.ino));
                inode.dataSeq = round.settings().seq();
            }
            items.put(Keys.index(true, inode.dataSeq, inode.ino), Inodes.EMPTY);
        }
        if (inode.nlink > 0 && !inode.truncating()) {
            items.delete(Keys.orphan(inode.ino));
        } else if (items.get(Keys.orphan(inode.ino)) == null) {
            items.put(Keys.orphan(inode.ino), Inodes.EMPTY);
        }
        round.store(inode);
    }

    private void countEntries(Inode dir) {
        long counted = dir.entries;
        int subdirectories = 0;
        dir.entries = dir.size = 0;
        for (Cursor all = Range.ofType(dir.ino, Keys.READDIR).in(items); all.next(); ) {
            Entry entry = Entry.decode(dir.ino, all.value(), -1);
            dir.entries++;
            dir.size += entry.name().length;
            dir.nextPosition = Math.max(dir.nextPosition, entry.pos() + 1);
            subdirectories += entry.type() == Inode.S_IFDIR >>> TYPE_SHIFT ? 1 : 0;
        }
        dir.nlink = dir.deleted() ? 0 : 2 + subdirectories;
        boolean unproven = suspects.has(dir.ino, Suspects.Fact.UNPROVEN);
        if ((unproven || suspects.has(dir.ino, Suspects.Fact.UNPROVEN_NAMES)) && round.losses()
                .hasGap(Range.ofType(dir.ino, Keys.READDIR))) {
            round.verdicts().add(dir.ino, Verdict.NAME_LOST, "files in it may be gone without a trace");
        } else if (!unproven && dir.entries < counted) {
            round.verdicts().add(dir.ino, Verdict.NAME_LOST, "%d of the %d names in it are lost".formatted(counted - dir.entries, counted));
        }
    }

    private void countNames(Inode inode) {
        int count = 0;
        long home = 0;
        for (Cursor all = Range.ofType(inode.ino, Keys.BACKREF).in(items); all.next(); count++) {
            home = count == 0 || all.key().second() == inode.home ? all.key().second() : home;
        }
        if (inode.ino == Inode.ROOT_INO) {
            inode.home = 0;
        } else if (count == 0) {
            inode.nlink = 0;
        } else {
            inode.nlink = inode.isDirectory() ? inode.nlink : count;
            inode.flags &= ~Inode.NAMELESS;
            inode.home = home;
            if (suspects.has(inode.ino, Suspects.Fact.UNPROVEN)) {
                inherit(inode);
            }
        }
    }

    /// What a new file would have got from the directory, also if the file has lost its place there.
    private void inherit(Inode inode) {
        long[] dir = {inode.home};
        round.losses().forEach(Range.ofType(inode.ino, Keys.BACKREF), key -> dir[0] = key.second());
        Inode parent = round.inode(dir[0]);
        if (parent != null) {
            inode.project = inode.project == 0 ? parent.project : inode.project;
            inode.retainedUntil = Math.max(inode.retainedUntil, parent.retainedUntil);
        }
    }

    private void settleDeleted(Inode inode) {
        if (inode.isRegular()) {
            inode.size = inode.zeroFrom = 0;
        }
        inode.extents = inode.onlineBlocks = inode.offlineBlocks = inode.unwrittenBlocks = 0;
        round.store(inode);
        if (inode.xattrs == 0) {
            round.verdicts().add(inode.ino, Verdict.REMOVED, "this deleted file cannot be brought back any more");
            remove(inode.ino);
            return;
        }
        Key key = Keys.deleted(inode.metaSeq, inode.ino);
        Cursor listed = suspects.indexed(Keys.ZONE_DELETED, inode.ino);
        if (items.get(key) == null && listed.next() && listed.value().length > 0) {
            items.put(key, listed.value());
        } else if (items.get(key) == null) {
            byte[] name = ("#" + inode.ino).getBytes(StandardCharsets.US_ASCII);
            items.put(key, new Entry(Inode.ROOT_INO, inode.type(), inode.metaSeq, name, -1).encode());
            round.verdicts().add(inode.ino, Verdict.NAME_LOST, "this deleted file has lost its last name, and is listed as #" + inode.ino);
        }
        items.delete(Keys.orphan(inode.ino));
    }
}
