package dev.cairn.maintenance.scrub;

import dev.cairn.block.DeviceException;
import dev.cairn.block.Extent;
import dev.cairn.proto.Damage;
import dev.cairn.proto.ScrubProgress;
import dev.cairn.proto.SweepStep;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.transaction.client.MountClient;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongSupplier;

/// A pass over the data device that a test runs one step at a time. A step ends with the transfer that completes 128 KiB.
public final class SteppedScrub {
    public final List<Damage> found = new ArrayList<>();
    public int readingSteps;
    private final ScrubView mount;
    private final Inspection inspection;
    private final long heapBytesMax;
    private final SweepStep.Builder order = SweepStep.newBuilder().setBytesMax(128 << 10);
    private Sweep sweep;
    private ScrubProgress reached = ScrubProgress.getDefaultInstance();

    public SteppedScrub(MountClient client) {
        this(client, Long.MAX_VALUE);
    }

    public SteppedScrub(MountClient client, long heapBytesMax) {
        this.heapBytesMax = heapBytesMax;
        mount = new ScrubView(client, () -> false);
        inspection = new Inspection(mount, new Repair(mount, _ -> List.of()), found::add);
        order.getDiskBuilder().setDevice(ChunkMap.DATA_DEVICE);
        restartReader();
    }

    public void restartReader() {
        sweep = new Sweep(mount, 0);
    }

    /// False when the pass is complete.
    public boolean step() throws DeviceException {
        var swept = sweep.step(order.build(), heapBytesMax);
        for (var suspect : swept.getSuspectsList()) {
            inspection.inspect(suspect);
        }
        swept.getSoundList().forEach(inspection::record);
        readingSteps += swept.getReadBytes() > 0 ? 1 : 0;
        reached = swept.getReached();
        if (swept.getEndsWindow()) {
            order.getDiskBuilder().setResume(reached);
        }
        return !swept.getFinished();
    }

    public ScrubProgress progress() {
        return reached;
    }

    /// Counts the blocks that a copy job would pass over. Later counts start from what earlier ones have found.
    public LongSupplier unwrittenBlocks() {
        var extents = new UnwrittenExtents(mount);
        return () -> Extent.blocks(extents.find(List.of(new Extent(0, 1L << 40))));
    }
}
