package dev.cairn.filesystem.repair;

import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;

/// Shows the entries of a [SortedStore] as items.
record StoredItems(SortedStore store) implements Items {
    @Override
    public byte[] get(Key key) {
        return store.get(key);
    }

    @Override
    public Cursor scan(Key first, Key last) {
        return new Cursor() {
            private Key key;

            @Override
            public boolean next() {
                Key found = last.equals(key) ? null : store.ceiling(key == null ? first : key.next());
                key = found == null || found.compareTo(last) > 0 ? last : found;
                return key.equals(found);
            }

            @Override
            public Key key() {
                return key;
            }

            @Override
            public byte[] value() {
                return store.get(key);
            }
        };
    }
}
