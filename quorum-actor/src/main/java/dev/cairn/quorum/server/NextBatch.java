package dev.cairn.quorum.server;

import dev.cairn.proto.ServerRequest;
import dev.cairn.quorum.server.core.ServerCore;
import dev.cairn.quorum.server.decision.Decision;
import java.util.ArrayDeque;
import java.util.Queue;

/// The first requests of the next batch, which the server decides while the journal stores the last one. Their events and answers
/// wait here for their turn. No clock, no I/O.
final class NextBatch {
    /// So many requests of this size always fit into one batch.
    private static final int REQUESTS_MAX = 16;
    private static final int REQUEST_BYTES_MAX = ServerEntity.BATCH_BYTES_MAX / REQUESTS_MAX;

    private final ServerCore core;
    private final Queue<Decision> decided = new ArrayDeque<>();
    private ServerCore.Renewer renewer;

    NextBatch(ServerCore core) {
        this.core = core;
    }

    /// Commits and locks leave the labels and the list of mounts alone, which the end of the last batch still reads.
    ///
    /// @param position in the next batch
    static boolean admits(ServerRequest request, int position) {
        return position < REQUESTS_MAX && (request.hasCommitLog() || request.hasAcquireLock() || request.hasReleaseLocks())
                && request.getSerializedSize() <= REQUEST_BYTES_MAX;
    }

    /// Does nothing unless all requests before this one are decided.
    void decideEarly(ServerRequest request, int position, long nowNanos) {
        if (position == decided.size()) {
            renewer = renewer(nowNanos);
            decided.add(core.decide(request, nowNanos));
        }
    }

    /// The one from before the batch's first decision.
    ServerCore.Renewer renewer(long nowNanos) {
        return decided.isEmpty() ? core.renewer(nowNanos) : renewer;
    }

    /// To be called for each request in order, when the batch has its turn.
    Decision decide(ServerRequest request, long nowNanos) {
        return decided.isEmpty() ? core.decide(request, nowNanos) : decided.remove();
    }
}
