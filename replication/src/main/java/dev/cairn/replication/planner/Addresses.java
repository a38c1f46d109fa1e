package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;

/// Gives out the blocks of a space that have no place: first the gaps, then those behind its end.
final class Addresses {
    final Role space;
    final ExtentSet gaps;
    long end;
    long givenBlocks;

    Addresses(SpacePools pools, Role space) {
        this.space = space;
        gaps = new ExtentSet(pools.unplaced(space).toList());
        end = pools.end(space);
    }

    /// @param blocksMax counted from the start of the sector that k blocks share
    Extent take(long blocksMax, int k) {
        // The addresses of short gaps stay unused, or the chunks of a new disk would be as short.
        var gap = gaps.firstFit(space == Role.DATA ? Math.ceilDiv(blocksMax, 4) : 1, 0);
        var blocks = gap == null ? new Extent(end, blocksMax) : gap;
        blocks = new Extent(blocks.start(), Math.min(blocksMax - blocks.start() % k, blocks.count()));
        gaps.exclude(blocks);
        end = Math.max(end, blocks.end());
        givenBlocks += blocks.count();
        return blocks;
    }
}
