package dev.cairn.filesystem.repair;

import dev.cairn.transaction.items.Cursor;
import dev.cairn.transaction.items.Item;
import dev.cairn.transaction.items.Items;
import dev.cairn.transaction.items.Key;
import java.util.Arrays;

/// The volume as it will be: its surviving items, overlaid with corrections. Items may be changed under a cursor, which sees the changes
/// that lie ahead of it.
final class Draft implements Items {
    /// A correction is this, or one byte followed by the value.
    private static final byte[] DELETION = {};

    private final Items base;
    private final SortedStore corrections;
    private long changes;

    Draft(Items base, SortedStore corrections) {
        this.base = base;
        this.corrections = corrections;
    }

    @Override
    public byte[] get(Key key) {
        byte[] correction = changes == 0 ? null : corrections.get(key);
        return correction == null ? base.get(key) : valueOf(correction);
    }

    private static byte[] valueOf(byte[] correction) {
        return correction.length == 0 ? null : Arrays.copyOfRange(correction, 1, correction.length);
    }

    void put(Key key, byte[] value) {
        if (!Arrays.equals(get(key), value)) {
            byte[] correction = new byte[value.length + 1];
            System.arraycopy(value, 0, correction, 1, value.length);
            corrections.put(key, correction);
            changes++;
        }
    }

    void delete(Key key) {
        if (get(key) != null) {
            deleteLost(key);
        }
    }

    void delete(Range range) {
        for (Cursor cursor = range.in(this); cursor.next(); ) {
            delete(cursor.key());
        }
    }

    /// A lost item is invisible here, but it needs a deletion on the volume.
    void deleteLost(Key key) {
        corrections.put(key, DELETION);
        changes++;
    }

    boolean hasCorrections() {
        return changes > 0;
    }

    /// The first correction from this key on, or null.
    Item correctionFrom(Key from, long seq) {
        Key key = corrections.ceiling(from);
        return key == null ? null : new Item(key, seq, valueOf(corrections.get(key)));
    }

    @Override
    public Cursor scan(Key first, Key last) {
        return new Overlay(first, last);
    }

    private final class Overlay implements Cursor {
        private final Cursor below;
        private final Key last;
        private boolean belowHasItem;
        /// Null when the range is done.
        private Key from;
        private Key corrected;
        private long changesSeen = -1;
        private Key key;
        private byte[] value;

        Overlay(Key first, Key last) {
            this.last = last;
            from = first;
            below = base.scan(first, last);
            belowHasItem = below.next();
        }

        @Override
        public boolean next() {
            while (from != null) {
                if (belowHasItem && below.key().compareTo(from) < 0) {
                    belowHasItem = below.next();
                }
                if (changesSeen != changes || (corrected != null && corrected.compareTo(from) < 0)) {
                    corrected = corrections.ceiling(from);
                    changesSeen = changes;
                }
                if (corrected != null && corrected.compareTo(belowHasItem ? below.key() : last) <= 0) {
                    key = corrected;
                    value = valueOf(corrections.get(key));
                } else if (belowHasItem) {
                    key = below.key();
                    value = below.value();
                } else {
                    return false;
                }
                from = key.equals(last) ? null : key.next();
                if (value != null) {
                    return true;
                }
            }
            return false;
        }

        @Override
        public Key key() {
            return key;
        }

        @Override
        public byte[] value() {
            return value;
        }
    }
}
