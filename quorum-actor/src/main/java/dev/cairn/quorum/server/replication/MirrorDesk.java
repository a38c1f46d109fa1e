package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.ReservePolicy;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.Formats;
import dev.cairn.block.VolumeFormat;
import dev.cairn.proto.ChunkCopies;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps two copies of metadata on the metadata device of a pair.
///
/// The address space keeps the size of the device. Half of its blocks lie in no chunk, and their places hold the second copies of the
/// other half. Every first copy stays at its own address, so no block moves, and the labels and the journal need no map.
public final class MirrorDesk {
    private static final Logger LOG = LoggerFactory.getLogger(MirrorDesk.class);
    /// Bounds the number of chunks where the free space is in many pieces.
    private static final int EXTENTS_MAX = 1024;
    private static final int BLOCK_BYTES = Role.METADATA.blockBytes();
    private static final Copy FIRST = new Copy(Role.METADATA, ChunkMap.METADATA_DEVICE, 0);

    private final ServerState state;
    private final MapDesk maps;

    public MirrorDesk(ServerState state, MapDesk maps) {
        this.state = state;
        this.maps = maps;
    }

    public static boolean hasSecondCopy(ServerState state) {
        var first = state.chunks().chunkAt(Role.METADATA, 0);
        return state.chunks().hasOwnedDevices() || (first != null && first.copies().size() > 1);
    }

    /// To be called when the volume has just got format 4. Nobody has asked for the second copy and it cannot be undone, so it is made
    /// only if it leaves half of the metadata space free.
    public void upgraded(DecisionDraft draft) {
        if (state.pools().metadataUsedBlocks() <= end() / 4) {
            addSecondCopy(draft, false).ifPresent(why -> LOG.info("the metadata keeps one copy: {}", why));
        }
    }

    /// Carries out what mkfs has asked for, before the volume's first block is given out.
    void startTerm(DecisionDraft draft) {
        if (state.term() == 1 && state.geometry().getMetadataCopies() > 1 && maps.map().version() == 0) {
            mirrorNew(draft, 0);
        }
    }

    /// To be called when the metadata space has grown beyond this block.
    public void grown(DecisionDraft draft, long formerEnd) {
        if (hasSecondCopy(state) && formerEnd < end()) {
            mirrorNew(draft, formerEnd);
        }
    }

    private long end() {
        return state.pools().end(Role.METADATA);
    }

    private void mirrorNew(DecisionDraft draft, long start) {
        long kept = (end() - start) / 2;
        maps.change(draft, layOut(start, new ExtentSet(List.of(new Extent(start + kept, end() - start - kept))), false));
    }

    /// Gives the metadata of a pair its second copy, which repair then fills. A repeat changes nothing.
    ///
    /// @return why that is not possible
    Optional<String> addSecondCopy(DecisionDraft draft, boolean dryRun) {
        if (hasSecondCopy(state)) {
            return Optional.empty();
        }
        if (state.format() < Formats.V4) {
            return Optional.of("a second copy of the metadata needs format 4; run 'cairn upgrade DIR' first");
        }
        var pools = state.pools();
        long needed = end() - end() / 2;
        long reserve = new ReservePolicy(end() / 2, pools.policy().dataBlocks()).reserve(state.mountCount());
        var places = largestFree(needed);
        if (places.blocks() < needed || end() / 2 * BLOCK_BYTES < VolumeFormat.META_BYTES_MIN
                || pools.metadataAvail().blocks() + pools.metadataFreed().blocks() - needed <= reserve) {
            return Optional.of("a second copy of the metadata takes half of the metadata device, and too little of it is free; "
                    + "enlarge the device and run 'cairn resize DIR' first");
        }
        if (!dryRun) {
            maps.change(draft, layOut(0, places, true));
            draft.pushGrowth();
        }
        return Optional.empty();
    }

    /// Up to so many free blocks, from the upper ends of the longest extents.
    private ExtentSet largestFree(long blocks) {
        var free = new ExtentSet(state.pools().metadataAvail().toList());
        state.pools().metadataFreed().forEach(free::add);
        var chosen = new ExtentSet();
        free.toList().stream().sorted(Comparator.comparingLong(Extent::count).reversed()).limit(EXTENTS_MAX).forEach(extent -> {
            long count = Math.min(extent.count(), blocks - chosen.blocks());
            if (count > 0) {
                chosen.add(extent.end() - count, count);
            }
        });
        return chosen;
    }

    /// Pairs the other blocks from `start` on with the places, both in ascending order, which keeps the copies far apart.
    ///
    /// @param places free blocks, at least half of all from `start` on
    /// @param used   whether the other blocks may have contents
    private ChunkMapDelta.Builder layOut(long start, ExtentSet places, boolean used) {
        var change = ChunkMapDelta.newBuilder();
        change.addChunks(unplaced(new Extent(end(), ChunkMap.endMax(Role.METADATA) - end())));
        places.toList().forEach(blocks -> change.addChunks(unplaced(blocks)));
        var left = new ArrayDeque<>(places.toList());
        for (var kept : places.outside(new Extent(start, end() - start))) {
            for (long at = kept.start(); at < kept.end(); ) {
                var place = left.removeFirst();
                var blocks = new Extent(at, Math.min(place.count(), kept.end() - at));
                if (blocks.count() < place.count()) {
                    left.addFirst(new Extent(place.start() + blocks.count(), place.count() - blocks.count()));
                }
                var second = Copy.at(Role.METADATA, at, ChunkMap.METADATA_DEVICE, place.start() * BLOCK_BYTES);
                change.addChunks(new Chunk(Role.METADATA, blocks, List.of(FIRST, second), List.of()).toMessage());
                long behindLabels = Math.max(at, state.geometry().getMetadataFirst());
                if (used && behindLabels < blocks.end()) {
                    change.addMissed(ChunkMap.message(second, List.of(new Extent(behindLabels, blocks.end() - behindLabels))));
                }
                at = blocks.end();
            }
        }
        return change;
    }

    private static ChunkCopies unplaced(Extent blocks) {
        return new Chunk(Role.METADATA, blocks, List.of(), List.of()).toMessage();
    }
}
