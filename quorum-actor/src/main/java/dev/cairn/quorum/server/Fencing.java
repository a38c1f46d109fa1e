package dev.cairn.quorum.server;

import java.util.Set;
import java.util.concurrent.CompletionStage;

/// Makes the storage refuse the I/O of mounts that are given up. The server gives their locks and space to others only when this
/// is done; until then it goes on with everything else.
@FunctionalInterface
public interface Fencing {
    /// @param nodeId       of the mount's node
    /// @param served       its node has no devices: the quorum slots write for it
    /// @param processEnded the process is known to have ended, so that it begins no I/O any more
    /// @param askOnly      the fence command is not run yet, and a failure is no trouble
    record Mount(long rid, String nodeId, long nodeIncarnation, boolean served, boolean processEnded, boolean askOnly) {
        public Mount(long rid, String nodeId, long nodeIncarnation, boolean served, boolean processEnded) {
            this(rid, nodeId, nodeIncarnation, served, processEnded, false);
        }
    }

    /// @return fails with the reason when the mount could still write; it is tried again
    CompletionStage<Void> refuse(Mount mount);

    /// Nodes, by incarnation, that were shut out as a whole to refuse one mount, since this was asked last. Whatever else is
    /// mounted there cannot write either.
    default Set<Long> shutOut() {
        return Set.of();
    }
}
