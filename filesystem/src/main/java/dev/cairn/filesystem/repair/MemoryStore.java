package dev.cairn.filesystem.repair;

import dev.cairn.transaction.items.Key;
import java.util.TreeMap;

/// A [SortedStore] on the heap, for the items of one inode.
final class MemoryStore implements SortedStore {
    private final TreeMap<Key, byte[]> entries = new TreeMap<>();

    @Override
    public byte[] get(Key key) {
        return entries.get(key);
    }

    @Override
    public void put(Key key, byte[] value) {
        entries.put(key, value);
    }

    @Override
    public void remove(Key key) {
        entries.remove(key);
    }

    @Override
    public Key ceiling(Key key) {
        return entries.ceilingKey(key);
    }
}
