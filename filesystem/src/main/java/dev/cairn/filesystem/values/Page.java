package dev.cairn.filesystem.values;

import java.util.ArrayList;
import java.util.List;

/// The rows of a list that fit into one reply. The first one always does, so the reader gets on.
public final class Page<R> {
    /// A row's tag and length.
    private static final int ROW_EXTRA_BYTES = 4;

    private final List<R> rows = new ArrayList<>();
    private int roomBytes;
    private boolean more;

    public Page(int bytesMax) {
        roomBytes = bytesMax;
    }

    /// Returns false when the page is full. `rowBytes` is the row's encoded size.
    public boolean add(R row, int rowBytes) {
        roomBytes -= rowBytes + ROW_EXTRA_BYTES;
        more = roomBytes < 0 && !rows.isEmpty();
        return !more && rows.add(row);
    }

    public List<R> rows() {
        return rows;
    }

    /// A row did not fit. The reader asks again from behind the last one.
    public boolean more() {
        return more;
    }
}
