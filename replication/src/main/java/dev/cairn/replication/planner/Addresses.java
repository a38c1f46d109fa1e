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
        var blocks = gaps.isEmpty() ? new Extent(end, blocksMax) : gaps.within(0, end, 1).getFirst();
        blocks = new Extent(blocks.start(), Math.min(blocksMax - blocks.start() % k, blocks.count()));
        gaps.exclude(blocks);
        end = Math.max(end, blocks.end());
        givenBlocks += blocks.count();
        return blocks;
    }
}
