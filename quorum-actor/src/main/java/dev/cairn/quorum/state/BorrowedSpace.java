package dev.cairn.quorum.state;

import dev.cairn.proto.ReturningSpace;
import dev.cairn.proto.SpaceReport;
import org.jspecify.annotations.NullMarked;

/// The space for data that draining and a conversion hold for a while. Soft state.
///
/// The desks look at the chunks only now and then. So this class keeps what does not change between two looks, and the amounts follow
/// the pools at once. Otherwise a tier's agent would see the free space fall before it has learnt why.
@NullMarked
public final class BorrowedSpace {
    private long undrainedBlocks = Long.MAX_VALUE;
    private long drainedAtSeconds;
    private long unborrowedSizeBytes;
    private long unconvertedSizeBytes;

    /// @param otherBlocks that only snapshots have, outside the draining chunks
    public void noteDraining(long otherBlocks, long untilSeconds) {
        undrainedBlocks = otherBlocks;
        drainedAtSeconds = untilSeconds;
    }

    public void noteNoDraining() {
        undrainedBlocks = Long.MAX_VALUE;
    }

    /// A conversion may begin with a further replica of the metadata, whose room only later rounds win back. So the size before the
    /// conversion counts too, if this server has seen it.
    public void noteConversion(long afterRoundBytes, long finalBytes) {
        unborrowedSizeBytes = Math.max(afterRoundBytes, Math.min(finalBytes, unconvertedSizeBytes));
    }

    public void noteNoConversion(long sizeBytes) {
        unborrowedSizeBytes = 0;
        unconvertedSizeBytes = sizeBytes;
    }

    SpaceReport.Builder addTo(SpaceReport.Builder report) {
        var data = report.getData();
        long drainingBytes = Math.max(0, data.getSnapshots() - undrainedBlocks) * data.getBlockBytes();
        long conversionBytes = Math.max(0, unborrowedSizeBytes - data.getTotal() * data.getBlockBytes());
        return drainingBytes + conversionBytes == 0 ? report : report.setReturning(ReturningSpace.newBuilder()
                .setDrainingBytes(drainingBytes).setDrainingUntilSeconds(drainingBytes == 0 ? 0 : drainedAtSeconds)
                .setConversionBytes(conversionBytes));
    }
}
