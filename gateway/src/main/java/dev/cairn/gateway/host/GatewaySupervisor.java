package dev.cairn.gateway.host;

import dev.cairn.gateway.Action;
import dev.cairn.gateway.CredentialManager;
import dev.cairn.gateway.CtdbView;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.HostFiles;
import dev.cairn.gateway.ObservedState;
import dev.cairn.gateway.Provision;
import dev.cairn.gateway.Provisioner;
import dev.cairn.gateway.Reconciler;
import dev.cairn.proto.GatewayLease;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.text.Reason;
import dev.cairn.util.Poll;
import dev.cairn.util.Worker;
import java.io.IOException;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The process of `cairn gateway run`. It gives the rules their threads and their clock, and has no rule of its own.
///
/// It is no part of the node, because it must act when the node stalls. Its main loop touches neither the volume nor CTDB.
@NullMarked
public final class GatewaySupervisor {
    private static final Logger LOG = LoggerFactory.getLogger(GatewaySupervisor.class);
    private static final Duration INTERVAL = Duration.ofSeconds(1);
    /// News from another loop brings the next step forward, because a start or a reload takes several steps in turn.
    private static final Duration INTERVAL_MIN = Duration.ofMillis(200);
    private static final Duration POLL_INTERVAL = Duration.ofSeconds(2);
    /// For the settings' times, and for CTDB while a machine is about to get ready.
    private static final Duration QUICK_POLL_INTERVAL = Duration.ofMillis(400);
    private static final Duration PROBE_INTERVAL = Duration.ofSeconds(5);
    private static final Duration QUICK_POLL_FOR = Duration.ofSeconds(15);
    /// A password that smbpasswd has changed is final only when the supervisor has seen it.
    private static final Duration WATCH_INTERVAL = Duration.ofMillis(50);

    private final GatewaySetup setup;
    private final GatewayHost host;
    private final Reconciler reconciler;
    private final Provisioner provisioner;
    private final CredentialManager credentials;
    private final Worker settingsLoop = new Worker("settings", POLL_INTERVAL, this::provision);
    private final Worker secretsLoop = new Worker("secrets", POLL_INTERVAL, this::verify);
    private final Worker ctdbLoop = new Worker("ctdb", POLL_INTERVAL, this::askCtdb);
    private final Semaphore news = new Semaphore(0);
    private final Map<GatewayProtocol, Worker> probeLoops = new EnumMap<>(GatewayProtocol.class);
    private final Map<GatewayProtocol, ObservedState.Dated<ObservedState.Probe>> probes = new ConcurrentHashMap<>();
    private volatile Optional<Provision> provision = Optional.empty();
    private volatile Optional<CredentialManager.Verification> verification = Optional.empty();
    private volatile Optional<ObservedState.Dated<CtdbView>> ctdb = Optional.empty();
    // The main loop publishes the following fields.
    private volatile Set<String> units = Set.of();
    private volatile CtdbView cluster = CtdbView.UNKNOWN;
    private volatile boolean isInCluster;
    private volatile Set<GatewayProtocol> starting = Set.of();
    /// Only the loop that asks CTDB uses this.
    private long ctdbChangedNanos = System.nanoTime();

    public GatewaySupervisor(GatewaySetup setup) {
        this.setup = setup;
        host = new GatewayHost(Path.of(setup.getDir()));
        reconciler = new Reconciler(setup, System.nanoTime());
        provisioner = new Provisioner(host, Path.of(setup.getDir()), new SecureRandom());
        credentials = new CredentialManager(host, new SecureRandom());
        for (var protocol : GatewayProtocol.values()) {
            probeLoops.put(protocol, new Worker("probe-" + protocol.word(), PROBE_INTERVAL, () -> probe(protocol)));
        }
    }

    /// If the steps keep failing, systemd's watchdog ends this process, and the unit removes the address.
    ///
    /// @param ping tells that watchdog of a step
    public void runForEver(Runnable ping) {
        try {
            host.apply(HostFiles.upgrade(host));
        } catch (IOException e) {
            LOG.warn("cannot bring {} up to date, and tries again at its next start: {}", HostFiles.SUPERVISOR_UNIT, Reason.of(e));
        }
        Stream.concat(probeLoops.values().stream(), Stream.of(settingsLoop, secretsLoop, ctdbLoop,
                watch("databases", WATCH_INTERVAL, CtdbSecrets::fileTimes, secretsLoop),
                watch("volume", QUICK_POLL_INTERVAL, host.directory()::changeTimes, settingsLoop))).forEach(Worker::start);
        while (true) {
            try {
                step();
                ping.run();
            } catch (IOException e) {
                LOG.warn("a step of the supervisor has failed, and is tried again: {}", Reason.of(e));
            }
            awaitNextStep();
        }
    }

    private void awaitNextStep() {
        LockSupport.parkNanos(INTERVAL_MIN.toNanos());
        try {
            var _ = news.tryAcquire(INTERVAL.minus(INTERVAL_MIN).toNanos(), TimeUnit.NANOSECONDS);
            news.drainPermits();
        } catch (InterruptedException e) {
            LOG.debug("an interrupt has brought the next step forward", e);
        }
    }

    /// Wakes a loop whenever the files' times change.
    private static Worker watch(String name, Duration interval, Poll.Attempt<?, IOException> times, Worker loop) {
        var last = new AtomicReference<Object>(List.of());
        return new Worker(name, interval, () -> {
            var now = times.run();
            if (!now.equals(last.getAndSet(now))) {
                loop.wake();
            }
        });
    }

