package dev.cairn.replication.planner;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import org.jspecify.annotations.NullMarked;

/// Says how large the space of metadata has to be, so that it grows before programs get ENOSPC or a snapshot is refused.
/// The answer must not depend on the size of the data, or the planner would take a chunk and give it back for ever.
@NullMarked
final class MetadataDemand {
    /// Reserve and shares grow with the space, so very many mounts would otherwise turn an empty volume into metadata.
    private static final int OVERHEAD_RATIO_MAX = 8;

    private MetadataDemand() {}

    /// A smaller space grows now. The files can take half as much again meanwhile.
    static long neededBlocks(SpacePools pools) {
        return Math.max(pools.metadataBlocksAwaited(), overheadBlocks(pools) + fileBlocks(pools) * 3 / 2);
    }

    /// Compaction makes the room for this size ahead of need.
    static long expectedBlocks(SpacePools pools) {
        return overheadBlocks(pools) + 2 * fileBlocks(pools);
    }

    /// After the next snapshot each live block counts twice: see [SpacePools#metadataFreeBlocks].
    private static long fileBlocks(SpacePools pools) {
        return 2 * pools.metadataUsedBlocks() - pools.metadataSnapshots().kept().blocks();
    }

    /// The blocks that files never get. With several mounts, those are most of a small space.
    private static long overheadBlocks(SpacePools pools) {
        var policy = pools.policy();
        int mounts = mountCount(pools);
        return Math.min(OVERHEAD_RATIO_MAX * fileBlocks(pools),
                policy.reserve(mounts) + mounts * policy.metadataTarget() + pools.journalBlocks().blocks());
    }

    static int mountCount(SpacePools pools) {
        return (int) pools.holders().stream().filter(holder -> holder.kind() == HolderId.Kind.MOUNT && pools.hasShare(holder)).count();
    }
}
