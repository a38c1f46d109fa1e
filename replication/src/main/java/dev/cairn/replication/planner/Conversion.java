package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Code;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.NullMarked;

/// Gives chunks of another code the copies of the policy's code, during one step of [Placement]. The former copies leave.
///
/// A chunk needs room for both codes until the new one is verified. So the conversion goes in **rounds**, which take half of the free
/// room and leave the other half to writers. The map is its only stored state.
@NullMarked
public final class Conversion {
    /// A round begins when the last one holds less than this part of the free room, so an unreadable chunk stops no other one.
    private static final int STRAGGLERS_PART = 8;
    /// More and smaller rounds would cut the map into crumbs. A conversion that makes room needs no limit, because its rounds grow.
    private static final int ROUNDS_MAX = 256;
    /// A round that finds less than this part of its room first takes the places of spare pieces.
    private static final int CRAWL_PART = 8;

    private final StepDraft draft;
    private final PlanningPass pass;
    private final Room room;
    private final Layout layout;
    private final List<Piece> pieces;
    private final Predicate<Chunk> isRegular;
    private final List<Piece> pending;
    /// Metadata beyond its share comes first, and then data of a former code. Among equals the highest address does.
    private final List<Piece> spares;
    /// The room that the new code cannot use, because some machines or disks are too large for the others.
    private final long idleUnits;

    Conversion(StepDraft draft, PlanningPass pass, List<Piece> all, Predicate<Chunk> isRegular) {
        this.draft = draft;
        this.pass = pass;
        this.isRegular = isRegular;
        room = draft.room;
        layout = draft.spread.layout(Role.DATA);
        pieces = all.stream().filter(piece -> piece.chunk.space() == Role.DATA).toList();
        pending = pieces.stream().filter(piece -> piece.chunk.hasOtherCodeThan(layout.k()) && !piece.changed
                && piece.chunk.leaving().isEmpty() && piece.chunk.copies().stream().noneMatch(copy -> copy.k() == layout.k())).toList();
        spares = all.reversed().stream().filter(piece -> piece.spare && !piece.changed)
                .sorted(Comparator.<Piece, Role>comparing(piece -> piece.chunk.space())
                        .thenComparing(piece -> !piece.chunk.hasOtherCodeThan(layout.k()))).toList();
        idleUnits = Layout.total(room.measure(domain -> domain.sizeUnits)) - placeableUnits(domain -> domain.sizeUnits);
    }

    /// About how many rounds a volume with so much used and free data needs from one code to the other.
    public static int rounds(Code from, Code to, long usedBytes, long freeBytes) {
        double growth = (double) to.width() * from.k() / (to.k() * from.width());
        double roomBytes = (double) freeBytes;
        int rounds = 1;
        for (double leftBytes = (double) usedBytes; leftBytes > roomBytes / 2 / growth && rounds < ROUNDS_MAX; rounds++) {
            double convertedBytes = roomBytes / 2 / growth;
            leftBytes -= convertedBytes;
            roomBytes += convertedBytes * (1 - growth);
        }
        return rounds;
    }

    /// The sizes of the data space if the present round ended now and no other one began, and at the conversion's end.
    public record Sizes(long afterRoundBytes, long finalBytes) {}

    /// Empty when no conversion is under way.
    public static Optional<Sizes> sizes(ChunkMap map, SpacePools pools, long nowSeconds) {
        var spread = new Spread(map.devices(), map.policy(), nowSeconds);
        var layout = spread.layout(Role.DATA);
        var mixed = map.chunks(Role.DATA, new Extent(0, pools.end(Role.DATA))).stream()
                .filter(chunk -> chunk.hasOtherCodeThan(layout.k())).toList();
        if (mixed.isEmpty() || spread.usable().isEmpty()) {
            return Optional.empty();
        }
        long finalBytes = Placement.dataCapacityBytes(pools, spread);
        long sizeBytes = finalBytes;
        for (var chunk : mixed) {
            if (chunk.copies().stream().noneMatch(copy -> copy.k() == layout.k())) {
                // A later round converts this chunk. Until then it takes the room of so many bytes in the new code.
                sizeBytes += chunk.bytes() - Room.units(chunk, chunk.staying()) * Room.UNIT_BYTES * layout.k() / layout.copies();
            }
        }
        long limitBytes = RebuildRoom.dataLimitBytes(map.devices(), map.policy(), pools).orElse(Long.MAX_VALUE);
        return Optional.of(new Sizes(Math.min(sizeBytes, limitBytes), Math.min(finalBytes, limitBytes)));
    }

    /// The part of this room that the new code can fill as it is.
    private long placeableUnits(ToLongFunction<Domain> units) {
        return layout.longestCopy(room.measure(units)) * layout.copies();
    }

    /// The part of this room that the new code can fill after moves.
    private long usefulUnits(ToLongFunction<Domain> units) {
        return Math.max(placeableUnits(units), Layout.total(room.measure(units)) - idleUnits);
    }

    private static long units(List<Piece> pieces) {
        return pieces.stream().mapToLong(piece -> Room.units(piece.chunk, piece.chunk.copies())).sum();
    }

