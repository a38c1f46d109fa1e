package dev.cairn.replication.planner;

import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.map.DeviceTransitions;
import dev.cairn.replication.map.Removal;
import dev.cairn.replication.map.VerificationState;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.NullMarked;

/// The one rule for dropping a copy that has blocks in use: **nothing that could still help goes before its successors are durable and
/// verified.** Every plan asks [#dispensable] which copies may leave, and the server drops only what [#approved] returns.
///
/// Protection is judged against the width that the policy wants. The width that the usable devices allow shrinks with each absent
/// device, so it would declare that device's copies surplus.
@NullMarked
public final class DropRule {
    private final ChunkMap map;
    private final Spread spread;
    /// A join only guesses that the machine whose slot it takes is dead, so it lowers nothing that a chunk wants.
    private final Spread withReplaced;

    public DropRule(ChunkMap map, long unixSeconds) {
        this.map = map;
        spread = new Spread(map.devices(), map.policy(), unixSeconds);
        withReplaced = new Spread(map.devices().stream()
                .map(one -> Removal.of(one) == Removal.REPLACED ? DeviceTransitions.cancelRemoval(one) : one).toList(),
                map.policy(), unixSeconds);
    }

    private Removal removal(Copy copy) {
        return Removal.of(map.device(copy.device()));
    }

    private boolean isLost(Copy copy) {
        return spread.isLost(map.device(copy.device()));
    }

    private static List<Copy> without(List<Copy> copies, Predicate<Copy> which) {
        return copies.stream().filter(which.negate()).toList();
    }

    /// Those of the candidates that the chunk can do without, once its other copies are complete.
    List<Copy> dispensable(Chunk chunk, List<Copy> candidates) {
        if (candidates.isEmpty()) {
            return List.of();
        }
        var all = without(chunk.copies(), copy -> candidates.contains(copy) && removal(copy).mayLowerProtection());
        var successors = without(all, copy -> candidates.contains(copy) || isLost(copy));
        if (!Copy.areDecodable(successors)) {
            return List.of();
        }
        int k = successors.getFirst().k();
        var layout = spread.layout(chunk.space(), k);
        var former = all.stream().anyMatch(copy -> removal(copy) == Removal.REPLACED) ? withReplaced.layout(chunk.space(), k) : layout;
        int requiredDisks = former.spread().fatalDisksRequired(chunk.space(), k);
        if (layout.protects(successors, layout.fatalDisks()) && former.protects(successors, requiredDisks)) {
            return candidates;
        }
        // A degraded chunk keeps its absent copies. A present one goes if that costs nothing, whether or not the absent ones return.
        var kept = without(all, copy -> candidates.contains(copy) && !isLost(copy));
        // An absent fragment of a new code may have gone before it was filled, and then stands in for none of the former code.
        var returning = without(kept, copy -> chunk.hasOtherCodeThan(k) && isLost(copy) && map.missesAny(copy, chunk.blocks()));
        boolean costsNothing = former.protectsAsWell(successors, without(all, this::isLost), requiredDisks)
                && former.protectsAsWell(returning, all, requiredDisks);
        return without(candidates, (costsNothing ? kept : all)::contains);
    }

    /// The devices that have to be verified before the chunk's leaving copies go. A dead and evicted device heals nothing, so its
    /// copies wait for none.
    public List<Integer> unverified(Chunk chunk) {
        return chunk.leaving().stream().allMatch(copy -> removal(copy).mayLowerProtection() && isLost(copy)) ? List.of()
                : without(chunk.staying(), this::isLost).stream().map(Copy::device)
                        .filter(nr -> VerificationState.of(map.device(nr)) != VerificationState.VERIFIED).toList();
    }

    /// The leaving copies that may be dropped now.
    ///
    /// @param isSettled whether the copy has not changed since a settled version. An earlier write may be on a leaving copy alone
    /// @param canVerify false for a pair, and while all mounts run version 0.3
    public List<Copy> approved(Chunk chunk, Predicate<Copy> isSettled, boolean canVerify) {
        boolean durable = chunk.staying().stream()
                .allMatch(copy -> map.isIn(copy) ? !map.missesAny(copy, chunk.blocks()) && isSettled.test(copy) : isLost(copy));
        return durable && (!canVerify || unverified(chunk).isEmpty()) ? dispensable(chunk, chunk.leaving()) : List.of();
    }

    /// The copies that go without a successor: their devices are out, and an operator has given up by force what only those have.
    List<Copy> abandoned(Chunk chunk) {
        return without(chunk.copies(), copy -> map.isIn(copy) || removal(copy) != Removal.ABANDONED);
    }
}
