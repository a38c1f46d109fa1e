package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// Translates between bytes and the stamps that simulated disks keep, one for each KiB. A cell that is zero behind its first int has that
/// int as its stamp. Other contents, such as runs and the journal, are kept here and numbered.
final class Cells {
    private static final int FIRST_NUMBER = 1 << 30;
    private static final byte[] ZEROS = new byte[CELL_BYTES];

    private final List<byte[]> contents = new ArrayList<>();

    int[] stamps(MemorySegment from) {
        if (from.byteSize() % CELL_BYTES != 0) {
            throw new AssertionError("a write of %d bytes is no whole number of cells".formatted(from.byteSize()));
        }
        var stamps = new int[(int) (from.byteSize() / CELL_BYTES)];
        var cell = new byte[CELL_BYTES];
        for (int i = 0; i < stamps.length; i++) {
            MemorySegment.copy(from, ValueLayout.JAVA_BYTE, (long) i * CELL_BYTES, cell, 0, CELL_BYTES);
            stamps[i] = from.get(ValueLayout.JAVA_INT_UNALIGNED, (long) i * CELL_BYTES);
            if (stamps[i] >= FIRST_NUMBER || !Arrays.equals(cell, Integer.BYTES, CELL_BYTES, ZEROS, Integer.BYTES, CELL_BYTES)) {
                stamps[i] = FIRST_NUMBER + contents.size();
                contents.add(cell.clone());
            }
        }
        return stamps;
    }

    /// Fills all of `into`, beginning with the stamp at `first`.
    void fill(MemorySegment into, int[] stamps, int first) {
        into.fill((byte) 0);
        for (int i = 0; i < into.byteSize() / CELL_BYTES; i++) {
            int stamp = stamps[first + i];
            if (stamp >= FIRST_NUMBER) {
                MemorySegment.copy(contents.get(stamp - FIRST_NUMBER), 0, into, ValueLayout.JAVA_BYTE, (long) i * CELL_BYTES, CELL_BYTES);
            } else if (stamp != 0) {
                into.set(ValueLayout.JAVA_INT_UNALIGNED, (long) i * CELL_BYTES, stamp);
            }
        }
    }
}