    /// @param freeBytes of data, in the whole volume
    /// @return false when the conversion stands still for lack of room
    boolean advance(long freeBytes) {
        if (pass.roundUnitsLeft.isPresent()) {
            convert(pass.roundUnitsLeft.getAsLong());
            return true;
        }
        if (pending.isEmpty()) {
            draft.growData(Domain::projectedUnits);
            return true;
        }
        long gapUnits = (freeBytes - spares.stream().filter(piece -> piece.chunk.space() == Role.DATA)
                .mapToLong(piece -> piece.chunk.bytes()).sum()) / Room.UNIT_BYTES;
        long availableUnits = usefulUnits(domain -> domain.freeUnits) + units(spares);
        long busyUnits = Layout.total(room.measure(domain -> domain.comingUnits));
        long roundUnits = Math.min(availableUnits, (availableUnits + gapUnits - busyUnits) / 2);
        if (busyUnits * STRAGGLERS_PART > availableUnits) {
            return true;
        }
        long neededUnits = pending.stream().mapToLong(piece -> Room.units(piece.chunk, layout.k())).sum() * layout.copies();
        if (roundUnits < neededUnits / ROUNDS_MAX && neededUnits >= units(pending) - units(pending) / 16) {
            draft.growData(Domain::projectedUnits);
            return busyUnits > 0;
        }
        if (pending.stream().anyMatch(piece -> piece.spare)) {
            // Writers soon get the new code, in chunks of its own length.
            draft.growData(domain -> domain.freeUnits);
        }
        if (!draft.isFull() && !reclaim(roundUnits, neededUnits) && !evenOut()
                && (busyUnits > 0 || !wouldCrawl(Math.min(roundUnits, neededUnits)))) {
            convert(Math.max(1, roundUnits / layout.copies()));
        }
        if (busyUnits == 0 && draft.changed.isEmpty() && placeableWithSparesUnits() > 0) {
            // The free room only looks useful, as when metadata fills some of the disks.
            unplaceSpares(Math.ceilDiv(units(spares), 2));
        }
        return busyUnits > 0 || !draft.changed.isEmpty();
    }

    /// Whether the round would be tiny, because the free room lies on one machine and spare pieces hold that of the others.
    private boolean wouldCrawl(long wantedUnits) {
        return placeableUnits(domain -> domain.freeUnits) < Math.min(wantedUnits, placeableWithSparesUnits()) / CRAWL_PART;
    }

    private long placeableWithSparesUnits() {
        var spareUnits = new HashMap<Domain, Long>();
        spares.forEach(piece -> piece.chunk.copies()
                .forEach(copy -> spareUnits.merge(room.domain(copy), Room.units(piece.chunk, copy.k()), Long::sum)));
        return placeableUnits(domain -> domain.freeUnits + spareUnits.getOrDefault(domain, 0L));
    }

    /// Has spare pieces give up their places for the next step, and returns whether any did.
    private boolean reclaim(long roundUnits, long neededUnits) {
        long lackingUnits = roundUnits - usefulUnits(domain -> domain.freeUnits);
        if (lackingUnits <= roundUnits / 4 || placeableUnits(domain -> domain.freeUnits) >= neededUnits) {
            return false;
        }
        unplaceSpares(lackingUnits);
        return !spares.isEmpty();
    }

    private void unplaceSpares(long units) {
        long lackingUnits = units;
        for (var piece : spares) {
            if (lackingUnits > 0 && !draft.isFull()) {
                var _ = draft.shorten(piece, piece.chunk.widestK(), Math.ceilDiv(lackingUnits, piece.chunk.copies().size()));
                lackingUnits -= Room.units(piece.chunk, piece.chunk.copies());
                draft.unplace(piece);
            }
        }
    }

    /// A writer fills its own machine first, so the room may lie on too few machines or disks. Returns whether copies move for that.
    private boolean evenOut() {
        long usefulUnits = usefulUnits(Domain::projectedUnits);
        int before = draft.changed.size();
        if (placeableUnits(Domain::projectedUnits) <= usefulUnits / 4) {
            long units = usefulUnits > 0 ? usefulUnits : Layout.total(room.measure(Domain::projectedUnits));
            new Rebalancing(draft, units / layout.copies()).moveParts(pieces, isRegular);
        }
        return draft.changed.size() > before;
    }

    /// Takes the pieces from the domains with the least room, so that the next round finds room everywhere.
    ///
    /// @param copyUnits the length of each new copy, over all pieces
    private void convert(long copyUnits) {
        var queues = new LinkedHashMap<Domain, Deque<Piece>>();
        pending.reversed().forEach(piece -> enqueue(queues, piece));
        long leftUnits = copyUnits;
        while (leftUnits > 0 && !queues.isEmpty() && !draft.isFull()) {
            var fullest = Collections.min(queues.entrySet(), Comparator.comparingLong(entry -> entry.getKey().projectedUnits()));
            var piece = fullest.getValue().poll();
            if (piece == null) {
                queues.remove(fullest.getKey());
            } else if (!piece.changed) {
                long units = Math.min(leftUnits, Room.units(piece.chunk, layout.k()));
                var places = draft.findPlaces(layout, domain -> domain.freeUnits, units, units)
                        .or(() -> draft.findPlaces(layout, domain -> domain.freeUnits, 1, units));
                if (places.isEmpty()) {
                    break;
                }
                draft.shorten(piece, layout.k(), places.get().units()).ifPresent(rest -> enqueue(queues, rest));
                var former = piece.chunk.copies();
                draft.addCopies(piece, layout, places.get().devices());
                draft.retire(piece, former);
                leftUnits -= places.get().units();
                pass.roundUnitsLeft = OptionalLong.of(leftUnits);
            }
        }
        if (pass.roundUnitsLeft.isPresent()) {
            draft.growData(domain -> domain.freeUnits);
        }
    }

    private void enqueue(Map<Domain, Deque<Piece>> queues, Piece piece) {
        piece.chunk.copies().forEach(copy -> queues.computeIfAbsent(room.domain(copy), _ -> new ArrayDeque<>()).addFirst(piece));
    }
}
