package dev.cairn.quorum.server.core;

import dev.cairn.allocator.AllocatorCore;
import dev.cairn.allocator.AllocatorEffect;
import dev.cairn.allocator.AllocatorEvent;
import dev.cairn.allocator.MountShare;
import dev.cairn.block.Extent;
import dev.cairn.proto.Refill;
import dev.cairn.proto.SpaceGrant;
import java.util.List;

/// A mount's allocator with its share. Messages and discards take no time, and the test decides when the server is asked.
final class DirectAllocator {
    final MountShare share = new MountShare();
    private final AllocatorCore core = new AllocatorCore();

    void tell(AllocatorEvent event) {
        for (var effect : core.on(event, 0)) {
            switch (effect) {
                case AllocatorEffect.Supply supply -> share.take(supply);
                case AllocatorEffect.Recall recall -> share.take(recall);
                case AllocatorEffect.Discard(var blocks) -> tell(new AllocatorEvent.Discarded(blocks));
                default -> throw new AssertionError(effect);
            }
        }
    }

    void refilled(SpaceGrant grant) {
        tell(new AllocatorEvent.Refilled(grant));
    }

    void committed(SpaceGrant grant, List<Extent> freed) {
        tell(new AllocatorEvent.Committed(grant, freed, false, false, share.level()));
    }

    Refill wanted() {
        var terms = share.terms();
        return Refill.newBuilder().setMetadata(terms.metadataLow() || share.metadataBlocks() < terms.metadataLowMark())
                .setData(terms.dataLow() || share.dataBlocks() < terms.dataLowMark()).build();
    }
}
