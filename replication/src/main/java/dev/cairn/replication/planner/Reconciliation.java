package dev.cairn.replication.planner;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.Losses;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.planner.Room.Domain;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Gives chunks their copies during one step of [Placement], with one handler for each [state][ChunkHealth.State].
@NullMarked
final class Reconciliation {
    /// How the search for further places has ended.
    private enum Search { ENOUGH, WAITS, NO_ROOM }

    /// Some chunk in use cannot get its copies.
    boolean lacksRoom;
    /// See [PlanningPass#wantedUnits].
    final Map<Integer, Long> wantedUnits = new TreeMap<>();
    private final StepDraft draft;
    private final ChunkMap map;
    private final Spread spread;
    private final Room room;
    private final ChunkHealth health;
    private final Spares spares;
    private final boolean defersRebuild;
    private final Deque<Piece> queue = new ArrayDeque<>();
    private RebuildTargets targets;

    Reconciliation(StepDraft draft, ChunkHealth health, Spares spares, boolean defersRebuild) {
        this.draft = draft;
        this.health = health;
        this.spares = spares;
        this.defersRebuild = defersRebuild;
        map = draft.map;
        spread = draft.spread;
        room = draft.room;
        targets = new RebuildTargets(draft, spares, 0);
    }

    void reconcile(List<Piece> pieces) {
        targets = new RebuildTargets(draft, spares, pieces.stream().flatMap(piece -> piece.chunk.copies().stream()).filter(health::isLost)
                .map(Copy::device).distinct().count());
        pieces.stream().collect(Collectors.groupingBy(this::rank, TreeMap::new, Collectors.toList())).values().forEach(queue::addAll);
        while (!queue.isEmpty() && !draft.isFull()) {
            var piece = queue.removeFirst();
            if (!piece.chunk.copies().isEmpty()) {
                handle(piece);
                if (!piece.changed) {
                    draft.unchanged.add(piece);
                }
            }
        }
    }

    /// The writers' reserve, then chunks in use by the losses that would destroy them, then spare data, then spare metadata.
    private int rank(Piece piece) {
        if (piece.reserved) {
            return -1;
        }
        if (piece.spare) {
            return piece.chunk.space() == Role.DATA ? Integer.MAX_VALUE - 1 : Integer.MAX_VALUE;
        }
        return Losses.fatal(map.copiesIn(piece.chunk), copy -> spread.domain(copy.device()));
    }

    private void handle(Piece piece) {
        var kept = health.best(piece.chunk, room);
        piece.rebuilt = !piece.free && piece.chunk.copies().stream().anyMatch(health::isLost);
        switch (health.state(piece.chunk, kept)) {
            case UNREADABLE -> unreadable(piece, kept);
            case DEGRADED -> degraded(piece, kept);
            case MISPLACED -> misplaced(piece, kept);
            case SURPLUS -> surplus(piece, kept);
            case HEALTHY -> {}
        }
    }

    /// Repair has no source, so no copy begins to leave. New copies still give writers the chunk's free blocks.
    private void unreadable(Piece piece, List<Copy> kept) {
        replenish(piece, kept, deferredCopies(piece));
        retire(piece, kept, _ -> false);
    }

    private void degraded(Piece piece, List<Copy> kept) {
        replace(piece, kept, deferredCopies(piece));
    }

    /// A move is never deferred, because it takes no room in the end.
    private void misplaced(Piece piece, List<Copy> kept) {
        replace(piece, kept, 0);
    }

    /// A lost copy stays until its successor is full, so that a device which returns before that keeps its copy.
    private void surplus(Piece piece, List<Copy> kept) {
        var complete = kept.stream().filter(copy -> !map.missesAny(copy, piece.chunk.blocks())).toList();
        if (piece.free && Copy.areDecodable(complete.stream().filter(map::isIn).toList())) {
            draft.retire(piece, others(piece, kept));
            return;
        }
        boolean awaitsFill = (!piece.added.isEmpty() || complete.size() < kept.size())
                && others(piece, kept).stream()
                        .allMatch(copy -> health.isLost(copy) && Removal.of(map.device(copy.device())) == Removal.NONE);
        retire(piece, kept, _ -> !awaitsFill);
    }

