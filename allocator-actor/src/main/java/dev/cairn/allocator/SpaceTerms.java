package dev.cairn.allocator;

import dev.cairn.proto.SpaceReport;

/// The terms on which operations allocate from a [MountShare] until the next supply. [AllocatorCore] decides them.
///
/// @param metadataLow       the server's low flag: allocating operations get ENOSPC, and those that modify or free go on
/// @param metadataScarce    operations that are never refused have used up half of the server's least reserve
/// @param dataLow           the server's low flag: it could not fill this mount to its low mark
/// @param whenEmpty         what happens to an allocation that finds no data block, when this mount is freeing none
/// @param overwriteReserve  only overwrites may take so many last data blocks: see [ReservePolicy#overwriteReserve]
/// @param scratchBlocks     the end of that reserve is for overwrites that bring a block back, which those under a snapshot do not
/// @param serverHasLong     returning fragments would bring long extents
/// @param discardingBlocks  freed blocks that the allocator will supply after their discard
/// @param discardingRun     the length of the longest extent among them
public record SpaceTerms(SpaceReport report, boolean metadataLow, boolean metadataScarce, boolean dataLow, Shortage whenEmpty,
                         long metadataLowMark, long dataLowMark, long overwriteReserve, long scratchBlocks, boolean serverHasLong,
                         long discardingBlocks, long discardingRun) {
    /// An operation that lacks data blocks waits for a discard, a commit, or an agent or another mount that frees some; or it fails.
    public enum Shortage { AWAIT_DISCARD, AWAIT_COMMIT, AWAIT_FREEING, ENOSPC }

    static final SpaceTerms NONE =
            new SpaceTerms(SpaceReport.getDefaultInstance(), false, false, false, Shortage.AWAIT_COMMIT, 0, 0, 0, 0, false, 0, 0);
}
