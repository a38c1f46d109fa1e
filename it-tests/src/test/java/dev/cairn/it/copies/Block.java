package dev.cairn.it.copies;

import dev.cairn.block.CheckedRead;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.zip.CRC32C;

/// What a block of a file or a run has to hold. The contents of a cell of 1 KiB are one number, its stamp, which no other write has.
/// A damaged cell has minus the version of the map in which the damage arose.
///
/// @param stamps of the cells that are in use, from the first one on
record Block(Role space, long nr, int[] stamps) {
    static final int CELL_BYTES = 1024;
    static final int DATA_CELLS = Role.DATA.blockBytes() / CELL_BYTES;

    Extent extent() {
        return new Extent(nr, 1);
    }

    /// Whether the cells have the block's checksum.
    boolean matches(int[] cells) {
        return checksum(cells) == checksum(stamps);
    }

    private long checksum(int[] cells) {
        var bytes = ByteBuffer.allocate(stamps.length * Integer.BYTES);
        bytes.asIntBuffer().put(cells, 0, stamps.length);
        var crc = new CRC32C();
        crc.update(bytes);
        return crc.getValue();
    }

    CheckedRead read(boolean everyCopy, Predicate<int[]> check) {
        return new CheckedRead(nr * space.blockBytes(), MemorySegment.ofArray(new byte[space.blockBytes()]), everyCopy, (_, bytes) ->
                check.test(IntStream.range(0, stamps.length).map(i -> bytes.get(ValueLayout.JAVA_INT_UNALIGNED, (long) i * CELL_BYTES))
                        .toArray()));
    }

    @Override
    public String toString() {
        return space.word() + " block " + nr + " " + Arrays.toString(stamps);
    }
}
