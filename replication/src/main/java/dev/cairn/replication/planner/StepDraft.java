package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.VolumeDevice.Outdated;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The pieces that one step of [Placement] has changed so far. Each change keeps the account of the [Room].
@NullMarked
final class StepDraft {
    /// Bounds the size of an event.
    private static final int CHUNKS_MAX = 4096;

    final ChunkMap map;
    final Spread spread;
    final Room room;
    final Random random;
    final long chunkUnits;
    final Addresses dataAddresses;
    final List<Piece> changed = new ArrayList<>();
    /// The pieces that were handled and stay as they are.
    final List<Piece> unchanged = new ArrayList<>();
    final ChunkMapDelta.Builder change = ChunkMapDelta.newBuilder();
    /// Places were given up for the next step, so this one hands out no further room.
    boolean waitsForRoom;
    private final DropRule drops;
    private final long growthBytesMax;
    private final int handledMax;

    /// @param growthBytesMax of the space of data
    StepDraft(ChunkMap map, SpacePools pools, Spread spread, long growthBytesMax, int handledMax) {
        this.handledMax = handledMax;
        this.growthBytesMax = growthBytesMax;
        this.map = map;
        this.spread = spread;
        drops = new DropRule(map, spread.unixSeconds);
        random = new Random(map.version());
        room = new Room(map, spread, random);
        chunkUnits = spread.chunkBytes() / Room.UNIT_BYTES;
        dataAddresses = new Addresses(pools, Role.DATA);
    }

    boolean isFull() {
        return changed.size() >= CHUNKS_MAX || changed.size() + unchanged.size() >= handledMax;
    }

    private void set(Piece piece, List<Copy> copies, List<Copy> leaving) {
        var after = piece.chunk.with(copies, leaving);
        if (!after.equals(piece.chunk)) {
            room.changed(piece.chunk, after);
            piece.chunk = after;
            touch(piece);
        }
    }

    /// A free piece gives up its places.
    void unplace(Piece piece) {
        retire(piece, piece.chunk.copies());
    }

    private void touch(Piece piece) {
        if (!piece.changed) {
            piece.changed = true;
            changed.add(piece);
        }
    }

    Copy addCopy(Piece piece, Room.Device device, int k, int index) {
        var copy = room.take(device, piece.chunk, k, index);
        piece.added = Stream.concat(piece.added.stream(), Stream.of(copy)).toList();
        set(piece, Stream.concat(piece.chunk.copies().stream(), Stream.of(copy)).toList(), piece.chunk.leaving());
        return copy;
    }

    void addCopies(Piece piece, Layout layout, List<Room.Device> devices) {
        devices.forEach(device -> addCopy(piece, device, layout.k(), layout.freeIndex(piece.chunk.copies(), List.of(), random)));
    }

    /// The copies of a free piece go at once, and the others when those that stay are complete.
    void retire(Piece piece, List<Copy> copies) {
        if (piece.free) {
            set(piece, piece.chunk.copies().stream().filter(copy -> !copies.contains(copy)).toList(), List.of());
        } else {
            markLeaving(piece, copies);
        }
    }

    /// Of the copies, those leave that the [DropRule] can do without. A former code leaves whole, since repair cannot fill a part of
    /// it. The rule still holds its drop back.
    void markLeaving(Piece piece, List<Copy> copies) {
        var chunk = piece.chunk;
        var dispensable = drops.dispensable(chunk, copies);
        var others = chunk.copies().stream().filter(copy -> !copies.contains(copy)).toList();
        set(piece, chunk.copies(), copies.stream().filter(copy -> dispensable.contains(copy)
                || (Copy.areDecodable(others) && others.stream().noneMatch(other -> other.k() == copy.k()))).toList());
        // A move that is taken back leaves its new copies behind.
        piece.suspect |= !piece.free && !chunk.leaving().isEmpty() && piece.chunk.leaving().isEmpty();
    }

    /// Drops the copies that an operator has given up by force. Other copies are declared to hold what only those had, so that readers
    /// get a checksum error instead of waiting for ever.
    void abandon(Piece piece) {
        var abandoned = drops.abandoned(piece.chunk);
        if (abandoned.isEmpty()) {
            return;
        }
        var blocks = piece.chunk.blocks();
        var rest = piece.chunk.copies().stream().filter(Predicate.not(abandoned::contains)).toList();
        if (!Copy.areDecodable(rest)) {
            return;
        }
        var orphans = map.heldByAny(rest.stream().filter(copy -> !piece.added.contains(copy)).toList(), blocks).outside(blocks);
        var holders = new ArrayList<>(rest.stream().filter(copy -> !orphans.isEmpty() && mayBeRight(piece, copy)).toList());
        for (var copy : rest) {
            if (!orphans.isEmpty() && !Copy.areDecodable(holders) && !holders.contains(copy)) {
                holders.add(copy);
            }
        }
        holders.forEach(copy -> change.addCleared(ChunkMap.message(copy, orphans)));
        piece.suspect |= !piece.free && (!orphans.isEmpty() || !piece.chunk.leaving().isEmpty());
        set(piece, rest, List.of());
    }

