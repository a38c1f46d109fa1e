package dev.cairn.quorum.server.decision;

import dev.cairn.quorum.state.SlotId;
import java.util.Set;
import java.util.concurrent.CompletionStage;

/// Makes the storage refuse the I/O of mounts that are given up. The server gives their locks and space to others only when this
/// is done; until then it goes on with everything else.
@FunctionalInterface
public interface Fencing {
    /// What an operator of a volume with several slots has to know.
    String WITHOUT_COMMAND = "without a fence command, a machine that loses power or network blocks everybody who needs its files, "
            + "until you confirm that it is off";

    /// @param nodeId       of the mount's node
    /// @param served       its node has no devices: the quorum slots write for it
    /// @param processEnded the process is known to have ended, so that it begins no I/O any more
    /// @param askOnly      the fence command is not run yet, and a failure is no trouble
    /// @param slotsOff     an operator has confirmed that the machines of these slots are off, so they write for nobody
    record Mount(long rid, String nodeId, long nodeIncarnation, boolean served, boolean processEnded, boolean askOnly, Set<SlotId> slotsOff) {}

    /// A served mount cannot be fenced, because this slot may still be writing for it.
    final class SilentSlot extends RuntimeException {
        private static final long serialVersionUID = 1;

        public final int nr;

        public SilentSlot(int nr, String why) {
            super(why);
            this.nr = nr;
        }
    }

    /// The command that confirms that a slot's machine is off. It is the same on every machine.
    static String confirmation(int slot, long fsid) {
        return "'cairn fence --slot %d --volume %016x'".formatted(slot, fsid);
    }

    /// @return fails with the reason when the mount could still write; it is tried again
    CompletionStage<Void> refuse(Mount mount);

    /// Nodes, by incarnation, that were shut out as a whole to refuse one mount, since this was asked last. Whatever else is
    /// mounted there cannot write either.
    default Set<Long> shutOut() {
        return Set.of();
    }
}
