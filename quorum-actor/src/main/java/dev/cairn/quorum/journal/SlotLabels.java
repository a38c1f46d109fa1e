package dev.cairn.quorum.journal;

import dev.cairn.block.Formats;
import dev.cairn.block.QuorumSlot;
import dev.cairn.block.SlotMark;
import dev.cairn.block.SlotTable;
import dev.cairn.link.Keyring;
import dev.cairn.link.Secret;
import java.io.IOException;
import java.util.Optional;

/// What a slot needs from the label area of the volume's devices. Every call may block on a device, and says in words what is wrong.
///
/// The journal says who the slots are, and the labels follow it: a removed slot loses its vote first, then the labels are written. So a
/// slot that the labels do not know has no vote that counts.
public interface SlotLabels {
    /// What the labels say now; other nodes write them, too.
    SlotTable read();

    /// Does nothing when the labels say so already, or have a later version.
    void write(SlotTable slots);

    /// The volume's format as the labels have it now. `cairn upgrade` raises it while the slots run.
    int format();

    /// A node that need not host the server has heard of this table. Labels that nodes share are left to the server's node.
    default void heard(SlotTable slots) {}

    /// What brings the journal back when most slots have lost theirs, and all nodes are stopped.
    default String howToRecover() {
        return "run 'cairn recover META DATA', which takes the journal from the metadata device";
    }

    /// Whether a server has ever written to the journal.
    boolean journalBorn();

    /// Follows the secret in the labels; this does not block.
    Keyring keyring();

    /// The slot restarts its ports when it changes.
    default Secret secret() {
        return keyring().current();
    }

    /// A volume of format 2 may have slots whose program speaks no TLS on the ports of cluster and journal.
    default boolean wantTls() {
        return format() >= Formats.V3;
    }

    Optional<SlotMark> readMark(QuorumSlot slot) throws IOException;

    void writeMark(QuorumSlot slot, SlotMark mark) throws IOException;
}
