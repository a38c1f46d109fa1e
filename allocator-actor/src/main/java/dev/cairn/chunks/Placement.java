package dev.cairn.chunks;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.chunks.Room.Domain;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.VolumeDevice;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Plans where chunks lie on owned devices, one step of the map at a time. The same state gives the same step. In this order it
///
/// 1. gives each chunk its copies, the least protected first. When room is lacking, **spare** chunks give up their places: those are
///    wholly free, and not needed for the share of metadata;
/// 2. grows the metadata to its share, and moves it to the devices that are preferred for it, both also at the cost of spare chunks;
/// 3. moves copies to a domain whose room could otherwise not be used, because the others have none for the further copies;
/// 4. makes new chunks of data from the remaining room.
///
/// The rebuild of devices that may return must not stop the writers. It leaves them a reserve, and is **deferred** if it cannot finish.
///
/// It comes to rest, because each move lessens the room that cannot be used, and only a lack of copies or metadata takes a place back.
public final class Placement {
    /// Bounds the size of an event.
    private static final int STEP_CHUNKS_MAX = 4096;

    /// Gaps are cut out of chunks only up to so many pieces, because the whole map travels in one message.
    private static final int PIECES_MAX = 200_000;
    /// @param change      the places of dropped copies have to be free when it is applied
    /// @param metadataEnd the spaces have to grow to these ends first
    /// @param unfinished  a later step may find more to do, when copies have been filled or blocks have been freed
    /// @param lacksRoom   some chunk in use cannot get its copies
    /// @param rebuildShortfallBytes the room that the rebuild of devices that may return lacks beside the writers' reserve
    public record Step(ChunkMapDelta change, long metadataEnd, long dataEnd, boolean unfinished, boolean lacksRoom,
            long rebuildShortfallBytes) {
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
    private final Random random;
    private final List<Piece> pieces = new ArrayList<>();
    private final List<Piece> changed = new ArrayList<>();
    private final Spares spares;
    private final ChunkMapDelta.Builder change = ChunkMapDelta.newBuilder();
    /// While a device is out and not yet lost, nobody knows how much room there is. The size of the volume stays as it is then.
    private final boolean allIn;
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
        random = new Random(map.version());
        allIn = spread.usable().stream().noneMatch(VolumeDevice::getOut);
        for (var space : Role.values()) {
            map.chunks(space).forEach(this::cut);
        }
        spares = new Spares(pieces, pools, this::isRegular);
        spares.mark(metadataBlocksWanted());
    }

    public static Step plan(ChunkMap map, SpacePools pools, long unixSeconds) {
        var spread = new Spread(map.devices(), map.policy(), unixSeconds);
        if (spread.usable().isEmpty()) {
            return new Step(ChunkMapDelta.getDefaultInstance(), pools.end(Role.METADATA), pools.end(Role.DATA), false, false, 0);
        }
        return fitting(map, pools, spread).step();
    }

    /// How much room the usable devices of `spread` lack for the copies of all chunks that are not spare. 0 when they fit.
    public static long shortfallBytes(ChunkMap map, SpacePools pools, Spread spread) {
        return fitting(map, pools, spread).shortfallBytes();
    }

    /// Plans with whole chunks if their copies fit. Otherwise the gaps in them give up their places too, but no shorter ones than needed.
    private static Placement fitting(ChunkMap map, SpacePools pools, Spread spread) {
        var whole = new Placement(map, pools, spread, Long.MAX_VALUE);
        long takenBytes = map.chunks(Role.DATA).stream().mapToLong(Chunk::bytes).sum() - pools.dataFree().blocks() * Role.DATA.blockBytes();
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
        long metadata = neededBytes(Role.METADATA);
        long metadataEach = spread.doubles(Role.METADATA) ? 2 * metadata : metadata;
        long dataCopies = data * spread.copies(Role.DATA);
        long metadataCopies = Math.min(metadata * spread.copies(Role.METADATA), spread.roomBytes(metadataEach));
        return Math.max(Math.max(0, metadata * spread.copiesRequired(Role.METADATA) - metadataCopies),
                Math.max(dataCopies - spread.roomBytes(data), dataCopies + metadataCopies - spread.roomBytes(data + metadataEach)));
    }

    /// Whether the metadata has outgrown the share that it has. Costs nothing.
    public static boolean isMetadataTight(SpacePools pools) {
        return 3 * pools.metadataUsedBlocks() > pools.policy().metadataBlocks();
    }

