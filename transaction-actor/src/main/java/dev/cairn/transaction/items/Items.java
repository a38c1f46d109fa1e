package dev.cairn.transaction.items;

import java.util.ArrayList;
import java.util.List;

/// Items as they were at one moment: the newest version of each.
public interface Items {
    /// The value of a key, or null when there is none. Not to be changed. Fails with EIO when damage has cost the answer.
    byte[] get(Key key);

    /// From `first` to `last`, both included.
    Cursor scan(Key first, Key last);

    /// The rows are not to be changed.
    default List<Selection.Row> select(Selection selection) {
        return selection.fill(new ArrayList<>(), scan(selection.first(), selection.last()));
    }
}
