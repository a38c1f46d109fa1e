package dev.cairn.fuse.cache;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.cairn.linux.Libc;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.function.LongConsumer;

/// A hash table from inode number to three longs, with linear probing. It lives outside the heap because the kernel decides how many
/// inodes it keeps, and it shrinks when the kernel forgets them. Not thread-safe.
///
/// A row is valid until the next [#add] or [#remove].
final class InodeTable {
    static final long ABSENT = -1;
    /// Column 0. No inode has the number 0, which marks a free row.
    static final int INO = 0;
    private static final int COLUMNS = 4;
    private static final long ROW_BYTES = COLUMNS * Long.BYTES;
    private static final long ROWS_MIN = 4096;
    private static final long GOLDEN_RATIO = 0x9E3779B97F4A7C15L;

    private Arena arena;
    // Always native: a heap segment here would make every segment access of the bridge polymorphic.
    private MemorySegment memory = MemorySegment.NULL;
    private long rows;
    private long size;

    long find(long ino) {
        if (size == 0) {
            return ABSENT;
        }
        long row = probe(ino);
        return get(row, INO) == 0 ? ABSENT : row;
    }

    /// Returns the inode's row. The values of a new row are 0.
    long add(long ino) {
        reserve(size);
        long row = probe(ino);
        if (get(row, INO) == 0) {
            set(row, INO, ino);
            size++;
        }
        return row;
    }

    /// Makes room for more than so many inodes.
    void reserve(long count) {
        while (count * 8 >= rows * 5) {
            resize(Math.max(ROWS_MIN, rows * 2));
        }
    }

    void remove(long row) {
        long mask = rows - 1;
        long gap = row;
        // A gap would end the search for the rows behind it, so they move up.
        for (long next = (gap + 1) & mask; get(next, INO) != 0; next = (next + 1) & mask) {
            if (((next - home(get(next, INO))) & mask) >= ((next - gap) & mask)) {
                copy(memory, next, gap);
                gap = next;
            }
        }
        for (int column = 0; column < COLUMNS; column++) {
            set(gap, column, 0);
        }
        size--;
        if (rows > ROWS_MIN && size * 8 < rows) {
            resize(rows / 2);
        }
    }

    long get(long row, int column) {
        return memory.getAtIndex(JAVA_LONG, row * COLUMNS + column);
    }

    void set(long row, int column, long value) {
        memory.setAtIndex(JAVA_LONG, row * COLUMNS + column, value);
    }

    void forEachRow(LongConsumer action) {
        for (long row = 0; row < rows; row++) {
            if (get(row, INO) != 0) {
                action.accept(row);
            }
        }
    }

    long size() {
        return size;
    }

    long bytes() {
        return memory.byteSize();
    }

    /// Empties the table and frees its memory.
    void clear() {
        if (rows > 0) {
            arena.close();
        }
        memory = MemorySegment.NULL;
        rows = 0;
        size = 0;
    }

    private long home(long ino) {
        return (ino * GOLDEN_RATIO) >>> Long.numberOfLeadingZeros(rows - 1);
    }

    private long probe(long ino) {
        long row = home(ino);
        for (long found = get(row, INO); found != 0 && found != ino; found = get(row, INO)) {
            row = (row + 1) & (rows - 1);
        }
        return row;
    }

    private void copy(MemorySegment source, long from, long to) {
        for (int column = 0; column < COLUMNS; column++) {
            set(to, column, source.getAtIndex(JAVA_LONG, from * COLUMNS + column));
        }
    }

    @SuppressWarnings("MustBeClosedChecker") // The next resize closes the arena.
    private void resize(long newRows) {
        var old = memory;
        long oldRows = rows;
        var newArena = Arena.ofShared();
        memory = Libc.map(newArena, newRows * ROW_BYTES);
        rows = newRows;
        for (long row = 0; row < oldRows; row++) {
            long ino = old.getAtIndex(JAVA_LONG, row * COLUMNS);
            if (ino != 0) {
                copy(old, row, probe(ino));
            }
        }
        if (oldRows > 0) {
            arena.close();
        }
        arena = newArena;
    }
}