    /// The map gets a cut only where a piece changes.
    private void cut(Chunk chunk) {
        long blocksMax = Room.blocks(chunk.space(), chunkUnits);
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
        long unit = Room.blocks(Role.DATA, 1);
        long start = chunk.blocks().start();
        long end = chunk.blocks().end();
        var gap = pools.dataFree().firstFit(gapUnits * unit, start);
        while (gap != null && gap.start() < end && pieces.size() < PIECES_MAX) {
            long from = start + Math.ceilDiv(gap.start() - start, unit) * unit;
            long to = start + (Math.min(gap.end(), end) - start) / unit * unit;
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
    private long metadataBlocksWanted() {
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

    /// What was written since the device went out is not deferred, because the device has no copy of it to bring back.
    private boolean isDeferred(Piece piece) {
        return defersRebuild && !piece.free && awaitsReturn(piece)
                && piece.chunk.copies().stream().anyMatch(copy -> isLost(copy) && !map.missesAny(copy, piece.chunk.blocks()));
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
        room = new Room(map, spread, random);
        removeEmptyDevices();
        var irregular = pieces.stream().filter(piece -> !isRegular(piece.chunk)).toList();
        spares.enqueue(room);
        var queue = new ArrayDeque<>(irregular.stream().sorted(Comparator.comparingInt(this::rank)).toList());
        while (!queue.isEmpty() && !isFull()) {
            mend(queue.removeFirst(), queue);
        }
        long metadataEnd = pools.end(Role.METADATA);
        long dataEnd = pools.end(Role.DATA);
        if (allIn && !waitsForRoom) {
            metadataEnd = growMetadata();
            gatherMetadata();
        }
        if (allIn && !waitsForRoom && spread.copies(Role.DATA) == spread.domainsWanted(Role.DATA)) {
            balance();
            var addresses = new Addresses(pools, Role.DATA);
            boolean grows = true;
            while (grows && !isFull()) {
                grows = addChunk(addresses, Math.ceilDiv(chunkUnits, 16));
            }
            dataEnd = addresses.end;
        }
        for (var piece : changed) {
            change.addChunks(piece.chunk.toMessage());
            if (!piece.free) {
                piece.added.forEach(copy -> change.addMissed(ChunkMap.message(copy, List.of(piece.chunk.blocks()))));
            }
        }
        markUnverified();
        boolean unfinished = lacksRoom || map.devices().stream().anyMatch(Placement::leavesMap)
                || irregular.stream().anyMatch(piece -> piece.chunk.copies().size() > spread.copies(piece.chunk.space()));
        return new Step(change.build(), metadataEnd, dataEnd, unfinished, lacksRoom, lacksRoom ? rebuildShortfallBytes : 0);
    }

    /// Repair copies without checksums. So a new copy has to be verified, and so has each one that stays while another one leaves.
    private void markUnverified() {
        var marked = new TreeMap<Integer, VolumeDevice>();
        for (var piece : changed) {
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

    private boolean isFull() {
        return changed.size() >= STEP_CHUNKS_MAX;
    }

    private void set(Piece piece, List<Copy> copies, List<Copy> leaving) {
        var after = piece.chunk.with(copies, leaving);
        if (!after.equals(piece.chunk)) {
            room.changed(piece.chunk, after);
            piece.chunk = after;
            touch(piece);
        }
    }

    private void touch(Piece piece) {
        if (!piece.changed) {
            piece.changed = true;
            changed.add(piece);
        }
    }

    private void addCopy(Piece piece, Room.Device device) {
        var copy = room.take(device, piece.chunk);
        piece.added = Stream.concat(piece.added.stream(), Stream.of(copy)).toList();
        set(piece, Stream.concat(piece.chunk.copies().stream(), Stream.of(copy)).toList(), piece.chunk.leaving());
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

    private boolean isRegular(Chunk chunk) {
        var copies = chunk.copies();
        return chunk.leaving().isEmpty() && copies.size() == spread.copies(chunk.space())
                && copies.stream().allMatch(copy -> mayStay(copy, chunk))
                && (spread.doubles(chunk.space()) || spread.domains(copies) == copies.size());
    }

    /// The writers' reserve, then chunks in use by the domains that they have, then spare data, then spare metadata.
    private int rank(Piece piece) {
        if (piece.reserved) {
            return -1;
        }
        if (piece.spare) {
            return piece.chunk.space() == Role.DATA ? Integer.MAX_VALUE - 1 : Integer.MAX_VALUE;
        }
        return spread.domains(piece.chunk.copies().stream().filter(map::isIn).toList());
    }

    /// The copies that a chunk keeps. So a device that returns keeps its copy if that misses less than the one which was to replace it.
    private List<Copy> best(Chunk chunk) {
        var kept = new ArrayList<Copy>();
        chunk.copies().stream().filter(copy -> mayStay(copy, chunk))
                .sorted(Comparator.<Copy, Boolean>comparing(chunk.leaving()::contains).thenComparing(copy -> !map.isIn(copy))
                        .thenComparingLong(copy -> -Extent.blocks(map.held(copy, chunk.blocks())))
                        .thenComparingLong(copy -> -room.domain(copy).projectedUnits()).thenComparingInt(copy -> spread.lot(copy, chunk)))
                .forEach(copy -> {
                    if (kept.size() < spread.copies(chunk.space()) && (spread.doubles(chunk.space()) || spread.isApart(copy, kept))) {
                        kept.add(copy);
                    }
                });
        return kept;
    }

    /// Adds the copies that the piece lacks, and lets the others go. What does not fit into one place is split off into the queue.
    private void mend(Piece piece, Deque<Piece> queue) {
        if (piece.chunk.copies().isEmpty()) {
            return;
        }
        var space = piece.chunk.space();
        var kept = best(piece.chunk);
        piece.rebuilt = !piece.free && piece.chunk.copies().stream().anyMatch(this::isLost);
        boolean waits = false;
        // If the other machines are full, writers have only such pieces, so these keep their places even with too few copies.
        boolean mayGo = piece.spare && !((piece.reserved || defersRebuild) && awaitsReturn(piece) && !kept.isEmpty());
        int wanted = spread.copies(space) - (isDeferred(piece) ? 1 : 0);
        while (kept.size() < wanted) {
            var taken = takenBy(space, kept);
            var domain = room.domains().stream().filter(one -> !taken.contains(one) && one.freeUnits > 0)
                    .max(Comparator.comparingLong(Domain::projectedUnits));
            if (domain.isEmpty()) {
                waits = !allIn || (!mayGo && reclaim(taken, Room.units(piece.chunk), other -> mayDisplace(piece, other)));
                break;
            }
            var device = room.deviceIn(domain.get(), Room.units(piece.chunk), kept.stream().map(Copy::device).toList());
            if (device.free().longestRun() < Room.units(piece.chunk)) {
                queue.addFirst(splitOff(piece, device.free().longestRun()));
            }
            addCopy(piece, device);
            kept.add(piece.added.getLast());
        }
        boolean enough = kept.size() == spread.copies(space) || (!waits && kept.size() >= spread.copiesRequired(space));
        lacksRoom |= !enough && !waits && !piece.spare;
        if (piece.free && enough && kept.stream().anyMatch(copy -> map.isIn(copy) && !map.missesAny(copy, piece.chunk.blocks()))) {
            set(piece, piece.chunk.copies().stream().filter(kept::contains).toList(), List.of());
        } else if (mayGo && !enough && !waits) {
            set(piece, List.of(), List.of());
        } else {
            abandon(piece);
            set(piece, piece.chunk.copies(), leaving(piece, kept, enough));
        }
    }

    private boolean mayDisplace(Piece piece, Piece spare) {
        return piece.spare ? !isRegular(spare.chunk) : !spare.reserved || !awaitsReturn(piece);
    }

    /// The domains that cannot take another copy. A copy that is out has no room of its own, so its domain is found by name.
    private Set<Domain> takenBy(Role space, List<Copy> kept) {
        var taken = new HashSet<Domain>();
        if (!spread.doubles(space)) {
            kept.forEach(copy -> taken.add(room.domain(spread.domain(copy.device()))));
        }
        return taken;
    }

    private Piece splitOff(Piece piece, long unitsLeft) {
        var chunk = piece.chunk;
        long cut = chunk.blocks().start() + Room.blocks(chunk.space(), unitsLeft);
        var rest = new Piece(chunk.part(cut, chunk.blocks().end()), piece.free);
        rest.spare = piece.spare;
        rest.reserved = piece.reserved;
        rest.added = piece.added;
        if (piece.changed) {
            touch(rest);
        }
        piece.chunk = chunk.part(chunk.blocks().start(), cut);
        return rest;
    }

    /// A lost copy stays until it has been replaced in full, because its device may return. One that an operator has removed does not.
    private List<Copy> leaving(Piece piece, List<Copy> kept, boolean enough) {
        var others = piece.chunk.copies().stream().filter(copy -> !kept.contains(copy)).toList();
        Predicate<Copy> lost = this::isLost;
        Predicate<Copy> removed = copy -> map.device(copy.device()).getRemoving();
        if (!enough) {
            var dead = others.stream().filter(lost.and(copy -> leavesMap(map.device(copy.device())))).toList();
            return dead.size() < piece.chunk.copies().size() ? dead : List.of();
        }
        boolean replaced = piece.added.isEmpty() && spread.domains(kept) == spread.domainsWanted(piece.chunk.space())
                && kept.stream().noneMatch(copy -> map.missesAny(copy, piece.chunk.blocks()));
        // Nothing is dropped while a copy that stays is out.
        return replaced || !others.stream().allMatch(lost.and(removed.negate())) ? others : List.of();
    }

    /// Drops the copies that an operator has given up by force. Another copy is declared to hold what only those had, so that readers
    /// get a checksum error instead of waiting for ever.
    private void abandon(Piece piece) {
        var blocks = piece.chunk.blocks();
        var rest = piece.chunk.copies().stream().filter(copy -> map.isIn(copy) || !map.device(copy.device()).getAbandoned()).toList();
        if (rest.isEmpty() || rest.size() == piece.chunk.copies().size()) {
            return;
        }
        var orphans = map.heldByAny(rest.stream().filter(copy -> !piece.added.contains(copy)).toList(), blocks).outside(blocks);
        if (!orphans.isEmpty()) {
            change.addCleared(ChunkMap.message(rest.getFirst(), orphans));
        }
        set(piece, rest, List.of());
    }

    /// Has spare chunks give up their places in one of the other domains, for the next step.
    ///
    /// @return false when there are none
    private boolean reclaim(Set<Domain> taken, long units, Predicate<Piece> allowed) {
        var found = room.domains().stream().filter(domain -> !taken.contains(domain) && spares.canReclaim(domain, allowed))
                .max(Comparator.<Domain>comparingLong(domain -> domain.droppedUnits).thenComparingInt(domain -> spares.in(domain).size()));
        found.ifPresent(domain -> {
            while (domain.droppedUnits < units && spares.has(domain, allowed)) {
                set(spares.in(domain).removeFirst(), List.of(), List.of());
            }
            domain.droppedUnits = Math.max(0, domain.droppedUnits - units);
            taken.add(domain);
            waitsForRoom = true;
        });
        return found.isPresent();
    }

    // ---- growth

    private boolean addChunk(Addresses addresses, long unitsMin) {
        var space = addresses.space;
        var domains = new ArrayList<>(room.domainsFor(spread.copies(space), unitsMin, chunkUnits));
        domains.removeIf(domain -> !domain.fits(unitsMin));
        if (spread.doubles(space) && !domains.isEmpty()) {
            domains.add(domains.getFirst());
        }
        if (domains.size() < spread.copiesRequired(space)) {
            return false;
        }
        var devices = new ArrayList<Room.Device>();
        long units = chunkUnits;
        for (var domain : domains) {
            var device = room.deviceIn(domain, units, devices.stream().map(Room.Device::nr).toList());
            boolean twice = devices.stream().anyMatch(other -> other.nr() == device.nr());
            units = Math.min(units, twice ? Room.unitsTwice(device) : device.free().longestRun());
            devices.add(device);
        }
        if (units > 0) {
            var piece = new Piece(new Chunk(space, addresses.take(Room.blocks(space, units)), List.of(), List.of()), true);
            devices.forEach(device -> addCopy(piece, device));
        }
        return units > 0;
    }

    /// @return the new end of the space
    private long growMetadata() {
        var addresses = new Addresses(pools, Role.METADATA);
        long lacking = metadataBlocksWanted() - pools.policy().metadataBlocks();
        boolean grows = true;
        while (grows && addresses.givenBlocks < lacking && !isFull()) {
            grows = addChunk(addresses, 1);
        }
        boolean doubles = spread.doubles(Role.METADATA);
        int copies = spread.copiesRequired(Role.METADATA);
        for (long left = lacking - addresses.givenBlocks; left > 0 && !isFull(); left -= chunkUnits) {
            var taken = new HashSet<>(room.domains().stream().filter(domain -> !doubles && domain.freeUnits > 0).toList());
            // A place that is given up in vain would go to data again, and so on for ever.
            long able = room.domains().stream().filter(domain -> taken.contains(domain) || spares.canReclaim(domain, _ -> true)).count();
            if (able < (doubles ? 1 : copies)) {
                break;
            }
            for (int i = taken.size(); i < copies; i++) {
                reclaim(doubles ? new HashSet<>() : taken, chunkUnits, _ -> true);
            }
        }
        return addresses.end;
    }

    // ---- moves

    /// Moves copies of metadata within their machines, those in use first.
    private void gatherMetadata() {
        var preferred = spread.usable().stream().filter(device -> Spread.isForMetadata(device, map.devices(), map.policy()))
                .map(VolumeDevice::getNr).filter(nr -> room.device(nr) != null).toList();
        for (int nr : spread.doubles(Role.METADATA) ? List.<Integer>of() : preferred) {
            long lackingUnits = 0;
            for (var piece : pieces.stream().filter(one -> one.chunk.space() == Role.METADATA && !one.changed && isRegular(one.chunk))
                    .sorted(Comparator.comparing(one -> one.free)).toList()) {
                var source = piece.chunk.copies().stream()
                        .filter(copy -> !preferred.contains(copy.device()) && mayMove(piece.chunk, copy, nr)).findFirst();
                if (source.isPresent() && !isFull()) {
                    lackingUnits += moveWhatFits(piece, source.get(), room.device(nr));
                }
            }
            for (var piece : pieces.reversed()) {
                if (lackingUnits > 0 && piece.spare && !piece.changed && piece.chunk.space() == Role.DATA && piece.chunk.isOn(nr)
                        && !isFull()) {
                    lackingUnits -= Room.units(piece.chunk);
                    set(piece, List.of(), List.of());
                    waitsForRoom = true;
                }
            }
        }
    }

    private boolean mayMove(Chunk chunk, Copy source, int toNr) {
        return map.device(source.device()).getNodeId().equals(map.device(toNr).getNodeId())
                && chunk.copies().stream().allMatch(copy -> !map.missesAny(copy, chunk.blocks())
                        && (copy.equals(source) || !spread.domain(copy.device()).equals(spread.domain(toNr))));
    }

    /// @return the units that the device has no room for
    private long moveWhatFits(Piece piece, Copy source, Room.Device to) {
        if (to.free().isEmpty()) {
            return Room.units(piece.chunk);
        }
        if (to.free().longestRun() < Room.units(piece.chunk)) {
            // The next step moves the rest, and data must not take its room.
            splitOff(piece, to.free().longestRun());
            waitsForRoom = true;
        }
        moveCopy(piece, source, to);
        return 0;
    }

    private void moveCopy(Piece piece, Copy source, Room.Device to) {
        addCopy(piece, to);
        if (piece.free) {
            set(piece, piece.chunk.copies().stream().filter(copy -> !copy.equals(source)).toList(), List.of());
        } else {
            set(piece, piece.chunk.copies(), List.of(source));
        }
    }

    /// A domain takes chunks in use until it is as full as the others, then free ones, which cost nothing, and then any.
    private void balance() {
        long share = room.projectedUnits() / spread.copies(Role.DATA);
        var receivers = room.domains().stream().filter(domain -> domain.projectedUnits() > share).toList();
        if (receivers.isEmpty() || isFull()) {
            return;
        }
        var movable = new ArrayList<Piece>();
        for (var piece : pieces) {
            var chunk = piece.chunk;
            if (!piece.free) {
                chunk.staying().forEach(copy -> room.domain(copy).usedUnits += Room.units(chunk));
            }
            if (chunk.space() == Role.DATA && isRegular(chunk)
                    && chunk.copies().stream().noneMatch(copy -> map.missesAny(copy, chunk.blocks()))) {
                movable.add(piece);
            }
        }
        Collections.shuffle(movable, random);
        double fullness = (double) room.domains().stream().mapToLong(domain -> domain.usedUnits).sum()
                / room.domains().stream().mapToLong(domain -> domain.sizeUnits).sum();
        for (var to : receivers) {
            movable.stream().filter(piece -> !piece.free && to.usedUnits < fullness * to.sizeUnits)
                    .forEach(piece -> move(piece, to, share));
            movable.stream().filter(piece -> piece.free).forEach(piece -> move(piece, to, share));
            movable.forEach(piece -> move(piece, to, share));
        }
    }

    /// Moves one copy, if neither domain passes its share of the room by that.
    private void move(Piece piece, Domain to, long share) {
        long units = Room.units(piece.chunk);
        var copies = piece.chunk.copies();
        if (piece.changed || isFull() || to.projectedUnits() - units < share || copies.stream().anyMatch(copy -> room.domain(copy) == to)) {
            return;
        }
        var source = Collections.min(copies, Comparator.comparingLong(copy -> room.domain(copy).projectedUnits()));
        if (room.domain(source).projectedUnits() + units > share || !to.fits(units)) {
            return;
        }
        moveCopy(piece, source, room.deviceIn(to, units, List.of()));
        to.usedUnits += piece.free ? 0 : units;
    }
}
