package dev.cairn.quorum.journal;

import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark.Health;
import java.util.Optional;

/// Why a running slot does not take full part in the journal.
///
/// @param health SOUND: nothing has failed yet, but the next vote would
/// @param what   a sentence for the operator
public record SlotTrouble(int slot, Health health, String what) {
    /// Whether the slot's journal counts towards no majority.
    public boolean isOut() {
        return health == Health.DISK_FAILED || health == Health.FILES_LOST;
    }

    /// What can be said from a slot's mark alone.
    static Optional<SlotTrouble> of(QuorumSlot slot, Health health) {
        Optional<String> what = switch (health) {
            case SOUND -> Optional.empty();
            case DISK_FAILED -> Optional.of("is out: its journal cannot be written; 'cairn status' there says why");
            case CATCHING_UP -> Optional.of("can write its journal again and is catching up");
            case FILES_LOST -> Optional.of("does not vote: it has lost journal files; 'cairn status' there says what it waits for");
        };
        return what.map(text -> new SlotTrouble(slot.nr(), health,
                "slot %d at %s %s".formatted(slot.nr(), slot.hostAndPort(), text)));
    }
}
