package dev.cairn.filesystem;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import java.util.SplittableRandom;
import java.util.function.Consumer;

/// Finds the regions of an address space in which some block is not claimed exactly once. It takes at most 12 MiB, whatever the size
/// of the space and the number of claims.
///
/// A claim adds the hash of its end to its region's sum, and subtracts the hash of its start. If the claims tile the region, each end
/// cancels the next start in any order, and only the region's own bounds remain. Other claims give that sum with a chance of about 2^-64.
final class BlockCoverage {
    private static final int REGIONS_MAX = 1 << 20;
    private static final int REGION_BLOCKS_MIN = 64;

    private final Extent space;
    private final long regionBlocks;
    private final long[] sums;
    private final int[] claims;

    BlockCoverage(Extent space) {
        this.space = space;
        regionBlocks = Math.max(REGION_BLOCKS_MIN, Math.ceilDiv(space.count(), REGIONS_MAX));
        sums = new long[(int) Math.ceilDiv(space.count(), regionBlocks)];
        claims = new int[sums.length];
    }

    /// @return false, without any effect, when the blocks are not all in the space
    boolean claim(Extent blocks) {
        if (blocks.start() < space.start() || blocks.end() > space.end()) {
            return false;
        }
        for (int region = (int) ((blocks.start() - space.start()) / regionBlocks); start(region) < blocks.end(); region++) {
            sums[region] += hash(Math.min(blocks.end(), start(region + 1))) - hash(Math.max(blocks.start(), start(region)));
            claims[region] = Math.clamp(claims[region] + 1L, 0, Integer.MAX_VALUE);
        }
        return true;
    }

    /// Tells the wrong regions in address order, in batches that have at most so many claims, or only one region.
    void forEachWrong(long claimsMax, Consumer<ExtentSet> visitor) {
        var batch = new ExtentSet();
        long batchClaims = 0;
        for (int region = 0; region < sums.length; region++) {
            if (sums[region] == hash(start(region + 1)) - hash(start(region))) {
                continue;
            }
            if (!batch.isEmpty() && batchClaims + claims[region] > claimsMax) {
                visitor.accept(batch);
                batch = new ExtentSet();
                batchClaims = 0;
            }
            batch.add(start(region), start(region + 1) - start(region));
            batchClaims += claims[region];
        }
        if (!batch.isEmpty()) {
            visitor.accept(batch);
        }
    }

    private long start(int region) {
        return Math.min(space.end(), space.start() + region * regionBlocks);
    }

    /// The generator's first number is a well-mixed permutation of its seed.
    private static long hash(long block) {
        return new SplittableRandom(block).nextLong();
    }
}
