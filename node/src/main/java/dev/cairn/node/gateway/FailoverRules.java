package dev.cairn.node.gateway;

import dev.cairn.proto.GatewayLease;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Decides how long one run of CTDB on this machine may last, and whether it may have the address. It has no clock and does no I/O.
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
    private GatewayLease lease;
    private Ctdb.Cluster cluster = Ctdb.Cluster.UNKNOWN;
    private boolean hadPeers;
    private boolean wasReady;
    private long answeredNanos;
    private long ledNanos;
    private long bestNanos;

    /// @param number this machine's in CTDB
    FailoverRules(int number, GatewayLease lease, long nowNanos) {
        this.number = number;
        this.lease = lease;
        answeredNanos = nowNanos;
        ledNanos = nowNanos;
        bestNanos = nowNanos;
    }

    static boolean mountServes(GatewayLease lease, long nowNanos) {
        return !lease.getRestarting() && lease.getEndNanos() - nowNanos > 0;
    }

    synchronized Ctdb.Cluster cluster() {
        return cluster;
    }

    /// @param leaderless this machine has the address, but hears no leader, who may have given it to another one
    synchronized void heard(Ctdb.Cluster answer, boolean leaderless, long nowNanos) {
        cluster = answer;
        answeredNanos = nowNanos;
        ledNanos = leaderless ? ledNanos : nowNanos;
    }

    /// Why this machine must drop the address, and end CTDB and the servers.
    synchronized Optional<String> whyWithdraw(GatewayLease latest, long nowNanos) {
        // CTDB would never notice that its cluster lock has gone.
        if (latest.getRun() == lease.getRun() && latest.getRid() != lease.getRid()) {
            return Optional.of("the mount was evicted");
        }
        lease = latest;
        long lapseNanos = nowNanos - lease.getEndNanos();
        boolean hasPeers = cluster.anyBesides(number, Ctdb.Member::connected);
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
    synchronized boolean isEligible(boolean holds, boolean ready, boolean hasTrouble, long nowNanos) {
        wasReady |= ready;
        if ((!hasTrouble && (wasReady || holds)) || !cluster.anyBesides(number, Ctdb.Member::healthy)) {
            bestNanos = nowNanos;
            return true;
        }
        return holds && nowNanos - bestNanos < TROUBLE_MAX.toNanos();
    }
}