    /// Repair must not overwrite such a copy from another one that also misses the block. Only the checksum can choose among them.
    private boolean mayBeRight(Piece piece, Copy copy) {
        return !piece.added.contains(copy)
                && (map.device(copy.device()).getOutdated() != Outdated.CURRENT || (copy.isFragment() && map.isIn(copy)));
    }

    void moveCopy(Piece piece, Copy source, Room.Device to) {
        addCopy(piece, to, source.k(), source.index());
        retire(piece, List.of(source));
    }

    /// Moves all copies of the piece within their devices, to the places of the blocks at this distance.
    void shiftCopies(Piece piece, long distanceBlocks) {
        var former = piece.chunk.copies();
        piece.added = former.stream().map(copy ->
                new Copy(copy.space(), copy.device(), copy.shiftBytes() + copy.bytes(distanceBlocks), copy.k(), copy.index())).toList();
        set(piece, Stream.concat(former.stream(), piece.added.stream()).toList(), List.of());
        retire(piece, former);
    }

    /// Whether the other copies of the chunk let the source move to this device, and none of them awaits repair.
    boolean mayMove(Chunk chunk, Copy source, int toNr) {
        var others = chunk.copies().stream().filter(copy -> !copy.equals(source)).map(Copy::device).toList();
        return spread.layout(chunk.space(), source.k()).admits(toNr, others)
                && chunk.copies().stream().noneMatch(copy -> map.missesAny(copy, chunk.blocks()));
    }

    /// Cuts the piece so that a copy with this k takes at most so many units, and returns the rest if there is one.
    Optional<Piece> shorten(Piece piece, int k, long unitsMax) {
        var chunk = piece.chunk;
        if (Room.units(chunk, k) <= unitsMax) {
            return Optional.empty();
        }
        // No cut goes through a sector of a fragment.
        int alignment = Math.max(k, chunk.widestK());
        long cut = chunk.blocks().start() / alignment * alignment + Room.blocks(chunk.space(), unitsMax * k);
        var rest = new Piece(chunk.part(cut, chunk.blocks().end()), piece.free);
        rest.spare = piece.spare;
        rest.reserved = piece.reserved;
        rest.added = piece.added;
        if (piece.changed) {
            touch(rest);
        }
        piece.chunk = chunk.part(chunk.blocks().start(), cut);
        return Optional.of(rest);
    }

    /// The devices for all copies of a chunk, and the length that each of them has room for.
    record Places(List<Room.Device> devices, long units) {}

    /// @param roomUnits see [Room#domainsFor]
    Optional<Places> findPlaces(Layout layout, ToLongFunction<Domain> roomUnits, long unitsMin, long unitsMax) {
        var domains = new ArrayList<>(room.domainsFor(layout, roomUnits, unitsMin, unitsMax));
        domains.removeIf(domain -> !domain.fits(unitsMin));
        if (layout.doubles() && domains.size() == 1) {
            domains.add(domains.getFirst());
        }
        if (domains.size() < layout.required()) {
            return Optional.empty();
        }
        var devices = new ArrayList<Room.Device>();
        long units = unitsMax;
        for (var domain : domains) {
            var device = room.deviceIn(domain, units, devices.stream().map(Room.Device::nr).toList());
            boolean twice = devices.stream().anyMatch(other -> other.nr() == device.nr());
            units = Math.min(units, twice ? Room.unitsTwice(device) : device.free().longestRun());
            devices.add(device);
        }
        return units > 0 ? Optional.of(new Places(devices, units)) : Optional.empty();
    }

    /// @return false when there is no room
    boolean addChunk(Addresses addresses, ToLongFunction<Domain> roomUnits, long unitsMin) {
        var space = addresses.space;
        var layout = spread.layout(space);
        long unitsMax = space == Role.METADATA ? chunkUnits : Math.min(chunkUnits, growthUnitsLeft(layout));
        var found = unitsMax < unitsMin ? Optional.<Places>empty() : findPlaces(layout, roomUnits, unitsMin, unitsMax);
        found.ifPresent(places -> {
            var blocks = addresses.take(Room.blocks(space, places.units * layout.k()), layout.k());
            addCopies(new Piece(new Chunk(space, blocks, List.of(), List.of()), true), layout, places.devices);
        });
        return found.isPresent();
    }

    /// Makes new chunks of data from the remaining room.
    void growData(ToLongFunction<Domain> roomUnits) {
        boolean grows = true;
        while (grows && !isFull()) {
            grows = addChunk(dataAddresses, roomUnits, Math.ceilDiv(chunkUnits, 16));
        }
    }

    /// Gaps that were cut out, and short pieces that have moved away, leave places that are too short for an ordinary chunk.
    /// Makes short chunks from those places, until less than a quarter of a chunk is left.
    void growDataInShortPlaces() {
        var layout = spread.layout(Role.DATA);
        long countLeft = Gaps.shortChunksMax(map);
        while (countLeft-- > 0 && !isFull()
                && Math.min(growthUnitsLeft(layout), layout.longestCopy(room.measure(domain -> domain.freeUnits))) >= chunkUnits / 4) {
            if (!addChunk(dataAddresses, domain -> domain.freeUnits, 1)) {
                return;
            }
        }
    }

    private long growthUnitsLeft(Layout layout) {
        return (growthBytesMax - dataAddresses.givenBlocks * Role.DATA.blockBytes()) / layout.k() / Room.UNIT_BYTES;
    }
}
