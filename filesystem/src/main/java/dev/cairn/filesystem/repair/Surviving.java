package dev.cairn.filesystem.repair;

import dev.cairn.transaction.Errno;
import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;

/// The items that can be read. Lost ones look as if they had never been there.
record Surviving(Items damaged) implements Items {
    @Override
    public byte[] get(Key key) {
        try {
            return damaged.get(key);
        } catch (Errno.Failure _) {
            return null;
        }
    }

    @Override
    public Cursor scan(Key first, Key last) {
        Cursor cursor = damaged.scan(first, last).withLost();
        return new Cursor() {
            private byte[] value;

            @Override
            public boolean next() {
                while (cursor.next()) {
                    // A walk that begins within a gap takes its first key for lost, although the run's filter may exclude that key.
                    value = !cursor.lost() ? cursor.value() : cursor.key().equals(first) ? get(first) : null;
                    if (value != null) {
                        return true;
                    }
                }
                return false;
            }

            @Override
            public Key key() {
                return cursor.key();
            }

            @Override
            public byte[] value() {
                return value;
            }
        };
    }

    /// Whether nothing in the range is lost.
    boolean isWhole(Range range) {
        Cursor cursor = range.in(damaged).withLost();
        while (cursor.next()) {
            if (cursor.lost() || cursor.gapBefore()) {
                return false;
            }
        }
        return !cursor.gapBefore();
    }
}
