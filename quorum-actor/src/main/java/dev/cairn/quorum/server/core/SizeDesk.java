package dev.cairn.quorum.server.core;

import dev.cairn.block.DeviceLabel;
import dev.cairn.proto.Resize;
import dev.cairn.proto.Resized;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.MirrorDesk;
import dev.cairn.quorum.state.ServerState;
import java.util.function.Supplier;

/// Lets the volume use more of its devices. The journal comes first, and then the labels.
final class SizeDesk {
    private final ServerState state;
    private final Supplier<VolumeGeometry> capacity;
    private final MirrorDesk mirror;

    /// @param capacity how large the devices are, in blocks, at the moment it is asked
    SizeDesk(ServerState state, Supplier<VolumeGeometry> capacity, MirrorDesk mirror) {
        this.mirror = mirror;
        this.state = state;
        this.capacity = capacity;
    }

    /// The journal is ahead of the labels when the server ended between the two. Labels that are ahead of the journal are of
    /// a journal that has lost its end: what it gave away then is not known any more.
    boolean mayBe(VolumeGeometry labels) {
        var ours = state.geometry();
        return labels.getFsid() == ours.getFsid() && labels.getMetadataFirst() == ours.getMetadataFirst()
                && labels.getDataFirst() == ours.getDataFirst() && labels.getMetadataBlocks() <= ours.getMetadataBlocks()
                && labels.getDataBlocks() <= ours.getDataBlocks();
    }

    /// The sizes are absolute, so a repeat finds nothing to do and needs no answer kept.
    void resize(DecisionDraft draft, ServerRequest request, Resize resize) {
        var before = state.geometry();
        VolumeGeometry has;
        try {
            has = capacity.get();
        } catch (RuntimeException e) {
            draft.invalid(request, String.valueOf(e.getMessage()));
            return;
        }
        var others = resize.hasMetadataBlocks() || resize.hasDataBlocks() ? before : has;
        long metadata = resize.hasMetadataBlocks() ? resize.getMetadataBlocks() : others.getMetadataBlocks();
        long data = resize.hasDataBlocks() ? resize.getDataBlocks() : others.getDataBlocks();
        var wrong = wrong("metadata", DeviceLabel.METADATA_BLOCK_BYTES, metadata, before.getMetadataBlocks(), has.getMetadataBlocks());
        if (wrong == null) wrong = wrong("data", DeviceLabel.DATA_BLOCK_BYTES, data, before.getDataBlocks(), has.getDataBlocks());
        if (wrong != null) {
            draft.invalid(request, wrong);
            return;
        }
        if (metadata != before.getMetadataBlocks() || data != before.getDataBlocks()) {
            draft.emit(ServerEvent.newBuilder().setVolumeGrown(ServerEvent.VolumeGrown.newBuilder().setMetadataBlocks(metadata).setDataBlocks(data)));
            mirror.grown(draft, before.getMetadataBlocks());
            draft.pushGrowth();
        }
        draft.reply(request, ServerReply.newBuilder().setResized(Resized.newBuilder().setMetadataBlocks(metadata).setDataBlocks(data)
                .setMetadataBlocksBefore(before.getMetadataBlocks()).setDataBlocksBefore(before.getDataBlocks())));
    }

    private static String wrong(String kind, long blockBytes, long wanted, long now, long capacity) {
        if (wanted < now) return "the volume uses %d blocks of %d bytes of the %s device: it can only grow, not shrink to %d"
                .formatted(now, blockBytes, kind, wanted);
        if (wanted > now && wanted > capacity) return "the %s device has %d blocks of %d bytes, fewer than %d: enlarge it first"
                .formatted(kind, capacity, blockBytes, wanted);
        return null;
    }
}
