package dev.cairn.gateway;

import dev.cairn.proto.GatewayLease;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Decides how long one run of CTDB on this machine may last, and whether it may have the address.
///
/// Only the mount's lease counts, and no health condition: a full or degraded volume is the same on every machine.
@NullMarked
final class FailoverRules {
    /// After the lease's end. A new server of the volume must come sooner, and the next holder needs the rest of 30 s.
    private static final Duration LAPSE_MAX = Duration.ofSeconds(13);
    /// The same, if CTDB has lost all other machines too. They are then about to take the address.
    private static final Duration ISOLATED_LAPSE_MAX = Duration.ofSeconds(4);
    private static final Duration CTDB_SILENCE_MAX = Duration.ofSeconds(15);
    /// An election waits for a file lock, and so for a new server of the volume and an eviction.
    private static final Duration LEADERLESS_MAX = Duration.ofSeconds(40);
    /// A fault of all machines has reached the standbys by then, so it moves nothing.
    private static final Duration TROUBLE_MAX = Duration.ofSeconds(15);

    private final int number;
    private final long beganNanos;
    private GatewayLease lease;
    private CtdbView cluster = CtdbView.UNKNOWN;
    private boolean hadPeers;
    private boolean wasReady;
    private long answeredNanos;
    private long ledNanos;
    private long bestNanos;

    /// @param number this machine's in CTDB
    FailoverRules(int number, GatewayLease lease, long nowNanos) {
        this.number = number;
        this.lease = lease;
        beganNanos = nowNanos;
        answeredNanos = nowNanos;
        ledNanos = nowNanos;
        bestNanos = nowNanos;
    }

    static boolean mountServes(GatewayLease lease, long nowNanos) {
        return !lease.getRestarting() && lease.getEndNanos() - nowNanos > 0;
    }

    CtdbView cluster() {
        return cluster;
    }

    boolean isActive() {
        return cluster.member(number).active();
    }

    /// An answer to an earlier question may be that of an earlier run.
    void heard(ObservedState.Dated<CtdbView> answer) {
        if (answer.askedNanos() - beganNanos > 0) {
            cluster = answer.value();
            answeredNanos = answer.answeredNanos();
            ledNanos = cluster.isLeaderless() ? ledNanos : answeredNanos;
        }
    }

    /// Why this machine must drop the address, and end CTDB and the servers.
    Optional<String> whyWithdraw(GatewayLease latest, long nowNanos) {
        // CTDB would never notice that its cluster lock has gone.
        if (latest.getRun() == lease.getRun() && latest.getRid() != lease.getRid()) {
            return Optional.of("the mount was evicted");
        }
        lease = latest;
        long lapseNanos = nowNanos - lease.getEndNanos();
        boolean hasPeers = cluster.anyBesides(number, CtdbView.Member::connected);
        hadPeers = lapseNanos < 0 ? hasPeers : hadPeers;
        if (lapseNanos > (hadPeers && !hasPeers ? ISOLATED_LAPSE_MAX : LAPSE_MAX).toNanos()) {
            return Optional.of("the mount does not serve");
        }
        if (nowNanos - answeredNanos > CTDB_SILENCE_MAX.toNanos()) {
            return Optional.of("CTDB does not answer");
        }
        return nowNanos - ledNanos > LEADERLESS_MAX.toNanos() ? Optional.of("CTDB has no leader") : Optional.empty();
    }

    /// A machine that serves only in part is better than none.
    ///
    /// @param ready all servers run that should. A reload ends that for a moment, which does not count
    boolean isEligible(boolean holds, boolean ready, boolean hasTrouble, long nowNanos) {
        wasReady |= ready;
        if ((!hasTrouble && (wasReady || holds)) || !cluster.anyBesides(number, CtdbView.Member::healthy)) {
            bestNanos = nowNanos;
            return true;
        }
        return holds && nowNanos - bestNanos < TROUBLE_MAX.toNanos();
    }
}
