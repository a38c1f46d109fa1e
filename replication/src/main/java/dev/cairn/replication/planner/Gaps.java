package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Finds the free extents inside chunks of data that can give up their places, the longest first. Each costs two entries of the map.
@NullMarked
final class Gaps {
    /// A rebuild into long gaps is about as fast as one into whole chunks.
    enum Length { LONG, ANY }

    /// More gaps would make the server's steps long, and a rebuild slow.
    static final int COUNT_MAX = 1024;
    /// Each step scans the map, so gaps may add only so many pieces to those of whole chunks.
    private static final int FURTHER_PIECES_MAX = 32_768;
    private static final int CHUNKS_PER_DEVICE_MAX = 1024;
    /// A copy job fills one place. With a place of this length, its seeks and its flush take less time than its transfer.
    private static final long LONG_PLACE_BYTES = 16 << 20;
    private static final int CLASS_FACTOR = 4;

    private final ExtentSet free;
    private final Spread spread;
    private final List<Chunk> occupied;
    private final long countMax;
    private final long shortestUnits;

    /// @param occupied the pieces of data that are not wholly free, in the order of their blocks
    Gaps(ChunkMap map, SpacePools pools, Spread spread, List<Chunk> occupied, Length length) {
        free = pools.dataFree();
        this.spread = spread;
        this.occupied = occupied;
        countMax = countMax(map);
        shortestUnits = length == Length.ANY ? 1 : Math.ceilDiv(Math.min(LONG_PLACE_BYTES, spread.chunkBytes() / 4), Room.UNIT_BYTES);
    }

    /// How many gaps one step of the planner may cut out of their chunks. Each cut adds two entries to the map, whose size is limited.
    static long countMax(ChunkMap map) {
        return Math.min(COUNT_MAX, entriesLeft(map) / 2);
    }

    /// How many short chunks the map may still get. They leave enough entries for the gaps of several rebuilds.
    static long shortChunksMax(ChunkMap map) {
        return entriesLeft(map) - FURTHER_PIECES_MAX / 4;
    }

    private static long entriesLeft(ChunkMap map) {
        return FURTHER_PIECES_MAX + (long) CHUNKS_PER_DEVICE_MAX * map.devices().size() - map.chunkCount();
    }

    /// Gaps of at least so many bytes together, or none.
    ExtentSet atLeast(long bytes) {
        var found = search(bytes, bytes);
        return found.blocks() * Role.DATA.blockBytes() >= bytes ? found : new ExtentSet();
    }

    /// The same, or as many as there are.
    ExtentSet towards(long bytes) {
        return search(bytes, 0);
    }

    private ExtentSet search(long wantedBytes, long bytesMin) {
        var found = new ExtentSet();
        int k = Math.max(spread.layout(Role.DATA).k(), occupied.stream().mapToInt(Chunk::widestK).max().orElse(1));
        for (long units = spread.chunkBytes() / Room.UNIT_BYTES; units > shortestUnits; units = Math.ceilDiv(units, CLASS_FACTOR)) {
            long foundBytes = found.blocks() * Role.DATA.blockBytes();
            // All further gaps are shorter than `units`, so a hopeless search ends before it meets the many short ones.
            if (foundBytes >= wantedBytes || foundBytes + (countMax - found.extents()) * units * k * Room.UNIT_BYTES < bytesMin) {
                break;
            }
            collect(found, Math.max(shortestUnits, Math.ceilDiv(units, CLASS_FACTOR)));
        }
        return found;
    }

    private void collect(ExtentSet found, long unitsMin) {
        int policyK = spread.layout(Role.DATA).k();
        long blocksMin = Room.blocks(Role.DATA, unitsMin * policyK);
        long looksLeft = 4 * countMax;
        var gap = free.firstFit(blocksMin, 0);
        for (var chunk : occupied) {
            int k = Math.max(chunk.widestK(), policyK);
            long unit = Room.blocks(Role.DATA, k);
            long sector = chunk.blocks().start() / k * k;
            long end = chunk.blocks().end();
            if (gap != null && gap.start() < chunk.blocks().start()) {
                gap = free.firstFit(blocksMin, chunk.blocks().start());
            }
            for (; gap != null && gap.start() < end; gap = free.firstFit(blocksMin, Math.min(gap.end(), end))) {
                if (found.extents() >= countMax || looksLeft-- <= 0) {
                    return;
                }
                long from = sector + Math.ceilDiv(gap.start() - sector, unit) * unit;
                long to = sector + (Math.min(gap.end(), end) - sector) / unit * unit;
                if (from < to) {
                    found.include(new Extent(from, to - from));
                }
            }
        }
    }
}
