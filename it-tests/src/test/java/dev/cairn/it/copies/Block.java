package dev.cairn.it.copies;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.function.Predicate;

/// What a block of a file or a run has to hold. The contents of a cell are one number, its stamp, which no other write has.
///
/// @param stamps of the cells that are in use, from the first one on
record Block(Role space, long nr, int[] stamps) {
    /// The smallest fragment, and the unit in which a write tears.
    static final int CELL_BYTES = 512;
    static final int DATA_CELLS = Role.DATA.blockBytes() / CELL_BYTES;

    Extent extent() {
        return new Extent(nr, 1);
    }

    /// Whether the cells have the block's checksum.
    boolean matches(int[] cells) {
        return Arrays.equals(cells, 0, stamps.length, stamps, 0, stamps.length);
    }

    /// As that of the file system, the check clears the bytes behind a file's end.
    CheckedRead read(Cells cells, boolean everyCopy, Predicate<int[]> check) {
        long usedBytes = (long) stamps.length * CELL_BYTES;
        return new CheckedRead(nr * space.blockBytes(), MemorySegment.ofArray(new byte[space.blockBytes()]), everyCopy, (_, bytes) -> {
            bytes.asSlice(usedBytes).fill((byte) 0);
            return check.test(cells.stamps(bytes.asSlice(0, usedBytes)));
        });
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Block block && space == block.space && nr == block.nr && Arrays.equals(stamps, block.stamps);
    }

    @Override
    public int hashCode() {
        return Arrays.hashCode(stamps);
    }

    @Override
    public String toString() {
        return space.word() + " block " + nr + " " + Arrays.toString(stamps);
    }
}
