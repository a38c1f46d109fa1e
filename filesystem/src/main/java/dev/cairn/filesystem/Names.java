package dev.cairn.filesystem;

import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.function.Consumer;

/// Walks the names of a directory in the order of their positions. A directory has each name twice, by hash and by position, and
/// where damage has cost one of the two, the other one stands in. A name that has lost both is left out, and [#mayLackNames] says so.
final class Names {
    /// An operation holds the blocks that it passes, so the search for a stand-in ends after so many names.
    private static final int SEARCHED_MAX = 100_000;

    private final Items items;
    private final long dir;
    private final Cursor positions;
    /// Every name below this position has been returned.
    private long nextPosition;
    private boolean ended;
    /// The cursor stands on a name that has not been returned.
    private boolean waits;
    /// The directory's names as their hashes have them; null until the walk meets damage.
    private PriorityQueue<Entry> standIns;
    private boolean mayLackNames;

    Names(Items items, long dir, long firstPosition) {
        this.items = items;
        this.dir = dir;
        nextPosition = firstPosition;
        positions = items.scan(Keys.readdir(dir, firstPosition), Keys.readdir(dir, -1)).withLost();
    }

    /// Null after the last name.
    Entry next() {
        while (!waits && !ended) {
            ended = !positions.next();
            waits = !ended && !positions.lost();
            if (standIns == null && (positions.gapBefore() || (!ended && !waits))) {
                standIns = new PriorityQueue<>(Comparator.comparingLong(Entry::pos));
                mayLackNames = !search(items, Keys.entry(dir, 0, 0), Keys.entry(dir, -1, -1), standIns::add);
            }
        }
        while (standIns != null && !standIns.isEmpty() && standIns.peek().pos() < nextPosition) {
            standIns.poll();
        }
        if (standIns != null && !standIns.isEmpty() && (ended || standIns.peek().pos() < positions.key().second())) {
            return standIns.poll();
        }
        if (ended) {
            return null;
        }
        waits = false;
        Entry entry = Entry.decode(dir, positions.value(), -1);
        if (entry.pos() != positions.key().second()) {
            throw Inode.damaged(dir, "entry at %d says %d".formatted(positions.key().second(), entry.pos()));
        }
        nextPosition = entry.pos() + 1;
        return entry;
    }

    boolean mayLackNames() {
        return mayLackNames;
    }

    /// Gives the readable names in a range of keys to `visitor`, and says whether those were all names of the range.
    static boolean search(Items items, Key first, Key last, Consumer<Entry> visitor) {
        Cursor cursor = items.scan(first, last).withLost();
        boolean complete = true;
        for (int i = 0; i < SEARCHED_MAX; i++) {
            if (!cursor.next()) {
                return complete && !cursor.gapBefore();
            }
            complete &= !cursor.lost() && !cursor.gapBefore();
            if (!cursor.lost()) {
                visitor.accept(Entry.decode(first.first(), cursor.value(), -1));
            }
        }
        return false;
    }
}