    private void step() throws IOException {
        var present = GatewayUnits.present();
        var failures = new TreeMap<String, String>();
        var busySinceNanos = new TreeMap<String, Long>();
        for (var loop : Worker.all()) {
            if (loop.state() == Worker.State.FAILED) {
                loop.failure().ifPresent(why -> failures.put(loop.name(), why));
            } else if (loop.state() != Worker.State.IDLE) {
                busySinceNanos.put(loop.name(), loop.sinceNanos());
            }
        }
        var lease = GatewayFiles.read(HostFiles.LEASE, GatewayLease.newBuilder()).orElseGet(GatewayLease::newBuilder).build();
        var seen = new ObservedState(lease, present.contains(HostFiles.CTDB_UNIT),
                Stream.of(GatewayProtocol.values()).filter(protocol -> present.contains(protocol.unit())).collect(Collectors.toSet()),
                LocalNetwork.has(setup.getAddress()), host.whyOutdated(GatewayFiles.setup().orElse(setup)), ctdb, provision,
                Map.copyOf(probes), failures, busySinceNanos);
        var step = reconciler.step(seen, System.nanoTime());
        step.withdrawal().ifPresent(why -> LOG.warn("this machine withdraws from {}: {}", setup.getAddress(), why));
        boolean joins = step.isInCluster() && !isInCluster;
        units = present;
        cluster = reconciler.cluster();
        isInCluster = step.isInCluster();
        starting = step.starting();
        if (joins) {
            secretsLoop.wake();
        }
        starting.forEach(protocol -> Objects.requireNonNull(probeLoops.get(protocol)).wake());
        for (var action : step.actions()) {
            apply(action);
        }
        host.apply(step.isEligible() ? new Action.WriteFile(HostFiles.ELIGIBLE, "", Action.WriteFile.PUBLIC)
                : new Action.DeleteFile(HostFiles.ELIGIBLE));
        GatewayFiles.write(HostFiles.VIEW, step.view());
    }

    /// One server's failure must not hold up the others. Any other failure ends the step, because the next action may depend on it.
    private void apply(Action action) throws IOException {
        try {
            host.apply(action);
        } catch (IOException e) {
            reconciler.failed(action);
            if (!(action instanceof Action.StartServer || action instanceof Action.StopServer || action instanceof Action.ReloadServer)) {
                throw e;
            }
            LOG.warn("{} has failed, and gets another try: {}", action, Reason.of(e));
        }
    }

    private void provision() throws IOException {
        var next = provisioner.provision(verification, System.nanoTime());
        boolean isNew = provision.filter(last -> last.desired().equals(next.desired()) && last.servers().equals(next.servers())).isEmpty();
        boolean isNews = isNew || next.verification().filter(now -> isNew(provision.flatMap(Provision::verification), now)).isPresent();
        provision = Optional.of(next);
        if (isNew) {
            secretsLoop.wake();
        }
        if (isNews) {
            news.release();
        }
    }

    private static boolean isNew(Optional<CredentialManager.Verification> former, CredentialManager.Verification next) {
        return former.filter(last -> last.generation() == next.generation() && last.changes() == next.changes()
                && next.beganNanos() - last.beganNanos() < PROBE_INTERVAL.toNanos()).isEmpty();
    }

    private void verify() throws IOException {
        long now = System.nanoTime();
        if (isInCluster && provision.isPresent()) {
            var next = credentials.verify(provision.orElseThrow(), now);
            boolean isNew = isNew(verification, next);
            verification = Optional.of(next);
            if (isNew) {
                settingsLoop.wake();
            }
        }
        // CTDB refuses this until all running machines have the new list.
        if (!cluster.members().isEmpty()
                && provision.filter(last -> cluster.members().size() < last.desired().settings().getMachinesCount()).isPresent()) {
            HostTools.run("ctdb", "reloadnodes");
        }
    }

    private void askCtdb() throws IOException {
        long asked = System.nanoTime();
        var answer = units.contains(HostFiles.CTDB_UNIT) ? Ctdb.ask(cluster, LocalNetwork.has(setup.getAddress()))
                : Optional.<CtdbView>empty();
        if (answer.isPresent()) {
            ctdb = Optional.of(new ObservedState.Dated<>(answer.get(), asked, System.nanoTime()));
            if (!answer.get().equals(cluster)) {
                ctdbChangedNanos = asked;
                news.release();
            }
        }
        boolean isUnsettled = answer.filter(view -> view.holder() >= 0
                && view.members().stream().allMatch(member -> member.healthy() || !member.connected())).isEmpty();
        if (isUnsettled && asked - ctdbChangedNanos < QUICK_POLL_FOR.toNanos()) {
            ctdbLoop.sleepAfterStep(QUICK_POLL_INTERVAL);
        }
    }

    private void probe(GatewayProtocol protocol) throws IOException {
        long asked = System.nanoTime();
        var server = provision.map(last -> last.servers().get(protocol)).filter(_ -> units.contains(protocol.unit()));
        if (server.isPresent()) {
            probes.put(protocol, new ObservedState.Dated<>(ServerProbe.of(server.get()), asked, System.nanoTime()));
            if (starting.contains(protocol)) {
                news.release();
            }
        }
    }
}
