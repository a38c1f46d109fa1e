package dev.cairn.node.member;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotTable;
import dev.cairn.proto.JoinRequest;
import dev.cairn.quorum.SlotChange;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.IntStream;

/// Decides which slot a joining machine gets. No clock, no I/O.
///
/// @param voters the slots whose votes count
/// @param dead   the numbers of the slots that nobody reaches
/// @param former the numbers of the slots whose machines have had the joining machine's disks
record SlotChoice(SlotTable table, List<QuorumSlot> voters, Set<Integer> dead, Set<Integer> former) {
    /// Five slots survive two deaths, and each further one would only slow down commits.
    static final int SLOTS_MAX = 5;

    /// Empty when the machine keeps the slot that it has, or gets none.
    Optional<SlotChange> change(JoinRequest asked) {
        var held = table.slot(asked.getSlot()).filter(slot -> asked.hasSlot() && slot.since() == asked.getSlotSince());
        if (held.filter(slot -> isAt(slot, asked)).isPresent()) {
            return Optional.empty();
        }
        var gone = table.all().stream().filter(slot -> dead.contains(slot.nr())).toList();
        // A dead voter goes first, because it makes the majority larger. One that does not vote yet may be starting just now.
        var replaced = held.or(() -> gone.stream().filter(slot -> isAt(slot, asked)).findFirst())
                .or(() -> gone.stream().filter(slot -> former.contains(slot.nr())).findFirst())
                .or(() -> gone.stream().filter(voters::contains).findFirst())
                .or(() -> gone.stream().filter(_ -> table.all().size() >= SLOTS_MAX).findFirst());
        if (replaced.isPresent()) {
            return Optional.of(new SlotChange.Replace(new QuorumSlot(replaced.get().nr(), asked.getAddress(), asked.getPort())));
        }
        return IntStream.rangeClosed(0, QuorumSlot.NR_MAX).boxed().filter(nr -> table.all().size() < SLOTS_MAX && table.slot(nr).isEmpty())
                .findFirst().map(nr -> new SlotChange.Add(new QuorumSlot(nr, asked.getAddress(), asked.getPort())));
    }

    static boolean isAt(QuorumSlot slot, JoinRequest asked) {
        return slot.address().equals(asked.getAddress()) && slot.port() == asked.getPort();
    }
}
