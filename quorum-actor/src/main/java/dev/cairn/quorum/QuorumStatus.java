package dev.cairn.quorum;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.quorum.journal.SlotTrouble;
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
public record QuorumStatus(List<Slot> slots, OptionalInt leader, OptionalInt server, long term, List<SlotTrouble> troubles) {
    /// @param up    it is in the cluster and answers
    /// @param votes  it has caught up with the others since it was added
    /// @param behind journal entries that it has not heard of yet
    public record Slot(QuorumSlot slot, boolean up, boolean votes, long behind) {}

    /// A slot that works is never so far behind for long.
    private static final long BEHIND = 2_000;

    public QuorumStatus {
        slots = List.copyOf(slots);
        var up = slots.stream().filter(Slot::up).map(slot -> slot.slot.nr()).toList();
        troubles = troubles.stream().filter(trouble -> up.contains(trouble.slot())).toList();
    }

    /// The slot runs, but its journal counts towards no majority.
    public boolean isOut(int slot) {
        return troubles.stream().anyMatch(trouble -> trouble.slot() == slot && trouble.health() != SlotMark.Health.CATCHING_UP);
    }

    /// Which slots are missing, and what that means; empty when all are there.
    public Optional<String> missing() {
        var missing = slots.stream().filter(slot -> !slot.up).map(slot -> "slot %d at %s"
                .formatted(slot.slot.nr(), slot.slot.hostAndPort())).collect(Collectors.joining(", "));
        if (missing.isEmpty()) return Optional.empty();
        boolean served = slots.stream().anyMatch(slot -> slot.up && server.equals(OptionalInt.of(slot.slot.nr())));
        return Optional.of(hasMajority() ? "missing: %s. %s".formatted(missing, served ? "The volume is served without it" : "The others choose a server among them")
                : "missing: %s. The volume is served when %d of its %d slots run".formatted(missing, majority(), voters()));
    }

    /// Slots that are there, but do not hear the journal: one that is lost now may stop the volume.
    public Optional<String> behind() {
        return slots.stream().filter(slot -> slot.up && !isOut(slot.slot.nr()) && slot.behind > BEHIND).findFirst()
                .map(slot -> "slot %d at %s lacks the journal's latest %d entries".formatted(slot.slot.nr(), slot.slot.hostAndPort(), slot.behind));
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
