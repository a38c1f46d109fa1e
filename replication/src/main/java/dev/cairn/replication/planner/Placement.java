package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;

/// Plans where chunks lie on owned devices, in the steps of a [PlanningPass]. The same state gives the same steps. In this order it
///
/// 1. gives each chunk its copies, the least protected first ([Reconciliation]). When room is lacking, **spare** chunks give up their
///    places: those are wholly free, and not needed for the share of metadata;
/// 2. grows the metadata to its share, and moves it to the devices that are preferred for it ([MetadataPlacement], [Packing]);
/// 3. converts the chunks that have another code ([Conversion]), or else moves copies to unused room ([Rebalancing]);
/// 4. makes new chunks of data from the remaining room, but for the operator's reserve ([RebuildRoom]).
///
/// The rebuild of devices that may return must not stop the writers. It leaves them a reserve, and is **deferred** if it cannot finish.
///
/// It comes to rest, because each move lessens the room that cannot be used, and only a lack of copies or metadata takes a place back.
public final class Placement {
    /// @param change      the places of dropped copies have to be free when it is applied
    /// @param metadataEnd the spaces have to grow to these ends first
    /// @param unfinished  a later step may find more to do, when copies have been filled or blocks have been freed
    /// @param lacksRoom   some chunk in use cannot get its copies
    /// @param rebuildShortfallBytes the room that the rebuild of devices that may return lacks beside the writers' reserve
    /// @param conversionWait why a conversion stands still
    public record Step(ChunkMapDelta change, long metadataEnd, long dataEnd, boolean unfinished, boolean lacksRoom,
            long rebuildShortfallBytes, CopiesReport.ConversionWait conversionWait) {
        public boolean isEmpty() {
            return change.equals(ChunkMapDelta.getDefaultInstance());
        }
    }

    /// The gaps that count as pieces of their own.
    ///
    /// @param stored the map gets all cuts at once, so that the further steps of a rebuild find them without a search
    private record Cuts(ExtentSet gaps, boolean stored) {}

    private final ChunkMap map;
    private final SpacePools pools;
    private final Spread spread;
    /// See [Occupancy#compactedBytes].
    private final long compactedBytes;
    private final Cuts cuts;
    private final List<Piece> pieces;
    private final Spares spares;
    private final ChunkHealth health;
    private StepDraft draft;

    private Placement(ChunkMap map, SpacePools pools, Spread spread, long compactedBytes, Cuts cuts) {
        this.map = map;
        this.pools = pools;
        this.spread = spread;
        this.compactedBytes = compactedBytes;
        this.cuts = cuts;
        pieces = new ArrayList<>(Piece.of(map, pools, spread, Role.METADATA));
        Piece.of(map, pools, spread, Role.DATA).forEach(piece -> pieces.addAll(piece.cutAt(cuts.gaps)));
        health = new ChunkHealth(map, spread);
        spares = new Spares(pieces, pools, health::isRegular);
        spares.mark(metadataBlocksWanted(pools, spread));
    }

    /// Plans for a volume that nobody compacts, and whose server nobody waits for.
    public static Step plan(ChunkMap map, SpacePools pools, long unixSeconds) {
        return plan(map, pools, unixSeconds, Long.MAX_VALUE, new PlanningPass(Integer.MAX_VALUE));
    }

    public static Step plan(ChunkMap map, SpacePools pools, long unixSeconds, long compactedBytes, PlanningPass pass) {
        var spread = new Spread(map.devices(), map.policy(), unixSeconds);
        if (spread.usable().isEmpty()) {
            return new Step(ChunkMapDelta.getDefaultInstance(), pools.end(Role.METADATA), pools.end(Role.DATA), false, false, 0,
                    CopiesReport.ConversionWait.FOR_DEVICES);
        }
        return withGaps(map, pools, spread, compactedBytes).step(pass);
    }

    /// What a conversion lacks when the free blocks lie so scattered that a round would get next to no room.
    private long bytesLackingForConversion() {
        if (!health.converts || !mayConvert()) {
            return 0;
        }
        var layout = spread.layout(Role.DATA);
        long takenBytes = Room.UNIT_BYTES * pieces.stream().filter(piece -> !piece.spare || piece.chunk.space() == Role.METADATA)
                .mapToLong(piece -> Room.units(piece.chunk, piece.chunk.staying())).sum();
        long roomBytes = spread.dataCapacityBytes(0) / layout.k() * layout.copies();
        long wantedBytes = Math.min(freeDataBytes() / 4, roomBytes / 100);
        return roomBytes - takenBytes >= wantedBytes ? 0 : wantedBytes - spareDataBytes();
    }

