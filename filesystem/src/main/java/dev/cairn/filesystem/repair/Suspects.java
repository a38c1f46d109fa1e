package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Keys;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Key;
import java.util.function.LongConsumer;
import java.util.function.Supplier;

/// The inodes that one round of a repair has to mend, and what the indexes still say about them.
final class Suspects {
    /// What is known of an inode beside its items.
    enum Fact {
        /// Its item was lost, so its counts of names and attributes say nothing.
        REBUILT,
        /// No version of it is known to be current.
        UNPROVEN,
        /// Its data_version is unknown, and it has got a new one.
        NEW_VERSION,
        /// Its size is unknown.
        SIZE_UNKNOWN,
        /// It is unknown how many of its blocks have contents.
        BLOCKS_UNKNOWN,
        /// It is a directory that has got names back which may have been removed since, so their number proves nothing.
        UNPROVEN_NAMES,
        /// It is a directory that lies below itself.
        IN_CYCLE
    }

    private final SortedStore facts;
    private final SortedStore indexed;

    Suspects(Supplier<SortedStore> scratch) {
        facts = scratch.get();
        indexed = scratch.get();
    }

    void add(long ino) {
        if (ino != 0 && !contains(ino)) {
            facts.put(Keys.inode(ino), new byte[1]);
        }
    }

    void add(long ino, Fact fact) {
        add(ino);
        facts.put(Keys.inode(ino), new byte[] {(byte) (facts.get(Keys.inode(ino))[0] | 1 << fact.ordinal())});
    }

    boolean contains(long ino) {
        return facts.get(Keys.inode(ino)) != null;
    }

    boolean has(long ino, Fact fact) {
        byte[] known = facts.get(Keys.inode(ino));
        return known != null && (known[0] & 1 << fact.ordinal()) != 0;
    }

    /// In ascending order. A suspect that is added meanwhile is visited if its number is higher.
    void forEach(LongConsumer visitor) {
        Range.ALL.forEach(facts, key -> visitor.accept(key.first()));
    }

    /// Keeps what an item of META_SEQ, DATA_SEQ, DELETED or SEARCH says, ordered by the inode that it names.
    void addIndexed(Key key, byte[] value) {
        add(key.second());
        indexed.put(new Key(key.zone(), key.second(), (byte) 0, key.first(), key.third()), value);
    }

    /// What [#addIndexed] has kept. The second field of each key is the first one of the index item.
    Cursor indexed(byte zone, long ino) {
        return Range.ofInode(zone, ino).in(new StoredItems(indexed));
    }

    /// The seq at which an index had a lost inode, or 0.
    long seq(byte zone, long ino) {
        Cursor found = indexed(zone, ino);
        return found.next() ? found.key().second() : 0;
    }
}
