package dev.cairn.quorum.journal;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.ratis.server.DivisionInfo;
import org.apache.ratis.server.DivisionProperties;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.util.TimeDuration;

/// Gives Ratis timeouts that follow the [ElectionPatience]. Heartbeats and the detection of a dead leader keep their pace.
///
/// Ratis 3.3 asks for its timeouts at each use, but has no call that changes them. So this object replaces a private field.
final class ElectionTimeouts implements DivisionProperties {
    private final DivisionProperties usual;
    private final DivisionInfo info;
    private final AtomicBoolean firstElection;
    private final ElectionPatience patience;
    /// Ratis asks for the minimum and then for the maximum, and fails if a change in between has made the maximum the smaller one.
    private final ThreadLocal<Long> lastExtraMillis = ThreadLocal.withInitial(() -> 0L);

    private ElectionTimeouts(RaftServer.Division division, AtomicBoolean firstElection, ElectionPatience patience) {
        usual = division.properties();
        info = division.getInfo();
        this.firstElection = firstElection;
        this.patience = patience;
    }

    /// To be called before the division starts.
    static ElectionTimeouts install(RaftServer.Division division, ElectionPatience patience) {
        try {
            var properties = division.getClass().getDeclaredField("divisionProperties");
            var first = division.getClass().getDeclaredField("firstElectionSinceStartup");
            properties.setAccessible(true);
            first.setAccessible(true);
            var timeouts = new ElectionTimeouts(division, (AtomicBoolean) first.get(division), patience);
            properties.set(division, timeouts);
            return timeouts;
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException("this version of Ratis keeps its election timeouts elsewhere", e);
        }
    }

    /// Ratis keeps the short timeouts of its first election until there is a leader, and does not ask this object meanwhile.
    void endFirstElectionIfSlow() {
        observe();
        if (!patience.get().isZero()) {
            firstElection.set(false);
        }
    }

    private void observe() {
        patience.observe(info.getCurrentTerm(), info.getLeaderId() != null, System.nanoTime());
    }

    private long extraMillis() {
        observe();
        return info.isCandidate() || patience.awaitsVotes(System.nanoTime()) ? patience.get().toMillis() : 0;
    }

    /// Half of it is a leader's time between two heartbeats.
    @Override
    public TimeDuration minRpcTimeout() {
        lastExtraMillis.set(info.isLeader() ? 0 : extraMillis());
        return usual.minRpcTimeout().add(lastExtraMillis.get(), TimeUnit.MILLISECONDS);
    }

    /// A leader steps down when no majority has answered for so long.
    @Override
    public TimeDuration maxRpcTimeout() {
        long extraMillis = Math.max(lastExtraMillis.get(), info.isLeader() ? patience.get().toMillis() : 0);
        return usual.maxRpcTimeout().add(extraMillis + extraMillis / 2, TimeUnit.MILLISECONDS);
    }

    @Override
    public TimeDuration rpcSleepTime() {
        return usual.rpcSleepTime();
    }

    @Override
    public TimeDuration rpcSlownessTimeout() {
        return usual.rpcSlownessTimeout();
    }
}
