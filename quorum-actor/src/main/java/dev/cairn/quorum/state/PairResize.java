package dev.cairn.quorum.state;

import dev.cairn.block.DeviceLabel;
import dev.cairn.proto.Resize;
import dev.cairn.proto.Resized;
import dev.cairn.proto.VolumeGeometry;
import org.jspecify.annotations.NullMarked;

/// Decides the sizes to which the two devices of mkfs grow, for the server and for a dry run.
@NullMarked
public final class PairResize {
    private PairResize() {}

    /// @param capacity how large the devices are
    /// @throws IllegalArgumentException that says why the volume cannot have these sizes
    public static Resized plan(VolumeGeometry before, VolumeGeometry capacity, Resize wanted) {
        var others = wanted.hasMetadataBlocks() || wanted.hasDataBlocks() ? before : capacity;
        long metadata = wanted.hasMetadataBlocks() ? wanted.getMetadataBlocks() : others.getMetadataBlocks();
        long data = wanted.hasDataBlocks() ? wanted.getDataBlocks() : others.getDataBlocks();
        check("metadata", DeviceLabel.METADATA_BLOCK_BYTES, metadata, before.getMetadataBlocks(), capacity.getMetadataBlocks());
        check("data", DeviceLabel.DATA_BLOCK_BYTES, data, before.getDataBlocks(), capacity.getDataBlocks());
        return Resized.newBuilder().setMetadataBlocks(metadata).setDataBlocks(data)
                .setMetadataBlocksBefore(before.getMetadataBlocks()).setDataBlocksBefore(before.getDataBlocks()).build();
    }

    private static void check(String kind, long blockBytes, long wanted, long now, long capacity) {
        if (wanted < now) {
            throw new IllegalArgumentException("the volume uses %d blocks of %d bytes of the %s device: it can only grow, not shrink to %d"
                    .formatted(now, blockBytes, kind, wanted));
        }
        if (wanted > now && wanted > capacity) {
            throw new IllegalArgumentException("the %s device has %d blocks of %d bytes, fewer than %d: enlarge it first"
                    .formatted(kind, capacity, blockBytes, wanted));
        }
    }
}
