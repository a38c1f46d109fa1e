package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.block.FencedException;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Improves sound blocks that an [Inspection] has just read: it adds missing checksums, and it defragments.
@NullMarked
final class Backfill {
    /// A MiB in so many extents is rewritten, if that leaves at most a quarter of them.
    static final int FRAGMENTED_EXTENTS = 16;
    private static final Logger LOG = LoggerFactory.getLogger(Backfill.class);

    private Backfill() {}

    /// Returns whether all blocks had a checksum before.
    static boolean apply(ScrubView live, DataPlan plan, MemorySegment buffer, ScrubProgress.Builder counts) throws DeviceException {
        int bare = Scrubbing.blocksWithoutChecksum(plan);
        if (bare > 0 && live.get(ReadTx::format) >= Formats.V3 && live.tryChange(tx -> Scrubbing.addChecksums(tx, plan))) {
            counts.setChecksummedBlocks(counts.getChecksummedBlocks() + bare);
        } else {
            counts.setUnverifiedBlocks(counts.getUnverifiedBlocks() + bare);
        }
        // A snapshot would keep the old blocks, and the data would take twice the space.
        if (plan.segments() >= FRAGMENTED_EXTENTS && live.get(ReadTx::space).getSnapshotCount() == 0 && defragment(live, plan, buffer)) {
            counts.setDefragmentedBytes(counts.getDefragmentedBytes() + plan.bytes());
        }
        return bare == 0;
    }

    /// A disk that refuses writes must not keep the scrub from checking the other files.
    private static boolean defragment(ScrubView live, DataPlan plan, MemorySegment buffer) throws FencedException {
        try {
            return live.move(plan, new DataPlan(), buffer,
                    write -> write.bytes() >= plan.bytes() && write.segments() <= plan.segments() / 4);
        } catch (FencedException e) {
            throw e;
        } catch (DeviceException e) {
            LOG.warn("inode {} stays fragmented at offset {}: {}", plan.ino(), plan.offset(), e.getMessage());
            return false;
        }
    }
}
