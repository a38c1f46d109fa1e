package dev.cairn.filesystem.repair;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.items.Key;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.function.Consumer;
import java.util.zip.CRC32;
import java.util.zip.CRC32C;

/// The data blocks that are in use and that no extent claims. The blocks of all lost extents are among them.
final class UnclaimedBlocks {
    private static final int BLOCK = Sizes.BLOCK_BYTES;
    private static final int BLOCKS_PER_READ = 256;

    private final ExtentSet blocks;
    private final BlockDevice data;
    private final Consumer<String> progress;
    /// A key has a block's CRC32C, another hash of it that tells unequal blocks apart, and its place.
    private final SortedStore byChecksum;
    private MemorySegment buffer;

    UnclaimedBlocks(ExtentSet blocks, BlockDevice data, SortedStore scratch, Consumer<String> progress) {
        this.blocks = blocks;
        this.data = data;
        this.progress = progress;
        byChecksum = scratch;
    }

    /// Takes those of these blocks that are unclaimed.
    List<Extent> claim(Extent wanted) {
        return blocks.removeWithin(wanted);
    }

    /// Takes a block with this checksum, and returns its place; 0 when there is none, or when unequal blocks have it.
    ///
    /// @param likely the place that would continue the file's last extent, or 0
    long claim(int crc, long likely) {
        if (buffer == null) {
            buffer = Arena.ofAuto().allocate((long) BLOCKS_PER_READ * BLOCK, BLOCK);
            indexAll();
        }
        boolean continues = likely > 0 && blocks.contains(likely, 1) && read(likely, 1) && (int) key(likely, 0).first() == crc;
        long place = continues ? likely : find(Integer.toUnsignedLong(crc));
        if (place != 0) {
            blocks.remove(place, 1);
        }
        return place;
    }

    private long find(long crc) {
        Key found = firstUnclaimed(crc, 0);
        return found == null || firstUnclaimed(crc, found.second() + 1) != null ? 0 : found.third();
    }

    private Key firstUnclaimed(long crc, long fromHash) {
        while (true) {
            Key key = byChecksum.ceiling(new Key((byte) 0, crc, (byte) 0, fromHash, 0));
            if (key == null || key.first() != crc) {
                return null;
            }
            if (blocks.contains(key.third(), 1)) {
                return key;
            }
            byChecksum.remove(key);
        }
    }

    private void indexAll() {
        long done = 0;
        for (Extent extent : blocks.toList()) {
            for (long place = extent.start(); place < extent.end(); place += BLOCKS_PER_READ) {
                int count = (int) Math.min(BLOCKS_PER_READ, extent.end() - place);
                index(place, count);
                done += count;
                progress.accept("searching the data for lost extents: %d of %d blocks".formatted(done, blocks.blocks()));
            }
        }
    }

    private void index(long place, int count) {
        boolean readable = read(place, count);
        for (int i = 0; i < count; i++) {
            if (readable) {
                byChecksum.put(key(place + i, i), Inodes.EMPTY);
            } else if (count > 1) {
                index(place + i, 1);
            }
        }
    }

    /// @return false when these blocks are unreadable, but the device is not
    private boolean read(long place, int count) {
        try {
            data.read(place * BLOCK, buffer.asSlice(0, (long) count * BLOCK));
            return true;
        } catch (DeviceException unreadable) {
            try {
                data.probe(place * BLOCK, buffer.asSlice(0, BLOCK));
                return false;
            } catch (DeviceException e) {
                throw new UncheckedIOException(e.getMessage(), e);
            }
        }
    }

    private Key key(long place, int indexInBuffer) {
        MemorySegment block = buffer.asSlice((long) indexInBuffer * BLOCK, BLOCK);
        var crc = new CRC32C();
        var other = new CRC32();
        crc.update(block.asByteBuffer());
        other.update(block.asByteBuffer());
        return new Key((byte) 0, crc.getValue(), (byte) 0, other.getValue(), place);
    }
}