    private long bytesLackingForMetadata() {
        return !isMetadataTight(pools) ? 0 : neededBytes(Role.DATA) + spread.chunkBytes()
                - spread.dataCapacityBytes(MetadataDemand.neededBlocks(pools) * Role.METADATA.blockBytes());
    }

    /// The size beyond the operator's reserve, which `df` has stopped showing already.
    private long bytesBeyondLimit() {
        return health.converts ? 0 : pools.excessDataBlocks() * Role.DATA.blockBytes();
    }

    private long dataBytes() {
        return pools.placedDataBlocks() * Role.DATA.blockBytes();
    }

    private long spareDataBytes() {
        return dataBytes() - neededBytes(Role.DATA);
    }

    private boolean mayConvert() {
        return spread.isAllIn() && spread.layout(Role.DATA).isComplete() && shortfallBytes() == 0;
    }

    private long freeDataBytes() {
        return pools.dataFree().blocks() * Role.DATA.blockBytes();
    }

    /// The size that the space of data gets on the usable devices of `spread`.
    public static long dataCapacityBytes(SpacePools pools, Spread spread) {
        long metadataBlocks = Math.max(pools.policy().metadataBlocks(), metadataBlocksWanted(pools, spread));
        return spread.usable().isEmpty() ? 0 : spread.dataCapacityBytes(metadataBlocks * Role.METADATA.blockBytes());
    }

    /// How much room the usable devices of `spread` lack for the copies of all chunks that are not spare. 0 when they fit.
    public static long shortfallBytes(ChunkMap map, SpacePools pools, Spread spread, long compactedBytes) {
        return withGaps(map, pools, spread, compactedBytes).shortfallAfterCompactionBytes();
    }

    private long shortfallAfterCompactionBytes() {
        // The first piece keeps its place even when it is empty.
        long firstBytes = pieces.stream().filter(piece -> piece.chunk.space() == Role.DATA).mapToLong(piece -> piece.chunk.bytes())
                .findFirst().orElse(0);
        return shortfallBytes(Math.clamp(compactedBytes, firstBytes, neededBytes(Role.DATA)));
    }

    /// Plans with whole chunks if that leaves room for everything. Otherwise the gaps in them give up their places too.
    private static Placement withGaps(ChunkMap map, SpacePools pools, Spread spread, long compactedBytes) {
        var whole = new Placement(map, pools, spread, compactedBytes, new Cuts(new ExtentSet(), false));
        var forCopies = whole.gapsForCopies();
        var cuts = forCopies.isEmpty() ? new Cuts(whole.gapsForGrowth(), false) : new Cuts(forCopies, true);
        return cuts.gaps.isEmpty() ? whole : new Placement(map, pools, spread, compactedBytes, cuts);
    }

    /// Empty unless they give all chunks in use their copies.
    private ExtentSet gapsForCopies() {
        if (shortfallBytes() == 0) {
            return new ExtentSet();
        }
        long lackingBytes = neededBytes(Role.DATA) - spread.dataCapacityBytes(neededBytes(Role.METADATA));
        return lackingBytes > freeDataBytes() - spareDataBytes() ? new ExtentSet() : gaps(Gaps.Length.ANY).atLeast(lackingBytes);
    }

    /// Those for a conversion, for more metadata, or for the reserve.
    private ExtentSet gapsForGrowth() {
        long lackingBytes = Math.max(bytesLackingForConversion(), bytesLackingForMetadata());
        if (lackingBytes > 0) {
            // While a rebuild lacks room, it would take these gaps step after step, without a limit.
            return shortfallBytes() > 0 && map.devices().stream().anyMatch(spread::isLost) && !isMetadataScarce(pools) ? new ExtentSet()
                    : gaps(Gaps.Length.ANY).towards(lackingBytes);
        }
        return bytesBeyondLimit() == 0 ? new ExtentSet() : gaps(Gaps.Length.LONG).atLeast(bytesBeyondLimit() - spareDataBytes());
    }

    private Gaps gaps(Gaps.Length length) {
        return new Gaps(map, pools, spread, occupiedData(), length);
    }

    private List<Chunk> occupiedData() {
        return pieces.stream().filter(piece -> !piece.free && piece.chunk.space() == Role.DATA).map(piece -> piece.chunk).toList();
    }

