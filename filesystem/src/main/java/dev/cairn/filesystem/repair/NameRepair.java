package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Directories;
import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.NameHash;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.function.LongSupplier;

/// Mends names. Each name is stored three times, and its readdir position decides where the three disagree.
final class NameRepair {
    private static final String LOST_AND_FOUND = "lost+found";

    private final Round round;
    private final Draft items;
    private final LongSupplier newInodeGroup;
    private long lostAndFound;

    NameRepair(Round round, LongSupplier newInodeGroup) {
        this.round = round;
        this.newInodeGroup = newInodeGroup;
        items = round.items();
    }

    static boolean isName(Key key) {
        return key.zone() == Keys.ZONE_FS && (key.type() == Keys.ENTRY || key.type() == Keys.READDIR || key.type() == Keys.BACKREF);
    }

    /// Makes the other two items of a name from this one.
    void complete(Key key) {
        byte[] value = items.get(key);
        if (value == null) {
            return;
        }
        long dir = key.type() == Keys.BACKREF ? key.second() : key.first();
        Entry entry = Entry.decode(dir, value, -1);
        byte[] listed = items.get(Keys.readdir(dir, entry.pos()));
        round.suspects().add(dir);
        round.suspects().add(entry.ino());
        if (key.type() == Keys.ENTRY && key.third() > 0 && items.get(Keys.entry(dir, key.second(), key.third() - 1)) == null) {
            items.delete(key);
            complete(key.next());
        }
        if (listed != null && !Arrays.equals(listed, value)) {
            items.delete(key);
        } else {
            put(dir, entry);
        }
    }

    /// Gives each position of a directory its entry. The check only counts them.
    void completeEntries(long dir) {
        for (Cursor listed = Range.ofType(dir, Keys.READDIR).in(items); listed.next(); ) {
            Entry entry = Entry.decode(dir, listed.value(), -1);
            Entry named = Directories.find(items, dir, entry.name());
            if (named == null || named.pos() != entry.pos()) {
                put(dir, entry);
            }
        }
    }

    /// Writes all three items, unless another position has the name.
    private void put(long dir, Entry entry) {
        round.suspects().add(dir);
        round.suspects().add(entry.ino());
        Entry named = Directories.find(items, dir, entry.name());
        byte[] holder = named == null || named.pos() == entry.pos() ? null : items.get(Keys.readdir(dir, named.pos()));
        if (holder != null && Arrays.equals(holder, named.encode())) {
            items.delete(Keys.readdir(dir, entry.pos()));
            items.delete(Keys.backref(entry.ino(), dir, entry.pos()));
            return;
        }
        long hash = NameHash.of(entry.name());
        long n = named == null ? 0 : named.n();
        while (named == null && items.get(Keys.entry(dir, hash, n)) != null) {
            n++;
        }
        items.put(Keys.entry(dir, hash, n), entry.encode());
        items.put(Keys.readdir(dir, entry.pos()), entry.encode());
        items.put(Keys.backref(entry.ino(), dir, entry.pos()), entry.encode());
    }

    private void remove(long dir, Entry entry) {
        round.suspects().add(dir);
        round.suspects().add(entry.ino());
        Entry named = Directories.find(items, dir, entry.name());
        items.delete(Keys.readdir(dir, entry.pos()));
        items.delete(Keys.backref(entry.ino(), dir, entry.pos()));
        if (named != null && named.pos() == entry.pos()) {
            Key key = Keys.entry(dir, NameHash.of(entry.name()), named.n());
            items.delete(key);
            complete(key.next());
        }
    }

    void removeNamesOf(long ino) {
        for (Cursor names = Range.ofType(ino, Keys.BACKREF).in(items); names.next(); ) {
            remove(names.key().second(), Entry.decode(ino, names.value(), -1));
        }
    }

    /// For an inode that is no directory.
    void removeNamesIn(long ino) {
        for (Cursor names = Range.ofType(ino, Keys.READDIR).in(items); names.next(); ) {
            remove(ino, Entry.decode(ino, names.value(), -1));
        }
    }

    /// Gives an inode back the names that can be found, and one in `lost+found` if it has none.
    void place(long ino) {
        Inode inode = round.inode(ino);
        if (inode == null) {
            return;
        }
        if (ino == Inode.ROOT_INO || inode.deleted() || round.suspects().has(ino, Suspects.Fact.IN_CYCLE)) {
            removeNamesOf(ino);
        }
        if (ino == Inode.ROOT_INO || inode.deleted()) {
            return;
        }
        Range range = Range.ofType(ino, Keys.BACKREF);
        long names = tidy(inode);
        long[] gone = new long[2];
        round.losses().forEach(range, key -> {
            if (items.get(key) == null) {
                gone[0]++;
                gone[1] = key.second();
            }
        });
        boolean rebuilt = round.suspects().has(ino, Suspects.Fact.REBUILT);
        long expected = inode.isDirectory() ? 1 : rebuilt ? names + gone[0] : inode.nlink;
        if (inode.nlink == 0 && !Range.ofType(ino, Keys.READDIR).in(items).next()) {
            return;
        }
        Entry hint = null;
        if (round.losses().affects(range) && (names < expected || rebuilt)) {
            for (Versions.Version version : round.versions().of(inode)) {
                boolean counts = version.current() || (version.inode() != null && isHidden(inode, version));
                expected = Math.max(expected, counts && !inode.isDirectory() ? version.inode().nlink : 1);
                for (Cursor old = range.in(version.items()); names < expected && old.next(); ) {
                    Entry entry = Entry.decode(ino, old.value(), -1);
                    hint = hint == null ? entry : hint;
                    names += restore(inode, old.key().second(), entry, version) ? 1 : 0;
                }
            }
        }
        String where = gone[1] == 0 ? "" : " in " + Verdicts.DIRECTORY;
        if (names == 0) {
            adopt(inode, hint);
            round.verdicts().add(ino, Verdict.NAME_LOST, "its name" + where + " is lost", gone[1]);
        } else if (names < expected && round.losses().affects(range)) {
            round.verdicts().add(ino, Verdict.NAME_LOST, "%d of its %d names are lost".formatted(expected - names, expected));
        }
    }

