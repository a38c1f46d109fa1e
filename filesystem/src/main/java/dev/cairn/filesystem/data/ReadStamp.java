package dev.cairn.filesystem.data;

import dev.cairn.block.BlockDevice;
import dev.cairn.filesystem.Mapping;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// What the plan of a read has seen. A later plan shows whether the blocks have been the file's all the time, although no pin has kept
/// them. Equal checksums would not prove that, because other contents can have the same CRC.
///
/// @param device     differs after an eviction, when a data_version can repeat
/// @param extentsSeq the highest seq of the extents' items. It rises if the blocks move away and back
@NullMarked
public record ReadStamp(BlockDevice device, long dataVersion, long bytes, List<Mapping> stored, @Nullable Object tenure,
        long extentsSeq) {
    static final long UNCOMMITTED = Long.MAX_VALUE;

    /// For a plan with stored blocks, before its release.
    public static ReadStamp of(DataPlan plan) {
        return new ReadStamp(plan.device(), plan.dataVersion, plan.bytes, List.copyOf(plan.stored), plan.tenure, plan.extentsSeq);
    }

    /// @param later of the same range of the same file
    public boolean isConfirmedBy(DataPlan later) {
        return stored.equals(later.stored) && bytes == later.bytes && isOfSameBlocksAs(later);
    }

    /// Whether the range that both plans share has kept its blocks and their contents.
    ///
    /// @param later with stored blocks of the same file
    public boolean isOfSameBlocksAs(DataPlan later) {
        return device.equals(later.device()) && dataVersion == later.dataVersion
                && ((tenure != null && tenure.equals(later.tenure)) || (extentsSeq != UNCOMMITTED && extentsSeq == later.extentsSeq));
    }
}