    /// Whether metadata needs room that neither free chunks, nor gaps, nor compaction, nor a move that is under way will give it.
    private boolean needsPacking() {
        return isMetadataTight(pools) && pools.dataSnapshots().count() > 0 && draft.changed.isEmpty() && !health.converts
                && compactedBytes >= neededBytes(Role.DATA) && (bytesLackingForMetadata() > 0 || spareDataBytes() == 0)
                && map.chunksWithLeavingCopies().isEmpty() && map.missing().keySet().stream().noneMatch(map::isIn);
    }

    private long neededBytes(Role space) {
        long bytes = 0;
        for (var piece : pieces) {
            bytes += !piece.spare && piece.chunk.space() == space ? piece.chunk.bytes() : 0;
        }
        return bytes;
    }

    private long shortfallBytes() {
        return shortfallBytes(neededBytes(Role.DATA));
    }

    private long shortfallBytes(long data) {
        return spread.shortfallBytes(data, neededBytes(Role.METADATA));
    }

    /// Whether the metadata has outgrown the share that it has. Looks at no chunk.
    public static boolean isMetadataTight(SpacePools pools) {
        return MetadataDemand.neededBlocks(pools) > pools.policy().metadataBlocks();
    }

    /// Whether less than a quarter of the metadata is free.
    static boolean isMetadataScarce(SpacePools pools) {
        return 4 * pools.metadataFreeBlocks() < pools.policy().metadataBlocks();
    }

    /// A sixteenth of the data up to 64 GiB, at least 1/128 of it, and at least what the files need.
    static long metadataBlocksWanted(SpacePools pools, Spread spread) {
        long dataBytes = spread.dataCapacityBytes();
        long shareBytes = Math.max(Math.min(dataBytes / 16, 64L << 30), dataBytes / 128);
        return Math.max(shareBytes / Role.METADATA.blockBytes(), MetadataDemand.neededBlocks(pools));
    }

    private Step step(PlanningPass pass) {
        long rebuildShortfallBytes = 0;
        boolean defersRebuild = false;
        if (map.devices().stream().anyMatch(spread::isLost) && pieces.stream().anyMatch(piece -> health.awaitsReturn(piece.chunk))) {
            defersRebuild = shortfallAfterCompactionBytes() > 0;
            rebuildShortfallBytes = shortfallBytes(neededBytes(Role.DATA) + spares.reserveForWriters(spread.dataCapacityBytes()));
        }
        long dataLimitBytes = RebuildRoom.dataLimitBytes(map.devices(), map.policy(), pools).orElse(Long.MAX_VALUE);
        draft = new StepDraft(map, pools, spread, dataLimitBytes - dataBytes(), pass.chunksPerStep(map, spread));
        if (cuts.stored) {
            cuts.gaps.toList().forEach(gap -> map.chunks(Role.DATA, gap).forEach(part -> draft.change.addChunks(part.toMessage())));
        }
        removeEmptyDevices();
        // On a full volume a further replica of metadata would take the room with which the conversion makes more.
        boolean scarce = health.converts && mayConvert() && freeDataBytes() < 4 * neededBytes(Role.METADATA);
        var irregular = pieces.stream().filter(piece -> !health.isRegular(piece.chunk) && !(scarce && isMirroredMetadata(piece.chunk)))
                .toList();
        spares.enqueue(draft.room);
        var reconciliation = new Reconciliation(draft, health, spares, defersRebuild);
        reconciliation.reconcile(irregular.stream().filter(piece -> !pass.hasHandled(piece.chunk)).toList());
        pass.lacksRoom |= reconciliation.lacksRoom;
        if (!draft.waitsForRoom) {
            reconciliation.wantedUnits.forEach((nr, units) -> pass.wantedUnits.merge(nr, units, Long::sum));
        }
        boolean lacksRoom = pass.lacksRoom;
        long metadataEnd = pools.end(Role.METADATA);
        if (spread.isAllIn() && !draft.waitsForRoom && !draft.isFull()) {
            var metadata = new MetadataPlacement(draft, spares);
            metadataEnd = metadata.grow(pools, scarce ? MetadataDemand.neededBlocks(pools) : metadataBlocksWanted(pools, spread));
            metadata.gather(pieces, health::isRegular);
            if (needsPacking()) {
                Packing.pack(draft, pools, occupiedData().stream().filter(health::isRegular).toList(),
                        Math.max(bytesLackingForMetadata(), spread.chunkBytes()));
            }
        }
        var conversionWait = placeData(pass);
        for (var piece : draft.changed) {
            draft.change.addChunks(piece.chunk.toMessage());
            if (!piece.free) {
                piece.added.forEach(copy -> draft.change.addMissed(ChunkMap.message(copy, List.of(piece.chunk.blocks()))));
            }
        }
        markUnverified();
        boolean unfinished = lacksRoom || health.converts || dataBytes() > dataLimitBytes
                || map.devices().stream().map(Removal::of).anyMatch(Removal::dropsRecord)
                || irregular.stream().anyMatch(piece -> piece.chunk.copies().size() > spread.copies(piece.chunk.space()));
        var step = new Step(draft.change.build(), metadataEnd, draft.dataAddresses.end, unfinished, lacksRoom,
                lacksRoom ? rebuildShortfallBytes : 0, health.converts ? conversionWait : CopiesReport.ConversionWait.FOR_NOTHING);
        pass.record(draft, step);
        return step;
    }

