package dev.cairn.node.gateway;

import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.node.systemd.ServiceManager;
import dev.cairn.proto.GatewayLease;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.proto.GatewayView;
import dev.cairn.proto.SharedAddress;
import dev.cairn.text.Reason;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The process of `cairn gateway run`: it keeps CTDB and the servers running for as long as [FailoverRules] allows.
///
/// It is no part of the node, because it must act when the node stalls. Its main loop touches neither the volume nor CTDB.
@NullMarked
public final class GatewaySupervisor {
    private static final Logger LOG = LoggerFactory.getLogger(GatewaySupervisor.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);
    private static final Duration JOINS_WITHIN = Duration.ofMinutes(1);

    private final GatewaySetup setup;
    private final SettingsFollower follower;
    private final List<SupervisedServer> servers;
    /// Present while CTDB runs.
    private volatile Optional<FailoverRules> run = Optional.empty();
    private long generation;
    private long inClusterNanos = System.nanoTime();

    public GatewaySupervisor(GatewaySetup setup) {
        this.setup = setup;
        var directory = new GatewayDirectory(Path.of(setup.getDir()));
        follower = new SettingsFollower(directory);
        servers = Stream.of(GatewayProtocol.values()).map(protocol -> new SupervisedServer(protocol, directory)).toList();
    }

    /// If the steps keep failing, systemd's watchdog ends this process, and the unit removes the address.
    public void runForEver(ServiceManager systemd) {
        new Worker("settings", POLL_INTERVAL, () -> follower.follow(cluster())).start();
        new Worker("ctdb", POLL_INTERVAL, this::askCtdb).start();
        while (true) {
            try {
                step();
                systemd.ping();
            } catch (IOException e) {
                LOG.warn("a step of the supervisor has failed, and is tried again: {}", Reason.of(e));
            }
            LockSupport.parkNanos(INTERVAL.toNanos());
        }
    }

    private Ctdb.Cluster cluster() {
        return run.map(FailoverRules::cluster).orElse(Ctdb.Cluster.UNKNOWN);
    }

    private void askCtdb() throws IOException {
        var rules = run;
        if (rules.isPresent()) {
            boolean leaderless = LocalNetwork.has(setup.getAddress()) && !Ctdb.hearsLeader();
            Ctdb.ask(rules.get().cluster()).ifPresent(answer -> rules.get().heard(answer, leaderless, System.nanoTime()));
        }
    }

    private void step() throws IOException {
        var units = GatewayUnits.present();
        var lease = GatewayFiles.read(GatewayFiles.LEASE, GatewayLease.newBuilder()).orElseGet(GatewayLease::newBuilder).build();
        long now = System.nanoTime();
        var applied = follower.applied();
        var settings = applied.map(SettingsFollower.Applied::settings).orElse(GatewaySettings.getDefaultInstance());
        int number = GatewayDirectory.numberOf(settings, setup.getPrivateAddress());
        boolean enabled = number >= 0 && settings.getMachines(number).getEnabled();
        boolean mountServes = FailoverRules.mountServes(lease, now);
        run.flatMap(rules -> !enabled ? Optional.of("it was disabled") : units.contains(Ctdb.UNIT) ? rules.whyWithdraw(lease, now)
                : Optional.of("CTDB has ended")).ifPresent(why -> {
                    LOG.warn("this machine withdraws from {}: {}", setup.getAddress(), why);
                    run = Optional.empty();
                });
        var outdated = HostConfig.whyOutdated(GatewayFiles.setup().orElse(setup));
        if (run.isEmpty()) {
            withdraw(units);
            if (enabled && mountServes && units.isEmpty() && outdated.isEmpty()) {
                GatewayUnits.startCtdb();
                run = Optional.of(new FailoverRules(number, lease, now));
            }
        }
        var cluster = cluster();
        boolean inCluster = cluster.joined() && cluster.member(number).active();
        boolean holds = LocalNetwork.has(setup.getAddress());
        boolean ready = applied.isPresent() && reconcile(applied.get(), protocol -> inCluster && (holds || protocol != GatewayProtocol.NFS),
                units, mountServes, now) && inCluster;
        inClusterNanos = inCluster || !mountServes ? now : inClusterNanos;
        var trouble = applied.isPresent() && !enabled ? Optional.of("it was disabled from elsewhere; run 'cairn gateway disable DIR' there")
                : outdated.or(() -> trouble(now)).or(() -> applied.flatMap(SettingsFollower.Applied::trouble));
        // A move costs every SMB client its open files, which one user's account does not justify.
        boolean isImpaired = holds ? servers.stream().anyMatch(server -> server.trouble().isPresent()) : trouble.isPresent();
        if (run.filter(rules -> rules.isEligible(holds, ready, isImpaired, now)).isPresent()) {
            GatewayFiles.write(GatewayFiles.ELIGIBLE, "", GatewayFiles.PUBLIC);
        } else {
            Files.deleteIfExists(GatewayFiles.ELIGIBLE);
        }
        GatewayFiles.write(GatewayFiles.VIEW, GatewayView.newBuilder().setAtNanos(now).setTrouble(trouble.orElse(""))
                .setShared(describe(settings, cluster, number, holds, ready)));
    }

