package dev.cairn.quorum.server.core;

import dev.cairn.proto.Resize;
import dev.cairn.proto.Resized;
import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.ServerReply;
import dev.cairn.proto.ServerRequest;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.replication.MirrorDesk;
import dev.cairn.quorum.state.PairResize;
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
        Resized sizes;
        try {
            sizes = PairResize.plan(before, capacity.get(), resize);
        } catch (RuntimeException e) {
            draft.invalid(request, String.valueOf(e.getMessage()));
            return;
        }
        long metadata = sizes.getMetadataBlocks(), data = sizes.getDataBlocks();
        if (metadata != before.getMetadataBlocks() || data != before.getDataBlocks()) {
            draft.emit(ServerEvent.newBuilder().setVolumeGrown(ServerEvent.VolumeGrown.newBuilder().setMetadataBlocks(metadata).setDataBlocks(data)));
            mirror.grown(draft, before.getMetadataBlocks());
            draft.pushGrowth();
        }
        draft.reply(request, ServerReply.newBuilder().setResized(sizes));
    }
}
