package dev.cairn.filesystem.feed;

import static dev.cairn.transaction.Errno.EINVAL;

import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.filesystem.NameHash;
import dev.cairn.filesystem.Paths;
import dev.cairn.filesystem.Tags;
import dev.cairn.transaction.ReadTx;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.Arrays;
import java.util.function.LongPredicate;
import java.util.function.Predicate;

/// What is asked of a volume as a whole: what changed, and where an inode is.
public final class Indexes {
    private static final byte[] NO_NAME = {};

    /// A row of an index, or a place in it: the inode was last changed by the transaction `seq`. Both are unsigned.
    public record Change(long seq, long ino) {}

    /// Walks meta_seq (all inodes) or data_seq (regular files), both ends included, but not beyond the committed seq.
    ///
    /// @param sink answers false when there is no room for it
    public static void walk(ReadTx tx, boolean data, Change from, Change to, Predicate<Change> sink) {
        // Newer ones may still be joined by others from transactions that are not committed: not a stable answer yet. Up to the
        // horizon items only go away, so the index needs no lock.
        long horizon = tx.horizon();
        var first = Keys.index(data, from.seq(), from.ino());
        var last = Long.compareUnsigned(to.seq(), horizon) > 0 ? Keys.index(data, horizon, -1) : Keys.index(data, to.seq(), to.ino());
        if (first.compareTo(last) > 0) return;
        var cursor = tx.scan(first, last);
        while (cursor.next()) {
            var key = cursor.key();
            if (!sink.test(new Change(key.first(), key.second()))) return;
        }
    }

    /// Delivers the inodes that have an attribute of this name, from one on, in their order. EINVAL when it is not tagged `srch.`.
    ///
    /// @param sink answers false when there is no room for it
    public static void search(ReadTx tx, byte[] name, long fromIno, LongPredicate sink) {
        var tags = Tags.of(name);
        if (tags == null || !tags.searched()) throw EINVAL.failure();
        tx.horizon();
        var cursor = tx.scan(Keys.search(NameHash.of(name), fromIno, 0), Keys.search(NameHash.of(name), -1, -1));
        while (cursor.next()) if (Arrays.equals(cursor.value(), name) && !sink.test(cursor.key().second())) return;
    }

    /// Where the tag `indx.` has put an inode. All three are unsigned.
    public record Position(long major, long minor, long ino) {}

    /// Both ends included.
    ///
    /// @param sink answers false when there is no room for it
    public static void positions(ReadTx tx, Position from, Position to, Predicate<Position> sink) {
        Key first = Keys.position(from.major(), from.minor(), from.ino()), last = Keys.position(to.major(), to.minor(), to.ino());
        if (first.compareTo(last) > 0) throw EINVAL.failure();
        tx.horizon();
        var cursor = tx.scan(first, last);
        while (cursor.next()) {
            var key = cursor.key();
            if (!sink.test(new Position(key.first(), key.second(), key.third()))) return;
        }
    }

    /// @param seq where meta_seq has the inode
    /// @param dir and `pos`: its entry; 0 and 1 of the root, which has none
    @FunctionalInterface
    public interface NameSink {
        boolean name(long seq, Inode inode, long dir, long pos, byte[] name);
    }

    /// Every name of every inode in meta_seq, from behind a place on to the end.
    ///
    /// @return false when the sink has said so
    public static boolean changed(Items items, long seq, long ino, long dir, long pos, NameSink sink) {
        for (var rows = items.scan(Keys.index(false, seq, ino), Keys.index(false, -1, -1)); rows.next(); ) {
            long at = rows.key().first(), of = rows.key().second();
            boolean begun = at == seq && of == ino;
            var inode = Inodes.stored(items, of);
            if (inode == null) throw Inode.damaged(of, "is in meta_seq at %d, and not there".formatted(at));
            if (of == Inode.ROOT_INO) {
                if (!(begun && pos > 0) && !sink.name(at, inode, 0, 1, NO_NAME)) return false;
                continue;
            }
            var names = items.scan(Keys.backref(of, begun ? dir : 0, begun ? pos : 0).next(), Keys.backref(of, -1, -1));
            while (names.next())
                if (!sink.name(at, inode, names.key().second(), names.key().third(), Entry.decode(of, names.value(), -1).name())) return false;
        }
        return true;
    }

    /// One path of an inode, relative to the root, without a leading slash; the root's own is empty.
    /// (dir, pos) is the entry that it ends with: pass it to get the next one.
    public record Path(byte[] bytes, long dir, long pos) {}

    /// The first path after the entry (afterDir, afterPos), (0, 0) for the first of all; null when there are no more.
    public static Path path(ReadTx tx, long ino, long afterDir, long afterPos) {
        tx.lockToRead(ino);
        if (ino == Inode.ROOT_INO)
            return afterDir == 0 ? new Path(new byte[0], Inode.ROOT_INO, 0) : null;
        Inodes.load(tx, ino);
        if (afterDir == -1 && afterPos == -1) return null;
        var cursor = tx.scan(Keys.backref(ino, afterDir, afterPos).next(), Keys.backref(ino, -1, -1));
        if (!cursor.next()) return null;
        long dir = cursor.key().second(), pos = cursor.key().third();
        byte[] name = Entry.decode(ino, cursor.value(), -1).name();
        byte[] path = new Paths(tx, Inode.ROOT_INO, at -> tx.lockToRead(at)).of(dir, name);
        if (path == null) throw Inode.damaged(dir, "names inode %d but has no name itself".formatted(ino));
        return new Path(path, dir, pos);
    }

    private Indexes() {}
}
