package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Plans where chunks lie on owned devices, one step of the map at a time. The same state gives the same step. In this order it
///
/// 1. gives each chunk its copies, the least protected first. When room is lacking, **spare** chunks give up their places: those are
///    wholly free, and not needed for the share of metadata;
/// 2. grows the metadata to its share, and moves it to the devices that are preferred for it, both also at the cost of spare chunks;
/// 3. converts the chunks that have another code ([Conversion]), or else moves copies to unused room ([Rebalancing]);
/// 4. makes new chunks of data from the remaining room.
///
/// The rebuild of devices that may return must not stop the writers. It leaves them a reserve, and is **deferred** if it cannot finish.
///
/// It comes to rest, because each move lessens the room that cannot be used, and only a lack of copies or metadata takes a place back.
public final class Placement {
    /// Gaps are cut out of chunks only up to so many pieces, because the whole map travels in one message.
    private static final int PIECES_MAX = 200_000;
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

    private final ChunkMap map;
    private final SpacePools pools;
    private final Spread spread;
    private final long chunkUnits;
    /// Free data of this length inside a chunk becomes a piece of its own.
    private final long gapUnits;
    private final List<Piece> pieces = new ArrayList<>();
    private final Spares spares;
    private final ChunkMapDelta.Builder change = ChunkMapDelta.newBuilder();
    /// While a device is out and not yet lost, nobody knows how much room there is. The size of the volume stays as it is then.
    private final boolean allIn;
    /// Some chunk of data has another code than the policy's.
    private final boolean converts;
    private StepDraft draft;
    private Room room;
    private boolean waitsForRoom;
    private boolean lacksRoom;
    private boolean defersRebuild;

    private Placement(ChunkMap map, SpacePools pools, Spread spread, long gapUnits) {
        this.gapUnits = gapUnits;
        this.map = map;
        this.pools = pools;
        this.spread = spread;
        chunkUnits = spread.chunkBytes() / Room.UNIT_BYTES;
        allIn = spread.usable().stream().noneMatch(VolumeDevice::getOut);
        for (var space : Role.values()) {
            map.chunks(space).forEach(this::cut);
        }
        converts = map.chunks(Role.DATA).stream().anyMatch(chunk -> chunk.hasOtherCodeThan(spread.layout(Role.DATA).k()));
        spares = new Spares(pieces, pools, this::isRegular);
        spares.mark(metadataBlocksWanted(pools, spread));
    }

    public static Step plan(ChunkMap map, SpacePools pools, long unixSeconds) {
        var spread = new Spread(map.devices(), map.policy(), unixSeconds);
        if (spread.usable().isEmpty()) {
            return new Step(ChunkMapDelta.getDefaultInstance(), pools.end(Role.METADATA), pools.end(Role.DATA), false, false, 0,
                    CopiesReport.ConversionWait.FOR_DEVICES);
        }
        var placement = fitting(map, pools, spread);
        while (placement.conversionNeedsGaps()) {
            placement = new Placement(map, pools, spread, Math.ceilDiv(Math.min(placement.gapUnits, placement.chunkUnits), 8));
        }
        return placement.step();
    }

    /// Whether the free blocks lie so scattered that a round would get next to no room.
    private boolean conversionNeedsGaps() {
        if (!converts || gapUnits == 1 || pieces.size() >= PIECES_MAX || !mayConvert()) {
            return false;
        }
        var layout = spread.layout(Role.DATA);
        long takenBytes = Room.UNIT_BYTES * pieces.stream().filter(piece -> !piece.spare || piece.chunk.space() == Role.METADATA)
                .mapToLong(piece -> Room.units(piece.chunk, piece.chunk.staying())).sum();
        long roomBytes = spread.dataCapacityBytes(0) / layout.k() * layout.copies();
        long spareBytes = pieces.stream().filter(piece -> piece.spare && piece.chunk.space() == Role.DATA)
                .mapToLong(piece -> piece.chunk.bytes()).sum();
        return Math.max(spareBytes, roomBytes - takenBytes) < Math.min(freeDataBytes() / 4, roomBytes / 100);
    }

