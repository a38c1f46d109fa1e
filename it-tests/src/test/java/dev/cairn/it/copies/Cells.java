package dev.cairn.it.copies;

import static dev.cairn.it.copies.Block.CELL_BYTES;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/// Translates between bytes and the stamps that simulated disks keep, one for each cell. A cell that is zero behind its first int has that
/// int as its stamp, and so has the parity of such cells. Other contents, such as runs and the journal, are kept here and numbered.
///
/// A damaged cell has a negative stamp, and a random **taint** among its zeros. Codes are linear, so whatever is computed from such a
/// cell is tainted too. Wrong bytes without a taint are therefore the fault of the product.
final class Cells {
    private static final int FIRST_NUMBER = 1 << 30;
    private static final int TAINT_AT = 200;
    private static final byte[] ZEROS = new byte[CELL_BYTES];

    private record Damage(int head, long taint) {}

    private final List<byte[]> contents = new ArrayList<>();
    private final List<Damage> damage = new ArrayList<>();
    private final Map<Damage, Integer> stampsOfDamage = new HashMap<>();

    static boolean isOfData(int stamp) {
        return stamp > 0 && stamp < FIRST_NUMBER;
    }

    int newDamage() {
        return stamp(new Damage(0, new SplittableRandom(damage.size()).nextLong()));
    }

    /// Later damage has lower stamps.
    int latestDamage() {
        return -damage.size();
    }

    private int stamp(Damage found) {
        return stampsOfDamage.computeIfAbsent(found, _ -> {
            damage.add(found);
            return latestDamage();
        });
    }

    int[] stamps(MemorySegment from) {
        if (from.byteSize() % CELL_BYTES != 0) {
            throw new AssertionError("a write of %d bytes is no whole number of cells".formatted(from.byteSize()));
        }
        var stamps = new int[(int) (from.byteSize() / CELL_BYTES)];
        var cell = new byte[CELL_BYTES];
        for (int i = 0; i < stamps.length; i++) {
            long at = (long) i * CELL_BYTES;
            MemorySegment.copy(from, ValueLayout.JAVA_BYTE, at, cell, 0, CELL_BYTES);
            int head = from.get(ValueLayout.JAVA_INT_UNALIGNED, at);
            boolean isSmall = head >= 0 && head < FIRST_NUMBER;
            if (isSmall && isZero(cell, Integer.BYTES, CELL_BYTES)) {
                stamps[i] = head;
            } else if (isSmall && isZero(cell, Integer.BYTES, TAINT_AT) && isZero(cell, TAINT_AT + Long.BYTES, CELL_BYTES)) {
                stamps[i] = stamp(new Damage(head, from.get(ValueLayout.JAVA_LONG_UNALIGNED, at + TAINT_AT)));
            } else {
                stamps[i] = FIRST_NUMBER + contents.size();
                contents.add(cell.clone());
            }
        }
        return stamps;
    }

    private static boolean isZero(byte[] cell, int from, int end) {
        return Arrays.equals(cell, from, end, ZEROS, from, end);
    }

    /// Fills all of `into`, beginning with the stamp at `first`.
    void fill(MemorySegment into, int[] stamps, int first) {
        into.fill((byte) 0);
        for (int i = 0; i < into.byteSize() / CELL_BYTES; i++) {
            long at = (long) i * CELL_BYTES;
            int stamp = stamps[first + i];
            if (stamp >= FIRST_NUMBER) {
                MemorySegment.copy(contents.get(stamp - FIRST_NUMBER), 0, into, ValueLayout.JAVA_BYTE, at, CELL_BYTES);
            } else if (stamp > 0) {
                into.set(ValueLayout.JAVA_INT_UNALIGNED, at, stamp);
            } else if (stamp < 0) {
                into.set(ValueLayout.JAVA_INT_UNALIGNED, at, damage.get(-stamp - 1).head);
                into.set(ValueLayout.JAVA_LONG_UNALIGNED, at + TAINT_AT, damage.get(-stamp - 1).taint);
            }
        }
    }
}
