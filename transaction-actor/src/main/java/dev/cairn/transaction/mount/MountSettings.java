package dev.cairn.transaction.mount;

import dev.cairn.block.BlockDevice;
import dev.cairn.replication.io.ChunkIo;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.run.BlockCache;
import dev.cairn.transaction.run.Summary;
import java.time.Duration;
import java.util.concurrent.Executor;
import java.util.function.LongConsumer;
import java.util.function.ToIntFunction;

/// What a mount is made of.
///
/// @param rid             random, new for each mount
/// @param nodeIncarnation random, new at each start of the node's process
/// @param chunkIo         stands behind `metadata` and `data`
/// @param data            to be used by the I/O of operations as well: commits flush what was written through it
/// @param leaseRenewed    told until when the mount may use its locks, in nanoseconds of its clock: no I/O may begin later
/// @param leaseEnded      no I/O may begin any more
/// @param io              threads that may block on the devices: fetches and commits
/// @param background      one thread for merging
/// @param dirtyBytesMax   heap for uncommitted items: a commit starts when it is reached, operations wait at twice that
/// @param commitInterval  the longest time that anything stays uncommitted
/// @param locksAtOnce     in one message to the server
/// @param copyJobsMax     how many copy jobs the mount runs at once
public record MountSettings(long fsid, long rid, String nodeId, long nodeIncarnation, ChunkIo chunkIo, BlockDevice metadata, TrackedDevice data,
                            LongConsumer leaseRenewed, Runnable leaseEnded, BlockCache cache, Summary.Rule summaryRule,
                            Executor io, Executor background, long dirtyBytesMax, Duration commitInterval, int locksAtOnce,
                            CoordinatorMeters meters, MountListener listener, ToIntFunction<ChunkMap> copyJobsMax) {
    public MountSettings {
        if (dirtyBytesMax < 1 << 20) throw new IllegalArgumentException("dirtyBytesMax of " + dirtyBytesMax + " is below 1 MiB");
        if (commitInterval.isNegative() || commitInterval.isZero())
            throw new IllegalArgumentException("commit interval " + commitInterval);
    }
}
