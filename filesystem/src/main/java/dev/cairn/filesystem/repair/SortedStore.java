package dev.cairn.filesystem.repair;

import dev.cairn.transaction.items.Key;
import java.util.function.Consumer;

/// A sorted map that may be larger than the heap. A repair keeps everything that it knows about single files in such maps.
public interface SortedStore {
    byte[] get(Key key);

    void put(Key key, byte[] value);

    void remove(Key key);

    /// The first key from this one on, or null.
    Key ceiling(Key key);

    /// Visits the keys of a range, both ends included. The visitor may change the store.
    default void forEach(Key first, Key last, Consumer<Key> visitor) {
        for (Key key = ceiling(first); key != null && key.compareTo(last) <= 0; key = key.equals(last) ? null : ceiling(key.next())) {
            visitor.accept(key);
        }
    }
}
