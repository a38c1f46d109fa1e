package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Copy;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// Adds up the blocks in use that a copy misses in a chunk. A machine that is off can miss a million extents, so one count of
/// [Protection] visits only some of them. The others have their last sum, and what they have missed since counts as used.
@NullMarked
public final class MissingSums {
    private static final int EXTENTS_PER_COUNT = 4096;

    private record Part(Copy copy, Extent blocks) {}

    private static final class Sum {
        /// The round in which the two figures were taken.
        long round = -1;
        long missingBlocks;
        long usedBlocks;
        /// The next sum has come so far.
        long nextBlock;
        long partialBlocks;
    }

    private Map<Part, Sum> former = new HashMap<>();
    private Map<Part, Sum> sums = new HashMap<>();
    private long round;
    private int extentsLeft;

    void beginCount() {
        round += extentsLeft > 0 ? 1 : 0;
        extentsLeft = EXTENTS_PER_COUNT;
        former = sums;
        sums = new HashMap<>();
    }

    /// It is 0 only if that is so now, because the copy then counts as whole.
    long usedBlocks(SpacePools pools, Copy copy, ExtentSet missing, Extent blocks) {
        var first = missing.within(blocks.start(), blocks.end(), 2);
        if (first.size() < 2) {
            return usedBlocks(pools, copy.space(), first);
        }
        var sum = sums.computeIfAbsent(new Part(copy, blocks), part -> former.getOrDefault(part, new Sum()));
        long missingBlocks = missing.blocksWithin(blocks.start(), blocks.end());
        if (sum.round < round && extentsLeft > 0) {
            boolean begins = sum.nextBlock == 0;
            var extents = missing.within(Math.max(sum.nextBlock, blocks.start()), blocks.end(), extentsLeft);
            extentsLeft -= extents.size();
            sum.partialBlocks = (begins ? 0 : sum.partialBlocks) + usedBlocks(pools, copy.space(), extents);
            sum.nextBlock = extentsLeft > 0 ? 0 : extents.getLast().end();
            if (extentsLeft > 0) {
                sum.round = round;
                sum.missingBlocks = missingBlocks;
                sum.usedBlocks = sum.partialBlocks;
                if (begins) {
                    return sum.usedBlocks;
                }
            }
        }
        return Math.min(usedBlocks(pools, copy.space(), List.of(blocks)),
                Math.clamp(sum.usedBlocks + Math.max(0, missingBlocks - sum.missingBlocks), 1, missingBlocks));
    }

    static long usedBlocks(SpacePools pools, Role space, List<Extent> extents) {
        long blocks = 0;
        for (var extent : extents) {
            blocks += extent.count() - pools.freeBlocks(space, extent);
        }
        return blocks;
    }
}
