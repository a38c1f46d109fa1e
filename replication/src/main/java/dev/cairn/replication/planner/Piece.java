package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/// A chunk or a part of one, as a step of [Placement] leaves it.
final class Piece {
    Chunk chunk;
    /// Nobody has a block of it, so its copies come and go without I/O.
    final boolean free;
    boolean spare;
    /// A spare piece that is kept for writers: the rebuild of a device that may return does not get its places.
    boolean reserved;
    boolean changed;
    /// It is in use, and a copy of it is lost.
    boolean rebuilt;
    /// Its copies have to be verified, although none leaves.
    boolean suspect;
    List<Copy> added = List.of();

    Piece(Chunk chunk, boolean free) {
        this.chunk = chunk;
        this.free = free;
    }

    /// The chunks of a space, with the long ones cut to the present length of a chunk. The map gets a cut only where a piece changes.
    static List<Piece> of(ChunkMap map, SpacePools pools, Spread spread, Role space) {
        var pieces = new ArrayList<Piece>();
        long chunkUnits = spread.chunkBytes() / Room.UNIT_BYTES;
        for (var chunk : map.chunks(space)) {
            long blocksMax = Room.blocks(space, chunkUnits * chunk.widestK());
            long end = chunk.blocks().end();
            for (long start = chunk.blocks().start(); start < end; start = pieces.getLast().chunk.blocks().end()) {
                var part = chunk.blocks().count() <= blocksMax ? chunk
                        : chunk.part(start, Math.min(end, (start / blocksMax + 1) * blocksMax));
                pieces.add(new Piece(part, pools.isFree(space, part.blocks())));
            }
        }
        return pieces;
    }

    /// The parts of this piece, if these free blocks become pieces of their own.
    List<Piece> cutAt(ExtentSet gaps) {
        var blocks = chunk.blocks();
        return !gaps.overlaps(blocks) ? List.of(this)
                : Stream.concat(gaps.within(blocks.start(), blocks.end(), Integer.MAX_VALUE).stream(), gaps.outside(blocks).stream())
                        .sorted(Comparator.comparingLong(Extent::start))
                        .map(part -> new Piece(chunk.part(part.start(), part.end()), gaps.contains(part))).toList();
    }
}
