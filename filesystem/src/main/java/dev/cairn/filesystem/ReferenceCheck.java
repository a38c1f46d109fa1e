package dev.cairn.filesystem;

import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.Arrays;
import org.jspecify.annotations.NullMarked;

/// Proves that the items of names and of the two indexes have their counterparts. [Counterparts] says which pairs may be broken, and
/// only those are looked up in a second walk.
@NullMarked
final class ReferenceCheck {
    private final Items all;
    private final KnownItems items;
    private final CheckProblems problems;
    private final Counterparts counterparts = new Counterparts();
    /// The first walk is over, and `counterparts` knows which pairs may be broken.
    private boolean looksUp;

    ReferenceCheck(Items all, KnownItems items, CheckProblems problems) {
        this.all = all;
        this.items = items;
        this.problems = problems;
    }

    void lookUpSuspects() {
        if (!counterparts.hasSuspects()) return;
        looksUp = true;
        long passed = 0;
        for (var cursor = all.scan(Key.MIN, Keys.orphan(0).previous()).withLost(); cursor.next(); ) {
            problems.progress(++passed);
            var key = cursor.key();
            problems.current = key;
            try {
                if (!cursor.lost()) pair(key, cursor.value());
            } catch (KnownItems.Unknown _) {
                // The first walk has reported the lost item.
            } catch (Errno.Failure _) {
                // The first walk has reported what cannot be decoded, but not the index items that lead to it.
                if (key.zone() != Keys.ZONE_FS) problems.add("item %s cannot be decoded; the log says why", key);
            }
        }
        problems.current = null;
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

    void pairInode(Inode of) {
        if (of.deleted()) return;
        if (lacks(Keys.index(false, of.metaSeq, of.ino), Inodes.EMPTY)) {
            problems.add("inode %d is not in meta_seq at %d", of.ino, of.metaSeq);
        }
        if (of.isRegular() && lacks(Keys.index(true, of.dataSeq, of.ino), Inodes.EMPTY))
            problems.add("inode %d is not in data_seq at %d", of.ino, of.dataSeq);
    }

    void pairIndexItem(Key key) {
        if (!mayBeStray(key, Inodes.EMPTY)) return;
        boolean ofData = key.zone() == Keys.ZONE_DATA_SEQ;
        var of = Inodes.loadOrNull(items, key.second());
        if (of == null || (ofData ? !of.isRegular() || of.dataSeq != key.first() : of.metaSeq != key.first()))
            problems.add("%s has inode %d at %d, where it is not", ofData ? "data_seq" : "meta_seq", key.second(), key.first());
    }

    void pairEntry(long dir, Entry entry, byte[] value) {
        if (lacks(Keys.readdir(dir, entry.pos()), value))
            problems.add("directory %d: '%s' is not at its readdir position %d", dir, entry.text(), entry.pos());
    }

    void pairPosition(Key key, Entry entry, byte[] value) {
        // The directory's counts show a position without an entry.
        var _ = mayBeStray(key, value);
        var backref = Keys.backref(entry.ino(), key.first(), entry.pos());
        // A position in the wrong place must not vouch for the backref.
        if (!looksUp && !key.equals(Keys.readdir(key.first(), entry.pos()))) counterparts.expect(Counterparts.pair(backref, value));
        if (lacks(backref, value))
            problems.add("directory %d: '%s' names inode %d, which has no backref for it", key.first(), entry.text(), entry.ino());
    }

    void pairBackref(Key key, Entry entry, byte[] value) {
        if (mayBeStray(key, value) && !Arrays.equals(value, items.get(Keys.readdir(key.second(), key.third()))))
            problems.add("inode %d: directory %d does not have '%s' at position %d", key.first(), key.second(), entry.text(), key.third());
    }
}
