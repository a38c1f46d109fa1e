package dev.cairn.replication.io;

import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.FollowMap;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Passes the server's round of compaction to a mount's compactor, and the compactor's answers back. Safe for many threads.
@NullMarked
public final class CompactionOrders {
    private volatile CompactionRound assigned = CompactionRound.getDefaultInstance();
    private volatile long finishedId;
    private volatile boolean able = true;
    private volatile Runnable listener = () -> {};

    public void assign(CompactionRound round) {
        boolean isNew = round.getId() != assigned.getId();
        assigned = round;
        if (isNew) {
            listener.run();
        }
    }

    /// @param next replaces the former listener, and must not block
    public void onNewRound(Runnable next) {
        listener = next;
    }

    /// The round that this mount has to work at.
    public Optional<CompactionRound> pending() {
        return Optional.of(assigned).filter(round -> round.getId() != 0 && round.getId() != finishedId);
    }

    public void finish(CompactionRound round) {
        finishedId = round.getId();
    }

    public void setAble(boolean mayWrite) {
        able = mayWrite;
    }

    /// The fields for the server.
    public FollowMap answer() {
        return FollowMap.newBuilder().setCompacts(able).setFinishedRound(finishedId).build();
    }
}