    private boolean isMirroredMetadata(Chunk chunk) {
        return chunk.space() == Role.METADATA && chunk.leaving().isEmpty() && chunk.copies().size() >= Spread.METADATA_COPIES_MIN
                && health.best(chunk, draft.room).size() == chunk.copies().size();
    }

    /// Gives the remaining room to a conversion, or to new chunks.
    private CopiesReport.ConversionWait placeData(PlanningPass pass) {
        if (!spread.isAllIn() || !spread.layout(Role.DATA).isComplete()) {
            return CopiesReport.ConversionWait.FOR_DEVICES;
        }
        if (draft.waitsForRoom || draft.isFull()) {
            return CopiesReport.ConversionWait.FOR_NOTHING;
        }
        if (!pass.wantedUnits.isEmpty() && !health.converts && shortfallBytes() == 0) {
            pass.wantedUnits.forEach((nr, units) -> Rebalancing.vacate(draft, spares, draft.room.device(nr).domain(), units, pieces,
                    health::isRegular));
            if (draft.waitsForRoom) {
                return CopiesReport.ConversionWait.FOR_NOTHING;
            }
        }
        shrinkToLimit();
        // A copy that lacks room may get that of the former code, so the conversion does not wait for it.
        if (!health.converts || !mayConvert()) {
            Rebalancing.forGrowth(draft).moveChunks(pieces, health::isRegular);
            draft.growData(Domain::projectedUnits);
        } else if (new Conversion(draft, pass, pieces, health::isRegular).advance(freeDataBytes())) {
            return CopiesReport.ConversionWait.FOR_NOTHING;
        }
        Rebalancing.evenOutMetadata(draft, pieces, pools.policy().metadataBlocks() * Role.METADATA.blockBytes(), health::isRegular);
        // Short chunks cost entries of the map, so they get only the room that nothing else wants, and that no move will join.
        if (draft.changed.isEmpty() && !pass.lacksRoom && !health.converts && !isMetadataTight(pools)
                && map.chunksWithLeavingCopies().isEmpty()) {
            draft.growDataInShortPlaces();
        }
        return CopiesReport.ConversionWait.FOR_ROOM;
    }

    private void shrinkToLimit() {
        long leftBytes = bytesBeyondLimit();
        for (var piece : pieces.reversed()) {
            if (leftBytes > 0 && piece.spare && !piece.changed && piece.chunk.space() == Role.DATA && !draft.isFull()) {
                int k = piece.chunk.widestK();
                var _ = draft.shorten(piece, k, Math.ceilDiv(leftBytes, k * Room.UNIT_BYTES));
                leftBytes -= piece.chunk.bytes();
                draft.unplace(piece);
            }
        }
    }

    /// Repair copies without checksums. So a new copy has to be verified, and so has each one that stays while another one leaves.
    private void markUnverified() {
        var marked = new TreeMap<Integer, VolumeDevice>();
        for (var piece : draft.changed) {
            boolean drops = !piece.chunk.leaving().isEmpty();
            for (var copy : piece.chunk.staying()) {
                boolean filled = !piece.free && piece.added.contains(copy);
                if (filled || drops || piece.suspect) {
                    var device = marked.getOrDefault(copy.device(), map.device(copy.device()));
                    marked.put(copy.device(), filled && piece.rebuilt ? DeviceTransitions.receiveRebuilt(device)
                            : piece.suspect || !drops ? DeviceTransitions.suspect(device) : DeviceTransitions.resetVerification(device));
                }
            }
        }
        draft.change.addAllDevices(marked.values());
    }

    private void removeEmptyDevices() {
        for (var device : map.devices()) {
            if (Removal.of(device).dropsRecord() && pieces.stream().noneMatch(piece -> piece.chunk.isOn(device.getNr()))) {
                draft.change.addRemovedDevices(device.getNr());
            }
        }
    }
}