    /// Makes the names say the inode's type, leaves a directory only one, and counts them.
    private long tidy(Inode inode) {
        long names = 0;
        for (Cursor all = Range.ofType(inode.ino, Keys.BACKREF).in(items); all.next(); ) {
            Entry entry = Entry.decode(inode.ino, all.value(), -1);
            long dir = all.key().second();
            if (inode.isDirectory() && names > 0) {
                remove(dir, entry);
                round.verdicts().add(inode.ino, Verdict.NAME_LOST, "its second name in " + Verdicts.DIRECTORY + " is removed", dir);
                continue;
            }
            if (entry.type() != inode.type()) {
                put(dir, new Entry(inode.ino, inode.type(), entry.pos(), entry.name(), -1));
            }
            names++;
        }
        return names;
    }

    /// Whether the version is what a gap hides of an inode that has no proven attributes either.
    private boolean isHidden(Inode inode, Versions.Version version) {
        return version.origin() == Versions.Origin.FORMER_VALUES && round.suspects().has(inode.ino, Suspects.Fact.UNPROVEN)
                && round.losses().hasGap(Range.ofType(inode.ino, Keys.BACKREF));
    }

    /// A file with proven permissions returns only to a directory that certainly named it: another one might show it to other users.
    private boolean restore(Inode inode, long dir, Entry old, Versions.Version version) {
        Inode parent = round.inode(dir);
        if (parent == null || !parent.isDirectory() || parent.deleted() || Directories.find(items, dir, old.name()) != null) {
            return false;
        }
        long[] lostPos = {0};
        round.losses().forEach(new Range(Keys.backref(inode.ino, dir, 0), Keys.backref(inode.ino, dir, -1)), key -> {
            if (items.get(Keys.readdir(dir, key.third())) == null && (lostPos[0] == 0 || key.third() == old.pos())) {
                lostPos[0] = key.third();
            }
        });
        boolean isHome = dir == inode.home && !round.suspects().has(inode.ino, Suspects.Fact.UNPROVEN);
        if (lostPos[0] == 0 && !version.provesItems() && !isHome && !isHidden(inode, version)) {
            return false;
        }
        long pos = lostPos[0] != 0 ? lostPos[0] : old.pos();
        add(parent, pos > 0 && items.get(Keys.readdir(dir, pos)) == null ? pos : 0, old.name(), inode);
        boolean proven = version.provesItems() || (pos == old.pos() && round.losses().existed(Directories.firstKey(dir, old.name())));
        if (!proven) {
            round.suspects().add(dir, Suspects.Fact.UNPROVEN_NAMES);
        }
        round.verdicts().add(inode.ino, proven ? Verdict.RESTORED : Verdict.NAME_LOST,
                "its name is from " + version.source() + (proven ? "" : ", and may be outdated"));
        return true;
    }

    /// @param pos 0 for the next one
    private void add(Inode parent, long pos, byte[] name, Inode inode) {
        long at = pos != 0 ? pos : parent.nextPosition;
        while (items.get(Keys.readdir(parent.ino, at)) != null) {
            at++;
        }
        parent.nextPosition = Math.max(parent.nextPosition, at + 1);
        round.store(parent);
        put(parent.ino, new Entry(inode.ino, inode.type(), at, name, -1));
    }

    /// @param hint a name that the inode had once, or null
    private void adopt(Inode inode, Entry hint) {
        long dir = lostAndFound();
        String text = "#" + inode.ino + (hint == null ? "" : "-" + new String(hint.name(), StandardCharsets.ISO_8859_1));
        byte[] name = text.substring(0, Math.min(text.length(), Sizes.NAME_BYTES_MAX)).getBytes(StandardCharsets.ISO_8859_1);
        for (int i = 1; Directories.find(items, dir, name) != null; i++) {
            name = ("#" + inode.ino + "." + i).getBytes(StandardCharsets.US_ASCII);
        }
        add(round.inode(dir), 0, name, inode);
    }

    /// One that exists is used only if no other user can look into it.
    private long lostAndFound() {
        for (int i = 0; lostAndFound == 0; i++) {
            byte[] name = (i == 0 ? LOST_AND_FOUND : LOST_AND_FOUND + "." + i).getBytes(StandardCharsets.US_ASCII);
            Entry entry = Directories.find(items, Inode.ROOT_INO, name);
            Inode dir = entry == null ? null : round.inode(entry.ino());
            if (entry == null) {
                dir = round.privateInode(newInodeGroup.getAsLong() * Inodes.GROUP, Inode.S_IFDIR);
                dir.createdSeq = dir.metaSeq = round.settings().seq();
                round.store(dir);
                round.suspects().add(dir.ino, Suspects.Fact.REBUILT);
                add(round.inode(Inode.ROOT_INO), 0, name, dir);
            }
            if (dir != null && dir.isDirectory() && (dir.mode & 077) == 0 && (dir.uid == 0 || dir.uid == round.settings().uid())) {
                lostAndFound = dir.ino;
            }
        }
        return lostAndFound;
    }
}
