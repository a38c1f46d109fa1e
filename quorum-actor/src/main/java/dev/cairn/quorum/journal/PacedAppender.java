package dev.cairn.quorum.journal;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.grpc.server.GrpcLogAppender;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.leader.FollowerInfo;
import org.apache.ratis.server.leader.LeaderState;
import org.apache.ratis.util.AwaitForSignal;

/// Ratis' sender of entries to one follower. It differs only in when its thread wakes, on which Raft's safety does not depend.
final class PacedAppender extends GrpcLogAppender {
    private final AppendPace pace = new AppendPace(System.nanoTime());
    /// Ratis' own signal is lost if it comes just before the wait, and the entry then waits for a heartbeat.
    private final Semaphore signals = new Semaphore(0);
    private final AwaitForSignal work = new AwaitForSignal("journal-appender") {
        @Override
        public boolean await(long time, TimeUnit unit) throws InterruptedException {
            boolean signalled = signals.tryAcquire(time, unit);
            awaitBatch();
            signals.drainPermits();
            return signalled;
        }

        /// Ratis signals at each reply, too.
        @Override
        public void signal() {
            if (shouldSendAppendEntries()) {
                signals.release();
            }
        }
    };

    PacedAppender(RaftServer.Division server, LeaderState leader, FollowerInfo follower) {
        super(server, leader, follower);
    }

    @Override
    public AwaitForSignal getEventAwaitForSignal() {
        return work;
    }

    private void awaitBatch() throws InterruptedException {
        var log = getRaftLog();
        boolean waits = hasAppendEntries() && isSpare() && pace.begin(log.getNextIndex() - 1, System.nanoTime());
        while (waits && getHeartbeatWaitTimeMs() > 2 * AppendPace.LOOK_EVERY.toMillis()) {
            Thread.sleep(AppendPace.LOOK_EVERY);
            waits = pace.look(log.getNextIndex() - 1, log.getLastCommittedIndex(), System.nanoTime());
        }
    }

    /// The lowest slots form the majority, because the lowest one succeeds a leader that ends and needs all entries for that.
    private boolean isSpare() {
        var voters = getServer().getRaftConf().getCurrentPeers();
        int lower = 0;
        for (var voter : voters) {
            if (!voter.getId().equals(getServer().getId()) && voter.getId().toString().compareTo(getFollowerId().toString()) < 0) {
                lower++;
            }
        }
        return lower > 0 && lower >= voters.size() / 2;
    }
}
