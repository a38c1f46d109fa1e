package dev.cairn.fuse.calls;

import java.util.ArrayList;
import java.util.List;

/// The rows of a list that fit into one admin reply.
final class Page<R> {
    final List<R> rows = new ArrayList<>();
    /// A row did not fit. The caller asks again from behind the last one.
    boolean more;
    private int room = AdminIoctl.MESSAGE_BYTES_MAX - 64;

    /// Returns false when the page is full. `rowBytes` is the row's encoded size, without its tag and length.
    boolean add(R row, int rowBytes) {
        room -= rowBytes + 3;
        more = room < 0;
        return !more && rows.add(row);
    }
}
