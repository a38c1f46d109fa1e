package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Formats;
import dev.cairn.filesystem.data.DataPlan;
import dev.cairn.filesystem.data.Scrubbing;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.transaction.ReadTx;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.NullMarked;

/// Improves sound blocks that an [Inspection] has just read: it adds missing checksums, and it defragments.
@NullMarked
final class Backfill {
    /// A MiB in so many extents is rewritten, if that leaves at most a quarter of them.
    static final int FRAGMENTED_EXTENTS = 16;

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
        if (plan.segments() >= FRAGMENTED_EXTENTS && live.get(ReadTx::space).getSnapshotCount() == 0
                && live.rewrite(plan, buffer, plan.segments() / 4)) {
            counts.setDefragmentedBytes(counts.getDefragmentedBytes() + plan.bytes());
        }
        return bare == 0;
    }
}
