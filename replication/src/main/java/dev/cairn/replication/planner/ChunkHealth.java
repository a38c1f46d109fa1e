package dev.cairn.replication.planner;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Removal;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.IdentityHashMap;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Classifies chunks by the places of their copies. Filling the copies is the business of repair.
@NullMarked
final class ChunkHealth {
    /// The first state that applies counts.
    enum State {
        /// The copies on devices that are not lost give no block back.
        UNREADABLE,
        /// They give less protection than the policy wants.
        DEGRADED,
        /// They give that protection, but some have to move.
        MISPLACED,
        /// The chunk has all its copies in good places, and further ones.
        SURPLUS,
        HEALTHY
    }

    private record Ranked(Copy copy, boolean leaving, int twins, boolean out, long heldBlocks, long roomUnits) {}

    private static final Comparator<Ranked> BEST_FIRST = Comparator.comparing(Ranked::leaving).thenComparingInt(Ranked::twins)
            .thenComparing(Ranked::out).thenComparingLong(one -> -one.heldBlocks).thenComparingLong(one -> -one.roomUnits);

    /// Some chunk of data has another code than the policy's.
    final boolean converts;
    private final ChunkMap map;
    private final Spread spread;
    /// A step asks several times for each chunk.
    private final IdentityHashMap<Chunk, Boolean> regularity;

    ChunkHealth(ChunkMap map, Spread spread) {
        this.map = map;
        this.spread = spread;
        regularity = new IdentityHashMap<>(map.chunkCount());
        converts = map.chunks(Role.DATA).stream().anyMatch(chunk -> chunk.hasOtherCodeThan(spread.layout(Role.DATA).k()));
    }

    /// @param kept the chunk's [best][#best] copies
    State state(Chunk chunk, List<Copy> kept) {
        var layout = layout(chunk);
        var present = present(chunk);
        if (!Copy.areDecodable(present)) {
            return State.UNREADABLE;
        }
        if (!layout.protects(present, layout.fatalDisks())) {
            return State.DEGRADED;
        }
        if (kept.size() < layout.copies()) {
            return State.MISPLACED;
        }
        return kept.size() < chunk.copies().size() || !chunk.leaving().isEmpty() ? State.SURPLUS : State.HEALTHY;
    }

    List<Copy> present(Chunk chunk) {
        return chunk.copies().stream().filter(copy -> !isLost(copy)).toList();
    }

    boolean isLost(Copy copy) {
        return spread.isLost(map.device(copy.device()));
    }

    /// Whether the chunk is for data, and has a copy on a lost device that may return, and none on one that an operator removes.
    boolean awaitsReturn(Chunk chunk) {
        return chunk.space() == Role.DATA && chunk.copies().stream().anyMatch(this::isLost)
                && chunk.copies().stream().noneMatch(copy -> Removal.of(map.device(copy.device())).dropsRecord());
    }

    private boolean mayStay(Copy copy, Chunk chunk) {
        return spread.isUsable(copy) && !map.isInJournalArea(copy, chunk);
    }

    /// The layout of the code that the chunk keeps. A conversion that has begun is taken back if the new code cannot get all its copies.
    Layout layout(Chunk chunk) {
        var wanted = spread.layout(chunk.space());
        if (!converts || (wanted.isComplete() && chunk.copies().stream().anyMatch(copy -> copy.k() == wanted.k()))) {
            return wanted;
        }
        return chunk.copies().stream().filter(copy -> copy.k() != wanted.k())
                .min(Comparator.<Copy, Boolean>comparing(chunk.leaving()::contains).thenComparingLong(copy -> -heldBlocks(copy, chunk)))
                .map(copy -> spread.layout(chunk.space(), copy.k())).orElse(wanted);
    }

    private long heldBlocks(Copy copy, Chunk chunk) {
        var missing = map.missing(copy);
        var blocks = chunk.blocks();
        return blocks.count() - (missing == null ? 0 : missing.blocksWithin(blocks.start(), blocks.end()));
    }

    /// Whether the chunk has exactly the copies that the usable devices allow, so that no handler would change it.
    boolean isRegular(Chunk chunk) {
        return regularity.computeIfAbsent(chunk, this::hasRightCopies);
    }

    private boolean hasRightCopies(Chunk chunk) {
        var copies = chunk.copies();
        var layout = layout(chunk);
        for (var copy : copies) {
            if (!mayStay(copy, chunk)) {
                return false;
            }
        }
        return chunk.leaving().isEmpty() && copies.size() == layout.copies() && layout.select(copies).size() == copies.size();
    }

    /// The copies that a chunk keeps. So a device that returns keeps its copy if that misses less than the one which was to replace it.
    List<Copy> best(Chunk chunk, Room room) {
        var able = chunk.copies().stream().filter(copy -> mayStay(copy, chunk)).toList();
        var ranked = new ArrayList<Ranked>();
        for (var copy : able) {
            int twins = 0;
            for (var other : able) {
                twins += copy.hasSameBytesAs(other) ? 1 : 0;
            }
            // A fragment without a twin comes first, or its machine might keep two others and that index would have to be rebuilt.
            ranked.add(new Ranked(copy, chunk.leaving().contains(copy), twins, !map.isIn(copy), heldBlocks(copy, chunk),
                    room.domain(copy).projectedUnits()));
        }
        ranked.sort(BEST_FIRST.thenComparingInt(one -> spread.lot(one.copy, chunk)));
        return layout(chunk).select(ranked.stream().map(Ranked::copy).toList());
    }
}
