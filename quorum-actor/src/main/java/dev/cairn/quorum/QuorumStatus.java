package dev.cairn.quorum;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.quorum.journal.SlotTrouble;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The volume's slots as one of them sees them, for an operator.
///
/// @param leader of the journal; empty while none has been elected
/// @param server the slot that hosts the volume's server; empty while there is none
/// @param term   of the latest server that was heard; 0: none yet
/// @param troubles of slots that are up
/// @param reach  which slots run, in the cluster or not, and which cannot reach each other
public record QuorumStatus(List<Slot> slots, OptionalInt leader, OptionalInt server, long term, List<SlotTrouble> troubles, SlotReach reach) {
    /// @param up    it is in the cluster and answers
    /// @param votes  it has caught up with the others since it was added
    /// @param behind journal entries that it has not heard of yet
    public record Slot(QuorumSlot slot, boolean up, boolean votes, long behind) {}

    /// A slot that works is never so far behind for long.
    public static final long BEHIND = 2_000;

    public QuorumStatus {
        slots = List.copyOf(slots);
        var up = slots.stream().filter(Slot::up).map(slot -> slot.slot.nr()).toList();
        troubles = troubles.stream().filter(trouble -> up.contains(trouble.slot())).toList();
    }

    public QuorumStatus(List<Slot> slots, OptionalInt leader, OptionalInt server, long term, List<SlotTrouble> troubles) {
        this(slots, leader, server, term, troubles, SlotReach.UNKNOWN);
    }

    /// The slot runs, but its journal counts towards no majority.
    public boolean isOut(int slot) {
        return troubles.stream().anyMatch(trouble -> trouble.slot() == slot && trouble.health() != SlotMark.Health.CATCHING_UP);
    }

    /// The slots that no slot reaches, as far as this one knows.
    public List<QuorumSlot> silent() {
        return slots.stream().filter(slot -> !slot.up && !reach.running().contains(slot.slot.nr())).map(Slot::slot).toList();
    }

    /// Which slots are missing, and what that means; empty when all are there.
    public Optional<String> missing() {
        var silent = silent();
        var outside = slots.stream().filter(slot -> !slot.up).map(Slot::slot).filter(slot -> !silent.contains(slot)).toList();
        var parts = new ArrayList<String>();
        if (!silent.isEmpty()) parts.add("missing: " + named(silent));
        if (!outside.isEmpty()) parts.add(named(outside) + (outside.size() == 1 ? " runs, but is" : " run, but are") + " not joined with this node yet");
        if (parts.isEmpty()) return Optional.empty();
        boolean served = slots.stream().anyMatch(slot -> slot.up && server.equals(OptionalInt.of(slot.slot.nr())));
        var meaning = hasMajority() ? served ? "The volume is served without it" : "The others choose a server among them"
                : slots.stream().filter(slot -> slot.votes && !silent.contains(slot.slot)).count() >= majority()
                ? "This node continues when it has joined them" : "The volume is served when %d of its %d slots run".formatted(majority(), voters());
        return Optional.of(String.join("; ", parts) + ". " + meaning);
    }

    /// Which running slots cannot reach each other; empty when all can.
    public Optional<String> cuts() {
        return reach.cuts().stream().map(cut -> slots.stream().map(Slot::slot).filter(slot -> cut.has(slot.nr())).toList())
                .filter(pair -> pair.size() == 2)
                .map(pair -> "%s and %s both run, but cannot reach each other".formatted(named(pair.subList(0, 1)), named(pair.subList(1, 2))))
                .reduce((one, next) -> one + "; " + next);
    }

    private static String named(List<QuorumSlot> some) {
        return some.stream().map(slot -> "slot %d at %s".formatted(slot.nr(), slot.hostAndPort())).collect(Collectors.joining(", "));
    }

    /// Slots that are there, but do not hear the journal: one that is lost now may stop the volume.
    public List<SlotTrouble> behind() {
        return slots.stream().filter(slot -> slot.up && !isOut(slot.slot.nr()) && slot.behind > BEHIND)
                .map(slot -> new SlotTrouble(slot.slot.nr(), SlotMark.Health.CATCHING_UP,
                        "slot %d at %s lacks the journal's latest %d entries".formatted(slot.slot.nr(), slot.slot.hostAndPort(), slot.behind))).toList();
    }

    /// As [#missing], while there are too few of them to serve the volume.
    public Optional<String> waitsFor() {
        if (hasMajority()) return Optional.empty();
        return Stream.concat(missing().stream(), troubles.stream().map(SlotTrouble::what)).reduce((one, next) -> one + "; " + next);
    }

    private boolean hasMajority() {
        return slots.stream().filter(slot -> slot.up && slot.votes && !isOut(slot.slot.nr())).count() >= majority();
    }

    private long majority() {
        return voters() / 2 + 1;
    }

    private long voters() {
        return slots.stream().filter(Slot::votes).count();
    }
}
