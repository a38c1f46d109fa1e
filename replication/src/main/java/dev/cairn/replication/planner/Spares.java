package dev.cairn.replication.planner;

import dev.cairn.allocator.ReservePolicy;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The wholly free pieces that may give up their places during one step of [Placement], and the order in which they do.
@NullMarked
final class Spares {
    /// Of the data that the remaining devices can hold.
    static final int WRITERS_RESERVE_PERCENT = 2;

    private final List<Piece> pieces;
    private final SpacePools pools;
    private final Predicate<Chunk> isRegular;
    private final Map<Domain, Deque<Piece>> queues = new HashMap<>();

    /// @param isRegular whether a chunk has exactly the copies that it should have
    Spares(List<Piece> pieces, SpacePools pools, Predicate<Chunk> isRegular) {
        this.pieces = pieces;
        this.pools = pools;
        this.isRegular = isRegular;
    }

    void mark(long metadataBlocksWanted) {
        long metadata = pools.policy().metadataBlocks();
        long taken = metadata - pools.metadataAvail().blocks() - pools.metadataFreed().blocks();
        long excess = metadata - Math.max(metadataBlocksWanted, Math.max(ReservePolicy.METADATA_BLOCKS_MIN, 3 * taken));
        Piece firstOfData = null;
        for (var piece : pieces.reversed()) {
            if (piece.chunk.space() == Role.DATA) {
                piece.spare = piece.free;
                firstOfData = piece;
            } else if (piece.free && piece.chunk.blocks().count() <= excess) {
                piece.spare = true;
                excess -= piece.chunk.blocks().count();
            }
        }
        if (firstOfData != null) {
            // A space never becomes empty.
            firstOfData.spare = false;
        }
    }

    /// Unused blocks outside the spare pieces count towards the reserve, also those in a mount's share, because no rebuild takes them.
    ///
    /// @return the bytes of the reserved pieces
    long reserveForWriters(long dataCapacityBytes) {
        var candidates = pieces.stream().filter(piece -> piece.spare && piece.chunk.space() == Role.DATA)
                .sorted(Comparator.comparing(piece -> !isRegular.test(piece.chunk))).toList();
        long gapBytes = (pools.placedDataBlocks() - pools.usedDataBlocks(new Extent(0, pools.end(Role.DATA)))) * Role.DATA.blockBytes()
                - candidates.stream().mapToLong(piece -> piece.chunk.bytes()).sum();
        long wantedBytes = dataCapacityBytes / 100 * WRITERS_RESERVE_PERCENT - gapBytes;
        long reservedBytes = 0;
        for (var piece : candidates) {
            piece.reserved = reservedBytes < wantedBytes;
            reservedBytes += piece.reserved ? piece.chunk.bytes() : 0;
        }
        return reservedBytes;
    }

    /// Those that lack copies go first, and the reserved ones last. Among equals the highest address goes first.
    void enqueue(Room room) {
        var byRegularity = pieces.reversed().stream().filter(piece -> piece.spare)
                .collect(Collectors.partitioningBy(piece -> isRegular.test(piece.chunk)));
        Stream.concat(byRegularity.getOrDefault(false, List.of()).stream(), byRegularity.getOrDefault(true, List.of()).stream())
                .sorted(Comparator.comparing(piece -> piece.reserved)).forEach(piece -> piece.chunk.copies()
                        .forEach(copy -> in(room.domain(copy)).add(piece)));
    }

    /// Has spare chunks give up their places in one of the suitable domains, for the next step.
    ///
    /// @return that domain; empty when there are none
    Optional<Domain> reclaim(StepDraft draft, Predicate<Domain> suitable, long units, Predicate<Piece> allowed) {
        var found = draft.room.domains().stream().filter(domain -> canReclaim(domain, allowed) && suitable.test(domain))
                .max(Comparator.<Domain>comparingLong(domain -> domain.droppedUnits).thenComparingInt(domain -> in(domain).size()));
        found.ifPresent(domain -> {
            while (domain.droppedUnits < units && has(domain, allowed)) {
                draft.unplace(in(domain).removeFirst());
            }
            domain.droppedUnits = Math.max(0, domain.droppedUnits - units);
            draft.waitsForRoom = true;
        });
        return found;
    }

    boolean canReclaim(Domain domain, Predicate<Piece> allowed) {
        return domain.droppedUnits > 0 || has(domain, allowed);
    }

    boolean has(Domain domain, Predicate<Piece> allowed) {
        var next = in(domain).peekFirst();
        return next != null && allowed.test(next);
    }

    Deque<Piece> in(Domain domain) {
        var queue = queues.computeIfAbsent(domain, _ -> new ArrayDeque<>());
        while (!queue.isEmpty() && (queue.getFirst().changed || queue.getFirst().chunk.copies().isEmpty())) {
            queue.removeFirst();
        }
        return queue;
    }
}
