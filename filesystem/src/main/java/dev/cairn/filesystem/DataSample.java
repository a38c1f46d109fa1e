package dev.cairn.filesystem;

import dev.cairn.block.BlockDevice;
import dev.cairn.block.DeviceException;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.transaction.CommittedItems;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.zip.CRC32C;

/// Compares some blocks of a device with the checksums of a volume's files, to tell whether it is that volume's data device. Blocks of
/// zeros count neither way: any device may have them, and damage leaves them.
public record DataSample(int matching, int differing) {
    private static final int BLOCKS_WANTED = 256;
    private static final int ITEMS_MAX = 20_000;
    private static final int BLOCK = Sizes.BLOCK_BYTES;

    /// Takes one block of each item of checksums, until it has enough or the metadata device fails. It passes over lost items.
    public static DataSample of(CommittedItems items, BlockDevice data) throws DeviceException {
        int matching = 0;
        int differing = 0;
        try (var arena = Arena.ofConfined()) {
            var block = arena.allocate(BLOCK, BLOCK);
            var zeros = arena.allocate(BLOCK);
            var groups = items.scan(Keys.checksums(0, 0), Keys.checksums(-1, -1)).withLost();
            for (int seen = 0; seen < ITEMS_MAX && matching + differing < BLOCKS_WANTED && groups.next(); seen++) {
                if (groups.lost()) {
                    continue;
                }
                long ino = groups.key().first();
                var sums = Checksums.decode(ino, groups.value());
                int last = sums.length - 1;
                while (last > 0 && sums[last] == Checksums.NONE) {
                    last--;
                }
                if (!read(items, ino, groups.key().second() * Checksums.GROUP_BLOCKS + last, data, block)) {
                    continue;
                }
                block.asSlice(Checksums.writtenBytes(sums[last])).fill((byte) 0);
                if (block.mismatch(zeros) < 0) {
                    continue;
                }
                var crc = new CRC32C();
                crc.update(block.asByteBuffer());
                if ((int) crc.getValue() == Checksums.crc(sums[last])) {
                    matching++;
                } else {
                    differing++;
                }
            }
        } catch (CommittedItems.Unreadable endOfTheSample) {
            return new DataSample(matching, differing);
        }
        return new DataSample(matching, differing);
    }

    private static boolean read(CommittedItems items, long ino, long block, BlockDevice data, MemorySegment into) throws DeviceException {
        var extents = items.scan(Keys.extent(ino, block), Keys.extent(ino, Extents.BLOCKS_MAX)).withLost();
        if (!extents.next() || extents.lost()) {
            return false;
        }
        var mapping = Extents.decode(extents.key(), extents.value());
        if (mapping.first() > block || !mapping.online()) {
            return false;
        }
        data.read(mapping.physicalAt(block) * BLOCK, into);
        return true;
    }

    /// Another volume may have a few equal files at the same places, and this one may have a few damaged blocks.
    public boolean provesOwnership() {
        return matching > 0 && matching >= 9 * differing;
    }
}
