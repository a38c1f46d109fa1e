package dev.cairn.it.copies;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import java.util.Arrays;

/// What a block of a file or a run has to hold. The contents of a cell of 1 KiB are one number, its stamp, which no other write has.
///
/// @param stamps of the cells that are in use, from the first one on
record Block(Role space, long nr, int[] stamps) {
    static final int CELL_BYTES = 1024;
    static final int DATA_CELLS = Role.DATA.blockBytes() / CELL_BYTES;

    Extent extent() {
        return new Extent(nr, 1);
    }

    @Override
    public String toString() {
        return space.word() + " block " + nr + " " + Arrays.toString(stamps);
    }
}
