package dev.cairn.transaction.run;

import java.util.BitSet;
import org.jspecify.annotations.NullMarked;

/// Decides when the Bloom filter of one run is worth reading. Safe for many threads.
///
/// A filter is cut by hash, so the files of one directory need all of its blocks, while their items share a few data blocks. A lookup
/// therefore reads the data block itself, until such reads have found nothing so often that the filter would have been cheaper.
/// The filters of the deepest level, where most lookups succeed, then take no room in the cache.
@NullMarked
final class FilterDemand {
    /// About so many adjacent blocks of a filter cost as much as one data block, which needs a seek and is decompressed.
    private static final int FILTER_BLOCKS_PER_READ = 3;

    /// The data blocks that were read for a key that they lack.
    private final BitSet futileOrdinals = new BitSet();

    /// A filter lies right behind the index.
    static boolean comesWithIndex(Run run) {
        return run.bloomBlocks <= FILTER_BLOCKS_PER_READ;
    }

    synchronized void readInVain(int ordinal) {
        futileOrdinals.set(ordinal);
    }

    synchronized boolean isDue(Run run) {
        return futileOrdinals.cardinality() * FILTER_BLOCKS_PER_READ >= run.bloomBlocks;
    }

    synchronized void filterRead() {
        futileOrdinals.clear();
    }
}
