package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Keys;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.function.Consumer;

/// The keys from `first` to `last`, both included.
record Range(Key first, Key last) {
    static final Range ALL = new Range(Key.MIN, Key.MAX);

    static Range ofZone(byte zone) {
        return new Range(new Key(zone, 0, (byte) 0, 0, 0), new Key(zone, -1, (byte) -1, -1, -1));
    }

    /// All keys of a zone that begin with this inode number.
    static Range ofInode(byte zone, long ino) {
        return new Range(new Key(zone, ino, (byte) 0, 0, 0), new Key(zone, ino, (byte) -1, -1, -1));
    }

    /// An inode's items of one type, such as [Keys#EXTENT].
    static Range ofType(long ino, byte type) {
        return new Range(new Key(Keys.ZONE_FS, ino, type, 0, 0), new Key(Keys.ZONE_FS, ino, type, -1, -1));
    }

    static Range of(Key key) {
        return new Range(key, key);
    }

    Cursor in(Items items) {
        return items.scan(first, last);
    }

    void forEach(SortedStore store, Consumer<Key> visitor) {
        store.forEach(first, last, visitor);
    }
}