    private void replace(Piece piece, List<Copy> kept, int deferredCopies) {
        if (replenish(piece, kept, deferredCopies) == Search.ENOUGH) {
            surplus(piece, kept);
        } else {
            retire(piece, kept, copy -> health.isLost(copy) && Removal.of(map.device(copy.device())).dropsRecord());
        }
    }

    private static List<Copy> others(Piece piece, List<Copy> kept) {
        return piece.chunk.copies().stream().filter(copy -> !kept.contains(copy)).toList();
    }

    private void retire(Piece piece, List<Copy> kept, Predicate<Copy> which) {
        draft.abandon(piece);
        draft.markLeaving(piece, others(piece, kept).stream().filter(which).toList());
    }

    /// Adds the copies that the piece lacks, also to `kept`. A spare piece that cannot get them gives up its places.
    private Search replenish(Piece piece, List<Copy> kept, int deferredCopies) {
        var layout = health.layout(piece.chunk);
        // If the other machines are full, writers have only such pieces, so these keep their places even with too few copies.
        boolean mayGo = piece.spare && !((piece.reserved || defersRebuild) && health.awaitsReturn(piece.chunk) && Copy.areDecodable(kept));
        while (kept.size() < layout.copies() - deferredCopies) {
            var taken = kept.stream().map(Copy::device).toList();
            long units = Room.units(piece.chunk, layout.k());
            var target = piece.rebuilt ? targets.choose(layout, taken, units) : Optional.<RebuildTargets.Choice>empty();
            if (target.isPresent()) {
                if (target.get().waits()) {
                    return Search.WAITS;
                }
                addCopy(piece, kept, layout, target.get().device());
                continue;
            }
            Predicate<Domain> admitted = one -> layout.admits(one.nr(), taken);
            var domain = room.domains().stream().filter(one -> one.freeUnits > 0 && admitted.test(one)).max(
                    Comparator.<Domain>comparingInt(one -> -layout.neighbours(one.nr(), taken)).thenComparingLong(Domain::projectedUnits));
            if (domain.isEmpty()) {
                if (!spread.isAllIn()
                        || (!mayGo && spares.reclaim(draft, admitted, units, other -> mayDisplace(piece, other)).isPresent())) {
                    return Search.WAITS;
                }
                if (!piece.spare && (layout.code().hasParity() || kept.size() < layout.required())) {
                    room.domains().stream().filter(admitted).map(Domain::nr)
                            .min(Comparator.comparingLong(nr -> wantedUnits.getOrDefault(nr, 0L)))
                            .ifPresent(nr -> wantedUnits.merge(nr, units, Long::sum));
                }
                break;
            }
            addCopy(piece, kept, layout, room.deviceIn(domain.get(), units, taken));
        }
        if (kept.size() >= layout.required()) {
            return Search.ENOUGH;
        }
        lacksRoom |= !piece.spare;
        if (mayGo) {
            draft.unplace(piece);
        }
        return Search.NO_ROOM;
    }

    private void addCopy(Piece piece, List<Copy> kept, Layout layout, Room.Device device) {
        draft.shorten(piece, layout.k(), device.free().longestRun()).ifPresent(queue::addFirst);
        kept.add(draft.addCopy(piece, device, layout.k(), layout.freeIndex(kept, health.present(piece.chunk), draft.random)));
    }

    private boolean mayDisplace(Piece piece, Piece spare) {
        return piece.spare ? !health.isRegular(spare.chunk) : !spare.reserved || !health.awaitsReturn(piece.chunk);
    }

    /// The copies that the piece goes without for now: one, or all those of a machine that is off. What was written since a device went
    /// out is not deferred, because the device has no copy of it to bring back.
    private int deferredCopies(Piece piece) {
        if (!defersRebuild || piece.free || !health.awaitsReturn(piece.chunk)) {
            return 0;
        }
        var byMachine = piece.chunk.copies().stream()
                .filter(copy -> health.isLost(copy) && !map.missesAny(copy, piece.chunk.blocks()))
                .collect(Collectors.groupingBy(copy -> spread.machine(copy.device())));
        return byMachine.entrySet().stream().mapToInt(lost -> piece.chunk.hasFragments()
                && spread.usable().stream().noneMatch(device -> spread.machine(device.getNr()) == lost.getKey())
                ? lost.getValue().size() : 1).max().orElse(0);
    }
}
