package dev.cairn.filesystem.names;

import dev.cairn.filesystem.Entry;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.proto.SpaceReport;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.ArrayList;

/// Names that have gone, kept for some time so that [Changes] can tell of them. By the seq of the transaction that took them away:
///
/// * REMOVED NAME, an [Entry] as it was. The first that a transaction changes of an entry stays: what comes and goes between two
///   commits is seen by nobody.
/// * REMOVED DIRECTORY, without a value. Its FORMER item has its last name, so that what was in it still has a path: an [Entry] with the
///   parent's inode number.
/// * GAP: names that were removed up to here are missing.
/// * LASTING: the directory is forgotten, but for its last name. Files that were deleted before it was can be brought back ([DeletedFiles]),
///   and are found by their paths.
public final class RemovedNames {
    /// In the type of a removed entry: its inode has got another name instead.
    public static final int MOVED = 64;
    private static final int PER_STEP = 1000;
    /// How many removed names are kept for each block of metadata: at the most they take some hundredths of it.
    private static final int NAMES_PER_BLOCK = 32;

    /// An entry is about to name something else, or nothing, or to be named otherwise. All that it concerns is locked.
    ///
    /// @param inode that it names, not changed by this operation yet
    static void leave(Tx tx, long dir, Entry entry, Inode inode, boolean moved) {
        long seq = tx.seq();
        if (inode.createdSeq == seq) return;
        // Deleting must go on.
        if (tx.metadataScarce()) {
            tx.put(Keys.gap(seq), Inodes.EMPTY);
            return;
        }
        if (inode.isDirectory() && !moved) {
            tx.create(Keys.removedDirectory(seq, inode.ino), Inodes.EMPTY);
            tx.create(Keys.former(inode.ino), new Entry(dir, entry.type(), entry.pos(), entry.name(), -1).encode());
            return;
        }
        var key = Keys.removed(seq, dir, entry.pos());
        // An entry that this transaction has changed names an inode that it has changed.
        if (inode.metaSeq == seq && tx.get(key) != null) return;
        tx.create(key, new Entry(entry.ino(), entry.type() | (moved ? MOVED : 0), entry.pos(), entry.name(), -1).encode());
    }

    /// Forgets some of the oldest names. That needs no lock: nobody writes with the seq of a transaction that has passed.
    ///
    /// @param through the last seq of those that may go
    /// @return whether there are more of them
    public static boolean forget(Tx tx, long through) {
        var gone = new ArrayList<Key>();
        var lasting = new ArrayList<Key>();
        long reached = 0, deletedSince = DeletedFiles.since(tx);
        int count = 0;
        for (var names = tx.scan(Keys.removedFrom(0), Keys.removedFrom(Math.min(through + 1, tx.seq()))).withLost();
                count < PER_STEP && names.next(); count++) {
            var key = names.key();
            reached = key.first();
            gone.add(key);
            if (key.type() != Keys.DIRECTORY) continue;
            if (Long.compareUnsigned(deletedSince, reached) <= 0) lasting.add(Keys.lasting(reached, key.second()));
            else gone.add(Keys.former(key.second()));
        }
        int outlasted = 0;
        for (var names = tx.scan(Keys.lasting(0, 0), Keys.lasting(deletedSince - 1, -1)); outlasted < PER_STEP && names.next(); outlasted++) {
            gone.add(names.key());
            gone.add(Keys.former(names.key().second()));
        }
        if (count > 0) for (var gaps = tx.scan(Keys.gap(0), Keys.gap(reached - 1)); gaps.next(); ) gone.add(gaps.key());
        gone.forEach(tx::delete);
        lasting.forEach(key -> tx.put(key, Inodes.EMPTY));
        if (count > 0) tx.put(Keys.gap(reached), Inodes.EMPTY);
        return count == PER_STEP || outlasted == PER_STEP;
    }

    /// How many removed names a volume keeps.
    public static long kept(SpaceReport space) {
        return space.getMetadata().getTotal() * NAMES_PER_BLOCK;
    }

    /// @return the seq up to which names have to go, so that about `keep` stay; 0 when there are no more than that
    public static long surplus(Items items, long keep) {
        long count = 0, seq = 0;
        for (var names = all(items); names.next(); ) count++;
        for (var names = all(items); count > keep && names.next(); count--) seq = names.key().first();
        return seq;
    }

    private static Cursor all(Items items) {
        return items.scan(Keys.removedFrom(0), Keys.removedFrom(-1)).withLost();
    }

    private RemovedNames() {}
}
