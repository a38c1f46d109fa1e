package dev.cairn.gateway;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;

/// CTDB on the machines of a [GatewaySite]. Its leader holds a lock in the volume, and a recovery gives all members the whole database
/// that has seen the most transactions.
final class SimulatedCtdb {
    /// One machine's replica of a persistent database.
    static final class Database {
        long sequence;
        long generation;
        final Map<CredentialId, String> live = new TreeMap<>();
        final Map<CredentialId, Credential> recorded = new TreeMap<>();

        Database copy() {
            var copy = new Database();
            copy.sequence = sequence;
            copy.generation = generation;
            copy.live.putAll(live);
            copy.recorded.putAll(recorded);
            return copy;
        }
    }

    /// One run of the daemon.
    static final class Daemon {
        final long startedSec;
        boolean joined;
        /// It has been out of the cluster since then.
        long ledSec;
        /// It has lost the cluster lock in an eviction, and does not know that.
        boolean isFalseLeader;
        CtdbView view = CtdbView.UNKNOWN;

        Daemon(long nowSec) {
            startedSec = nowSec;
            ledSec = nowSec;
        }
    }

    private static final int STARTS_SEC = 4;
    private static final int KEEPALIVE_SEC = 8;
    private static final int BANNED_AFTER_SEC = 20;

    private final GatewaySite site;
    private List<Daemon> members = List.of();
    private Daemon leader;
    private long wholeSec;

    SimulatedCtdb(GatewaySite site) {
        this.site = site;
    }

    private List<SimulatedHost> hostsOf(List<Daemon> daemons) {
        return site.hosts.stream().filter(host -> host.daemon != null && daemons.contains(host.daemon)).toList();
    }

    private static boolean reach(SimulatedHost one, SimulatedHost other) {
        return one.equals(other) || !(one.isCut || other.isCut || one.isCtdbCut || other.isCtdbCut);
    }

    /// A missing member freezes the databases until the recovery.
    boolean isUsableOn(SimulatedHost host) {
        var present = hostsOf(members);
        return present.contains(host) && members.contains(leader) && present.size() == members.size()
                && present.stream().allMatch(other -> reach(host, other));
    }

    void transact(SimulatedHost host, CredentialId.Kind kind, Consumer<Database> change) throws IOException {
        if (!isUsableOn(host)) {
            throw new IOException("the database is frozen");
        }
        for (var member : hostsOf(members)) {
            member.database(kind).sequence++;
            change.accept(member.database(kind));
        }
    }

    boolean isLeader(SimulatedHost host) {
        return host.daemon != null && host.daemon.equals(leader);
    }

    void evicted(SimulatedHost host) {
        if (isLeader(host)) {
            leader.isFalseLeader = true;
            leader = null;
        }
    }

    void tick() {
        var started = site.hosts.stream().filter(host -> host.daemon != null && site.nowSec - host.daemon.startedSec >= STARTS_SEC
                && !host.daemon.isFalseLeader).toList();
        var head = started.stream().filter(host -> host.daemon.equals(leader)).findFirst();
        var candidate = started.stream().filter(SimulatedHost::mountServes).findFirst();
        if (head.isPresent() && head.get().silentSec() > KEEPALIVE_SEC && candidate.filter(one -> !reach(one, head.get())).isPresent()) {
            head.get().evict();
        } else if (head.isEmpty()) {
            leader = candidate.map(host -> host.daemon).orElse(null);
        } else {
            lead(head.get(), started.stream().filter(host -> reach(head.get(), host)).toList());
        }
        site.hosts.stream().filter(host -> host.daemon != null).forEach(this::look);
    }

    private void lead(SimulatedHost head, List<SimulatedHost> reached) {
        var next = reached.stream().map(host -> host.daemon).toList();
        wholeSec = next.containsAll(members) ? site.nowSec : wholeSec;
        if (!next.equals(members) && (next.containsAll(members) || site.nowSec - wholeSec >= KEEPALIVE_SEC)) {
            for (var kind : List.of(CredentialId.Kind.PASSWORD, CredentialId.Kind.KEY)) {
                var winner = reached.stream().map(host -> host.database(kind)).max(Comparator.comparingLong(one -> one.sequence))
                        .orElseThrow();
                reached.forEach(host -> host.databases.put(kind, winner.copy()));
            }
            members = next;
            next.forEach(daemon -> daemon.joined = true);
        }
        if (isUsableOn(head)) {
            var healthy = reached.stream().filter(host -> host.isEligible).toList();
            var holder = healthy.stream().filter(host -> host.holds).findFirst().or(() -> healthy.stream().findFirst());
            reached.forEach(host -> host.holds = holder.equals(Optional.of(host)));
        }
    }

    private void look(SimulatedHost host) {
        var daemon = host.daemon;
        if (isUsableOn(host) || daemon.isFalseLeader) {
            daemon.ledSec = site.nowSec;
        }
        long outSec = site.nowSec - daemon.ledSec;
        if (outSec > 0 && outSec < KEEPALIVE_SEC && daemon.joined) {
            return;
        }
        boolean isMember = members.contains(daemon) && outSec == 0;
        var rows = site.gatewaysByNumber().stream().map(other -> {
            boolean connected = other.equals(host) || (other.daemon != null && reach(host, other) && !daemon.isFalseLeader);
            boolean active = connected && (isMember ? members.contains(other.daemon) : other.equals(host) && outSec < BANNED_AFTER_SEC);
            return new CtdbView.Member(connected, active, active && other.isEligible);
        }).toList();
        int holder = (isMember ? hostsOf(members) : List.of(host)).stream().filter(other -> other.holds)
                .mapToInt(site.gatewaysByNumber()::indexOf).findFirst().orElse(-1);
        daemon.view = new CtdbView(rows, holder, daemon.joined,
                host.holds && outSec > 0 && site.omission != GatewayOmission.NO_LEADER_WITHDRAWS);
    }
}
