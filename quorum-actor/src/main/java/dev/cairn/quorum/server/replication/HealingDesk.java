package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopyBlocks;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.Runs;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Removal;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/// Takes the word of readers that a copy has bad blocks. The blocks become missing there, so that repair copies them again.
final class HealingDesk {
    private final ServerState state;
    private final MapDesk maps;
    private final LongSupplier unixSeconds;

    HealingDesk(ServerState state, MapDesk maps, LongSupplier unixSeconds) {
        this.state = state;
        this.maps = maps;
        this.unixSeconds = unixSeconds;
    }

    /// Returns the blocks that have become missing.
    List<CopyBlocks> foundBad(DecisionDraft draft, List<CopyBlocks> report) {
        var accepted = new ArrayList<CopyBlocks>();
        report.forEach(found -> markMissing(draft, found).ifPresent(accepted::add));
        accepted.forEach(found -> count(draft, found, accepted));
        return accepted;
    }

    private Optional<CopyBlocks> markMissing(DecisionDraft draft, CopyBlocks found) {
        var copy = Copy.of(found.getCopy());
        var blocks = new ExtentSet();
        found.getBlocksList().stream().filter(extent -> !Runs.badExtent(extent)).map(Extent::of).forEach(blocks::include);
        // A reader with an old manifest may have met a block that has been freed and is half written or discarded. The copy that it
        // has found bad is then the newer one, and may be the only one that an open write has reached.
        // But a bad sector of a fragment takes only a write of all its blocks.
        for (var unused : found.getBadSectors() && copy.isFragment() ? List.<ExtentSet>of() : unused(state.pools(), copy.space())) {
            blocks.toList().forEach(extent -> unused.within(extent.start(), extent.end(), Integer.MAX_VALUE).forEach(blocks::exclude));
        }
        var missed = maps.heldElsewhere(copy, blocks.toList());
        if (missed.isEmpty()) {
            return Optional.empty();
        }
        var accepted = ChunkMap.message(copy, missed);
        maps.change(draft, ChunkMapDelta.newBuilder().addMissed(accepted));
        return Optional.of(accepted);
    }

    /// Repair copies without checksums, so a new disk inherits the bad blocks of the one that it replaces. Those count for the old one.
    private void count(DecisionDraft draft, CopyBlocks found, List<CopyBlocks> report) {
        var copy = Copy.of(found.getCopy());
        var device = maps.map().device(copy.device());
        var own = new ExtentSet();
        Extent.of(found.getBlocksList()).forEach(own::include);
        for (var other : report) {
            var source = Copy.of(other.getCopy());
            if (Removal.of(device) == Removal.NONE && source.space() == copy.space()
                    && Removal.of(maps.map().device(source.device())).movesCopies()) {
                Extent.of(other.getBlocksList()).forEach(own::exclude);
            }
        }
        if (!own.isEmpty()) {
            maps.change(draft, ChunkMapDelta.newBuilder().addDevices(device.toBuilder()
                    .setBadBlocks(device.getBadBlocks() + own.blocks()).setLastBadUnixSeconds(unixSeconds.getAsLong())));
        }
    }

    /// The blocks that no commit refers to. Their copies may differ.
    static List<ExtentSet> unused(SpacePools pools, Role space) {
        var sets = new ArrayList<>(space == Role.DATA ? List.of(pools.dataFree()) : List.of(pools.metadataAvail(), pools.metadataFreed()));
        pools.holders().forEach(holder -> sets.add(space == Role.DATA ? pools.dataShare(holder) : pools.metadataShare(holder)));
        return sets;
    }
}