    private boolean mayConvert() {
        return allIn && spread.layout(Role.DATA).isComplete() && shortfallBytes() == 0;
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
    public static long shortfallBytes(ChunkMap map, SpacePools pools, Spread spread) {
        return fitting(map, pools, spread).shortfallBytes();
    }

    /// Plans with whole chunks if their copies fit. Otherwise the gaps in them give up their places too, but no shorter ones than needed.
    private static Placement fitting(ChunkMap map, SpacePools pools, Spread spread) {
        var whole = new Placement(map, pools, spread, Long.MAX_VALUE);
        long takenBytes = map.chunks(Role.DATA).stream().mapToLong(Chunk::bytes).sum() - whole.freeDataBytes();
        boolean helps = whole.shortfallBytes() > 0 && whole.shortfallBytes(takenBytes) == 0;
        for (long units = whole.chunkUnits; helps && units > 1; ) {
            units = Math.ceilDiv(units, 8);
            var finer = new Placement(map, pools, spread, units);
            if (finer.shortfallBytes() == 0) {
                return finer;
            }
            helps = finer.pieces.size() < PIECES_MAX;
        }
        return whole;
    }

    private long neededBytes(Role space) {
        return pieces.stream().filter(piece -> !piece.spare && piece.chunk.space() == space).mapToLong(piece -> piece.chunk.bytes()).sum();
    }

    private long shortfallBytes() {
        return shortfallBytes(neededBytes(Role.DATA));
    }

    private long shortfallBytes(long data) {
        return spread.shortfallBytes(data, neededBytes(Role.METADATA));
    }

    /// Whether the metadata has outgrown the share that it has. Costs nothing.
    public static boolean isMetadataTight(SpacePools pools) {
        return 3 * pools.metadataUsedBlocks() > pools.policy().metadataBlocks();
    }

    /// The map gets a cut only where a piece changes.
    private void cut(Chunk chunk) {
        long blocksMax = Room.blocks(chunk.space(), chunkUnits * chunk.widestK());
        long end = chunk.blocks().end();
        for (long start = chunk.blocks().start(); start < end; ) {
            long next = chunk.blocks().count() <= blocksMax ? end : Math.min(end, (start / blocksMax + 1) * blocksMax);
            var part = chunk.blocks().count() <= blocksMax ? chunk : chunk.part(start, next);
            if (gapUnits < chunkUnits && part.space() == Role.DATA && !pools.isFree(Role.DATA, part.blocks())) {
                cutAtGaps(part);
            } else {
                pieces.add(new Piece(part, pools.isFree(part.space(), part.blocks())));
            }
            start = next;
        }
    }

    private void cutAtGaps(Chunk chunk) {
        int k = Math.max(chunk.widestK(), spread.layout(Role.DATA).k());
        long unit = Room.blocks(Role.DATA, k);
        long start = chunk.blocks().start();
        long end = chunk.blocks().end();
        var gap = pools.dataFree().firstFit(gapUnits * unit, start);
        while (gap != null && gap.start() < end && pieces.size() < PIECES_MAX) {
            long sector = start / k * k;
            long from = sector + Math.ceilDiv(gap.start() - sector, unit) * unit;
            long to = sector + (Math.min(gap.end(), end) - sector) / unit * unit;
            if (from < to) {
                if (start < from) {
                    pieces.add(new Piece(chunk.part(start, from), false));
                }
                pieces.add(new Piece(chunk.part(from, to), true));
                start = to;
            }
            gap = pools.dataFree().firstFit(gapUnits * unit, gap.end());
        }
        if (start < end) {
            pieces.add(new Piece(chunk.part(start, end), false));
        }
    }

    /// A sixteenth of the data up to 64 GiB, at least 1/128 of it, and three times what is in use: a snapshot counts that twice.
    private static long metadataBlocksWanted(SpacePools pools, Spread spread) {
        long dataBytes = spread.dataCapacityBytes();
        long shareBytes = Math.max(Math.min(dataBytes / 16, 64L << 30), dataBytes / 128);
        return Math.max(shareBytes / Role.METADATA.blockBytes(), 3 * pools.metadataUsedBlocks());
    }

    /// Whether the piece is for data, and has a copy on a lost device that may return, and none on one that an operator removes.
    private boolean awaitsReturn(Piece piece) {
        var copies = piece.chunk.copies();
        return piece.chunk.space() == Role.DATA && copies.stream().anyMatch(this::isLost)
                && copies.stream().noneMatch(copy -> leavesMap(map.device(copy.device())));
    }

    /// The copies that the piece goes without for now: one, or all those of a machine that is off. What was written since a device went
    /// out is not deferred, because the device has no copy of it to bring back.
    private int deferredCopies(Piece piece) {
        if (!defersRebuild || piece.free || !awaitsReturn(piece)) {
            return 0;
        }
        var byMachine = piece.chunk.copies().stream().filter(copy -> isLost(copy) && !map.missesAny(copy, piece.chunk.blocks()))
                .collect(Collectors.groupingBy(copy -> spread.machine(copy.device())));
        return byMachine.entrySet().stream().mapToInt(lost -> piece.chunk.hasFragments()
                && spread.usable().stream().noneMatch(device -> device.getNodeId().equals(lost.getKey())) ? lost.getValue().size() : 1)
                .max().orElse(0);
    }

    private boolean isLost(Copy copy) {
        return spread.isLost(map.device(copy.device()));
    }

    private Step step() {
        long rebuildShortfallBytes = 0;
        if (pieces.stream().anyMatch(this::awaitsReturn)) {
            defersRebuild = shortfallBytes() > 0;
            rebuildShortfallBytes = shortfallBytes(neededBytes(Role.DATA) + spares.reserveForWriters(spread.dataCapacityBytes()));
        }
        draft = new StepDraft(map, pools, spread);
        room = draft.room;
        removeEmptyDevices();
        // On a full volume a further replica of metadata would take the room with which the conversion makes more.
        boolean scarce = converts && mayConvert() && freeDataBytes() < 4 * neededBytes(Role.METADATA);
        var irregular = pieces.stream().filter(piece -> !isRegular(piece.chunk) && !(scarce && isMirroredMetadata(piece.chunk))).toList();
        spares.enqueue(room);
        var queue = new ArrayDeque<Piece>();
        irregular.stream().collect(Collectors.groupingBy(this::rank, TreeMap::new, Collectors.toList())).values().forEach(queue::addAll);
        while (!queue.isEmpty() && !draft.isFull()) {
            mend(queue.removeFirst(), queue);
        }
        long metadataEnd = pools.end(Role.METADATA);
        if (allIn && !waitsForRoom) {
            metadataEnd = growMetadata(scarce ? 3 * pools.metadataUsedBlocks() : metadataBlocksWanted(pools, spread));
            gatherMetadata();
        }
        var conversionWait = placeData();
        for (var piece : draft.changed) {
            change.addChunks(piece.chunk.toMessage());
            if (!piece.free) {
                piece.added.forEach(copy -> change.addMissed(ChunkMap.message(copy, List.of(piece.chunk.blocks()))));
            }
        }
        markUnverified();
        boolean unfinished = lacksRoom || converts || map.devices().stream().anyMatch(Placement::leavesMap)
                || irregular.stream().anyMatch(piece -> piece.chunk.copies().size() > spread.copies(piece.chunk.space()));
        return new Step(change.build(), metadataEnd, draft.dataAddresses.end, unfinished, lacksRoom,
                lacksRoom ? rebuildShortfallBytes : 0, converts ? conversionWait : CopiesReport.ConversionWait.FOR_NOTHING);
    }

    private boolean isMirroredMetadata(Chunk chunk) {
        return chunk.space() == Role.METADATA && chunk.leaving().isEmpty() && best(chunk, layout(chunk)).size() == chunk.copies().size()
                && chunk.copies().size() >= Spread.METADATA_COPIES_MIN;
    }

    /// Gives the remaining room to a conversion, or to new chunks.
    private CopiesReport.ConversionWait placeData() {
        if (!allIn || !spread.layout(Role.DATA).isComplete()) {
            return CopiesReport.ConversionWait.FOR_DEVICES;
        }
        if (waitsForRoom) {
            return CopiesReport.ConversionWait.FOR_NOTHING;
        }
        if (!converts || lacksRoom || !mayConvert()) {
            Rebalancing.forGrowth(draft).moveChunks(pieces, this::isRegular);
            draft.growData(Domain::projectedUnits);
        } else if (new Conversion(draft, pieces, this::isRegular).advance(freeDataBytes())) {
            return CopiesReport.ConversionWait.FOR_NOTHING;
        }
        Rebalancing.evenOutMetadata(draft, pieces, pools.policy().metadataBlocks() * Role.METADATA.blockBytes(), this::isRegular);
        return CopiesReport.ConversionWait.FOR_ROOM;
    }

    /// Repair copies without checksums. So a new copy has to be verified, and so has each one that stays while another one leaves.
    private void markUnverified() {
        var marked = new TreeMap<Integer, VolumeDevice>();
        for (var piece : draft.changed) {
            boolean drops = !piece.chunk.leaving().isEmpty();
            for (var copy : piece.chunk.staying()) {
                boolean filled = !piece.free && piece.added.contains(copy);
                if (filled || drops) {
                    var device = marked.getOrDefault(copy.device(), map.device(copy.device()));
                    marked.put(copy.device(), ChunkMap.unverified(device, filled && (piece.rebuilt || !drops))
                            .setUnscrubbed(device.getUnscrubbed() || (filled && piece.rebuilt)).build());
                }
            }
        }
        change.addAllDevices(marked.values());
    }

    /// The record of a replaced machine's device stays, so that the device is known if it returns.
    private static boolean leavesMap(VolumeDevice device) {
        return device.getRemoving() && !device.getReplaced();
    }

    private void removeEmptyDevices() {
        for (var device : map.devices()) {
            if (leavesMap(device) && pieces.stream().noneMatch(piece -> piece.chunk.isOn(device.getNr()))) {
                change.addRemovedDevices(device.getNr());
            }
        }
    }

    // ---- copies

    private boolean mayStay(Copy copy, Chunk chunk) {
        return spread.isUsable(copy) && !map.isInJournalArea(copy, chunk);
    }

    /// The layout of the code that the chunk keeps. A conversion that has begun is taken back if the new code cannot get all its copies.
    private Layout layout(Chunk chunk) {
        var wanted = spread.layout(chunk.space());
        if (!converts || (wanted.isComplete() && chunk.copies().stream().anyMatch(copy -> copy.k() == wanted.k()))) {
            return wanted;
        }
        return chunk.copies().stream().filter(copy -> copy.k() != wanted.k())
                .min(Comparator.<Copy, Boolean>comparing(chunk.leaving()::contains).thenComparingLong(copy -> -heldBlocks(copy, chunk)))
                .map(copy -> spread.layout(chunk.space(), copy.k())).orElse(wanted);
    }

    private long heldBlocks(Copy copy, Chunk chunk) {
        return Extent.blocks(map.held(copy, chunk.blocks()));
    }

    private boolean isRegular(Chunk chunk) {
        var copies = chunk.copies();
        var layout = layout(chunk);
        return chunk.leaving().isEmpty() && copies.size() == layout.copies() && copies.stream().allMatch(copy -> mayStay(copy, chunk))
                && layout.select(copies).size() == copies.size();
    }

    /// The writers' reserve, then chunks in use by the losses that would destroy them, then spare data, then spare metadata.
    private int rank(Piece piece) {
        if (piece.reserved) {
            return -1;
        }
        if (piece.spare) {
            return piece.chunk.space() == Role.DATA ? Integer.MAX_VALUE - 1 : Integer.MAX_VALUE;
        }
        return Losses.fatal(piece.chunk.copies().stream().filter(map::isIn).toList(), copy -> spread.domain(copy.device()));
    }

    /// The copies that a chunk keeps. So a device that returns keeps its copy if that misses less than the one which was to replace it.
    private List<Copy> best(Chunk chunk, Layout layout) {
        var able = chunk.copies().stream().filter(copy -> mayStay(copy, chunk)).toList();
        // A fragment without a twin comes first, or its machine might keep two others and that index would have to be rebuilt.
        return layout.select(able.stream()
                .sorted(Comparator.<Copy, Boolean>comparing(chunk.leaving()::contains)
                        .thenComparingLong(copy -> able.stream().filter(copy::hasSameBytesAs).count())
                        .thenComparing(copy -> !map.isIn(copy)).thenComparingLong(copy -> -heldBlocks(copy, chunk))
                        .thenComparingLong(copy -> -room.domain(copy).projectedUnits()).thenComparingInt(copy -> spread.lot(copy, chunk)))
                .toList());
    }

    /// Adds the copies that the piece lacks, and lets the others go. What does not fit into one place is split off into the queue.
    private void mend(Piece piece, Deque<Piece> queue) {
        if (piece.chunk.copies().isEmpty()) {
            return;
        }
        var layout = layout(piece.chunk);
        var kept = best(piece.chunk, layout);
        piece.rebuilt = !piece.free && piece.chunk.copies().stream().anyMatch(this::isLost);
        boolean waits = false;
        // If the other machines are full, writers have only such pieces, so these keep their places even with too few copies.
        boolean mayGo = piece.spare && !((piece.reserved || defersRebuild) && awaitsReturn(piece) && Copy.areDecodable(kept));
        int wanted = layout.copies() - deferredCopies(piece);
        while (kept.size() < wanted) {
            var taken = kept.stream().map(Copy::device).toList();
            long units = Room.units(piece.chunk, layout.k());
            var domain = room.domains().stream().filter(one -> one.freeUnits > 0 && layout.admits(one.nr(), taken)).max(
                    Comparator.<Domain>comparingInt(one -> -layout.neighbours(one.nr(), taken)).thenComparingLong(Domain::projectedUnits));
            if (domain.isEmpty()) {
                waits = !allIn || (!mayGo && reclaim(layout, taken, units, other -> mayDisplace(piece, other)).isPresent());
                break;
            }
            var device = room.deviceIn(domain.get(), units, taken);
            draft.shorten(piece, layout.k(), device.free().longestRun()).ifPresent(queue::addFirst);
            kept.add(draft.addCopy(piece, device, layout.k(), layout.freeIndex(kept, draft.random)));
        }
        boolean enough = kept.size() == layout.copies() || (!waits && kept.size() >= layout.required());
        lacksRoom |= !enough && !waits && !piece.spare;
        if (piece.free && enough
                && Copy.areDecodable(kept.stream().filter(copy -> map.isIn(copy) && !map.missesAny(copy, piece.chunk.blocks())).toList())) {
            draft.set(piece, piece.chunk.copies().stream().filter(kept::contains).toList(), List.of());
        } else if (mayGo && !enough && !waits) {
            draft.unplace(piece);
        } else {
            abandon(piece);
            draft.set(piece, piece.chunk.copies(), leaving(piece, layout, kept, enough));
        }
    }

    private boolean mayDisplace(Piece piece, Piece spare) {
        return piece.spare ? !isRegular(spare.chunk) : !spare.reserved || !awaitsReturn(piece);
    }

    /// A lost copy stays until it has been replaced in full, because its device may return. One that an operator has removed does not.
    private List<Copy> leaving(Piece piece, Layout layout, List<Copy> kept, boolean enough) {
        var others = piece.chunk.copies().stream().filter(copy -> !kept.contains(copy)).toList();
        Predicate<Copy> lost = this::isLost;
        Predicate<Copy> removed = copy -> map.device(copy.device()).getRemoving();
        if (!enough) {
            var dead = others.stream().filter(lost.and(copy -> leavesMap(map.device(copy.device())))).toList();
            return Copy.areDecodable(piece.chunk.copies().stream().filter(copy -> !dead.contains(copy)).toList()) ? dead : List.of();
        }
        boolean replaced = piece.added.isEmpty() && layout.protects(kept, layout.fatalDisks())
                && kept.stream().noneMatch(copy -> map.missesAny(copy, piece.chunk.blocks()));
        // Nothing is dropped while a copy that stays is out.
        return replaced || !others.stream().allMatch(lost.and(removed.negate())) ? others : List.of();
    }

    /// Drops the copies that an operator has given up by force. Other copies are declared to hold what only those had, so that readers
    /// get a checksum error instead of waiting for ever.
    private void abandon(Piece piece) {
        var blocks = piece.chunk.blocks();
        var rest = piece.chunk.copies().stream().filter(copy -> map.isIn(copy) || !map.device(copy.device()).getAbandoned()).toList();
        if (!Copy.areDecodable(rest) || rest.size() == piece.chunk.copies().size()) {
            return;
        }
        var orphans = map.heldByAny(rest.stream().filter(copy -> !piece.added.contains(copy)).toList(), blocks).outside(blocks);
        for (int i = 0; !orphans.isEmpty() && i < rest.size(); i++) {
            var copy = rest.get(i);
            // A missing fragment may still be right, as that of an old image. Only the checksum can choose among them.
            if (!Copy.areDecodable(rest.subList(0, i)) || (copy.isFragment() && map.isIn(copy) && !piece.added.contains(copy))) {
                change.addCleared(ChunkMap.message(copy, orphans));
            }
        }
        draft.set(piece, rest, List.of());
    }

    /// Has spare chunks give up their places in one of the other domains, for the next step.
    ///
    /// @return that domain; empty when there are none
    private Optional<Domain> reclaim(Layout layout, List<Integer> taken, long units, Predicate<Piece> allowed) {
        var found = room.domains().stream().filter(domain -> layout.admits(domain.nr(), taken) && spares.canReclaim(domain, allowed))
                .max(Comparator.<Domain>comparingLong(domain -> domain.droppedUnits).thenComparingInt(domain -> spares.in(domain).size()));
        found.ifPresent(domain -> {
            while (domain.droppedUnits < units && spares.has(domain, allowed)) {
                draft.unplace(spares.in(domain).removeFirst());
            }
            domain.droppedUnits = Math.max(0, domain.droppedUnits - units);
            waitsForRoom = true;
        });
        return found;
    }

    // ---- growth

    /// @return the new end of the space
    private long growMetadata(long blocksWanted) {
        var addresses = new Addresses(pools, Role.METADATA);
        long lacking = blocksWanted - pools.policy().metadataBlocks();
        boolean grows = true;
        while (grows && addresses.givenBlocks < lacking && !draft.isFull()) {
            grows = draft.addChunk(addresses, Domain::projectedUnits, 1);
        }
        var layout = spread.layout(Role.METADATA);
        for (long left = lacking - addresses.givenBlocks; left > 0 && !draft.isFull(); left -= chunkUnits) {
            var taken = apart(layout, domain -> !layout.doubles() && domain.freeUnits > 0);
            // A place that is given up in vain would go to data again, and so on for ever.
            var able = apart(layout, domain -> taken.contains(domain.nr()) || spares.canReclaim(domain, _ -> true));
            if (able.size() < (layout.doubles() ? 1 : layout.required())) {
                break;
            }
            for (int i = taken.size(); i < layout.required(); i++) {
                reclaim(layout, taken, chunkUnits, _ -> true).ifPresent(domain -> taken.add(domain.nr()));
            }
        }
        return addresses.end;
    }

    /// A device of as many of these domains as one chunk could lie in.
    private List<Integer> apart(Layout layout, Predicate<Domain> which) {
        var numbers = new ArrayList<Integer>();
        for (var domain : room.domains()) {
            if (which.test(domain) && layout.admits(domain.nr(), numbers)) {
                numbers.add(domain.nr());
            }
        }
        return numbers;
    }

    // ---- moves

    /// Moves copies of metadata within their machines, those in use first.
    private void gatherMetadata() {
        var preferred = spread.usable().stream().filter(device -> Spread.isForMetadata(device, map.devices(), map.policy()))
                .map(VolumeDevice::getNr).filter(nr -> room.device(nr) != null).toList();
        for (int nr : spread.layout(Role.METADATA).doubles() ? List.<Integer>of() : preferred) {
            long lackingUnits = 0;
            for (var piece : pieces.stream().filter(one -> one.chunk.space() == Role.METADATA && !one.changed && isRegular(one.chunk))
                    .sorted(Comparator.comparing(one -> one.free)).toList()) {
                var source = piece.chunk.copies().stream()
                        .filter(copy -> !preferred.contains(copy.device()) && mayMove(piece.chunk, copy, nr)).findFirst();
                if (source.isPresent() && !draft.isFull()) {
                    lackingUnits += moveWhatFits(piece, source.get(), room.device(nr));
                }
            }
            for (var piece : pieces.reversed()) {
                if (lackingUnits > 0 && piece.spare && !piece.changed && piece.chunk.space() == Role.DATA && piece.chunk.isOn(nr)
                        && !draft.isFull()) {
                    lackingUnits -= Room.units(piece.chunk, piece.chunk.widestK());
                    draft.unplace(piece);
                    waitsForRoom = true;
                }
            }
        }
    }

    private boolean mayMove(Chunk chunk, Copy source, int toNr) {
        return spread.machine(source.device()).equals(spread.machine(toNr)) && draft.mayMove(chunk, source, toNr);
    }

    /// @return the units that the device has no room for
    private long moveWhatFits(Piece piece, Copy source, Room.Device to) {
        if (to.free().isEmpty()) {
            return Room.units(piece.chunk, source.k());
        }
        // The next step moves the rest, and data must not take its room.
        waitsForRoom |= draft.shorten(piece, source.k(), to.free().longestRun()).isPresent();
        draft.moveCopy(piece, source, to);
        return 0;
    }
}
