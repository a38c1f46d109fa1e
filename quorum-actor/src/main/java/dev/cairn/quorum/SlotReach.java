package dev.cairn.quorum;

import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/// Which slots run and which of them cannot reach each other, as one slot has found by asking the others once a round.
///
/// The cluster's failure detector cannot say this. It reports a member as unreachable when any one member misses it, so a single cut
/// link looks like two dead slots to the third one.
///
/// @param answering the other slots that answer this one
/// @param running   this slot, those that answer it, and those that answer any of them
/// @param suspected for each pair of running slots without a link, the number of rounds in a row that have shown it
public record SlotReach(Set<Integer> answering, Set<Integer> running, Map<Cut, Integer> suspected) {
    public static final SlotReach UNKNOWN = new SlotReach(Set.of(), Set.of(), Map.of());

    /// Slots notice a start or a death in different rounds, which looks like a cut meanwhile.
    static final int CUT_AFTER_ROUNDS = 6;
    /// By then the server has heard of the cut from its other side.
    static final int RELAY_AFTER_ROUNDS = CUT_AFTER_ROUNDS + 3;

    /// Two slots, the lower number first.
    public record Cut(int one, int other) {
        public boolean has(int slot) {
            return slot == one || slot == other;
        }
    }

    /// @param answers for each slot that has answered, the slots that answer it in turn; a slot of Cairn 0.2 does not say that
    public SlotReach next(int self, Map<Integer, Optional<Set<Integer>>> answers) {
        var views = new HashMap<Integer, Set<Integer>>();
        views.put(self, answers.keySet());
        answers.forEach((slot, view) -> view.ifPresent(reached -> views.put(slot, reached)));
        var runningNow = new HashSet<>(views.keySet());
        views.values().forEach(runningNow::addAll);
        var suspectedNow = new HashMap<Cut, Integer>();
        views.forEach((slot, reached) -> {
            for (int other : runningNow) {
                if (other != slot && !reached.contains(other)) {
                    var cut = new Cut(Math.min(slot, other), Math.max(slot, other));
                    suspectedNow.put(cut, Math.min(RELAY_AFTER_ROUNDS, suspected.getOrDefault(cut, 0) + 1));
                }
            }
        });
        return new SlotReach(Set.copyOf(answers.keySet()), Set.copyOf(runningNow), Map.copyOf(suspectedNow));
    }

    /// What the server's table of nodes gets from this slot.
    public SlotsHeard report(SlotNode self, List<SlotNode> others) {
        var byRunning = others.stream().collect(Collectors.partitioningBy(other -> running.contains(other.getSlot())));
        return SlotsHeard.newBuilder().setSelf(self).addAllRunning(byRunning.get(true)).addAllSilent(byRunning.get(false))
                .addAllCutFrom(others.stream().filter(other -> isCutFrom(self.getSlot(), other.getSlot())).toList()).build();
    }

    public List<Cut> cuts() {
        return suspected.keySet().stream().filter(cut -> suspected.get(cut) >= CUT_AFTER_ROUNDS)
                .sorted(Comparator.comparingInt(Cut::one).thenComparingInt(Cut::other)).toList();
    }

    /// Whether the other slot runs but has not answered this one for some rounds.
    public boolean isCutFrom(int self, int other) {
        return !answering.contains(other) && cuts().contains(new Cut(Math.min(self, other), Math.max(self, other)));
    }

    /// For a slot in a cut, the one that relays between its mounts and the server. That one is in no cut, so it needs no relay itself.
    public Optional<Integer> relayFor(int self) {
        boolean due = cuts().stream().anyMatch(cut -> cut.has(self) && suspected.get(cut) == RELAY_AFTER_ROUNDS);
        return due ? answering.stream().filter(slot -> !isInCut(slot)).min(Integer::compare) : Optional.empty();
    }

    private boolean isInCut(int slot) {
        return cuts().stream().anyMatch(cut -> cut.has(slot));
    }

    /// Whether a slot works with the others, given what the cluster says about it.
    ///
    /// A slot that is cut off from the journal's leader is put out of the cluster and joins again, over and over. It counts as up all
    /// that time, because the cut is the trouble.
    ///
    /// @param members   of this slot's cluster; none if it is in no cluster
    /// @param reachable those that no member misses
    public boolean isUp(int slot, Set<Integer> members, Set<Integer> reachable) {
        return reachable.contains(slot) || (members.contains(slot) && running.contains(slot)) || (!members.isEmpty() && isInCut(slot));
    }
}