    /// The servers end first, so that they accept no further connection.
    private void withdraw(Set<String> units) throws IOException {
        if (!units.isEmpty()) {
            GatewayUnits.stopAll();
        }
        if (LocalNetwork.has(setup.getAddress())) {
            HostTools.run("sh", "-c", LocalNetwork.removal(setup));
        }
    }

    private boolean reconcile(SettingsFollower.Applied applied, Predicate<GatewayProtocol> wanted, Set<String> units, boolean mountServes,
            long now) {
        boolean ready = applied.configs().size() == applied.settings().getServicesCount();
        for (var server : servers) {
            if (generation != applied.generation()) {
                server.forgetFailure(now);
            }
            var config = Optional.ofNullable(applied.configs().get(server.protocol)).filter(_ -> wanted.test(server.protocol));
            ready &= server.reconcile(config, units.contains(server.protocol.unit()), mountServes, now);
        }
        generation = applied.generation();
        return ready;
    }

    private Optional<String> trouble(long now) {
        return Worker.all().stream().filter(worker -> worker.state() == Worker.State.FAILED).flatMap(worker -> worker.failure().stream())
                .findFirst().or(() -> now - inClusterNanos < JOINS_WITHIN.toNanos() ? Optional.empty() : Optional.of(
                        "CTDB has not joined the others; open port 4379 between the machines, and see 'journalctl -u " + Ctdb.UNIT + "'"))
                .or(() -> servers.stream().flatMap(server -> server.trouble().stream()).findFirst());
    }

    private SharedAddress.Builder describe(GatewaySettings settings, Ctdb.Cluster cluster, int own, boolean holds, boolean ready) {
        var shared = SharedAddress.newBuilder().setAddress(setup.getAddress());
        GatewayProtocol.of(settings.getServicesMap().keySet()).forEach(protocol -> shared.addProtocols(protocol.word()));
        int holder = holds ? own : cluster.holder() == own ? -1 : cluster.holder();
        for (int number = 0; number < settings.getMachinesCount(); number++) {
            var member = cluster.member(number);
            if (settings.getMachines(number).getEnabled()) {
                var state = !member.connected() ? SharedAddressView.DOWN : number == holder ? SharedAddressView.HOLDER
                        : member.healthy() ? SharedAddressView.STANDBY : SharedAddressView.UNREADY;
                shared.addGatewaysBuilder().setNode(settings.getMachines(number).getNode()).setState(state)
                        .setGeneration(number == own && ready ? generation : 0);
            }
        }
        return shared;
    }
}
