package dev.cairn.transaction.items;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;

/// A scan that keeps little of what it passes. Unlike a [Cursor] it continues where the operation's last attempt stopped, so the
/// range does not have to fit into memory.
///
/// @param limit   the scan ends with this many rows
/// @param pick    returns what to keep of an item, or null to skip it. It must be the same object in every attempt
/// @param version the scan starts again when this differs from the last attempt's
public record Selection(Key first, Key last, int limit, Function<Cursor, byte[]> pick, Object version) {
    /// What was kept of one item.
    public record Row(Key key, byte[] picked) {}

    /// How far a selection has come.
    public static final class Progress {
        public final List<Row> rows = new ArrayList<>();
        /// Null when it is complete.
        public Key next;

        public Progress(Key first) {
            next = first;
        }
    }

    public List<Row> fill(List<Row> rows, Cursor cursor) {
        while (rows.size() < limit && cursor.next()) {
            byte[] picked = pick.apply(cursor);
            if (picked != null) {
                rows.add(new Row(cursor.key(), picked));
            }
        }
        return rows;
    }
}
