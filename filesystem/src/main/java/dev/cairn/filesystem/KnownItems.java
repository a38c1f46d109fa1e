package dev.cairn.filesystem;

import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;

/// Lets [VolumeCheck] tell a lost item from one that it cannot decode. Both end in EIO otherwise.
record KnownItems(Items items) implements Items {
    /// The answer depends on a lost item.
    static final class Unknown extends RuntimeException {
        private static final long serialVersionUID = 1;

        private Unknown() {
            super(null, null, false, false);
        }
    }

    @Override
    public byte[] get(Key key) {
        try {
            return items.get(key);
        } catch (Errno.Failure _) {
            throw new Unknown();
        }
    }

    @Override
    public Cursor scan(Key first, Key last) {
        var cursor = items.scan(first, last);
        return new Cursor() {
            @Override
            public boolean next() {
                try {
                    return cursor.next();
                } catch (Errno.Failure _) {
                    throw new Unknown();
                }
            }

            @Override
            public Key key() {
                return cursor.key();
            }

            @Override
            public byte[] value() {
                return cursor.value();
            }
        };
    }
}
