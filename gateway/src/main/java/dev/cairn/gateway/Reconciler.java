package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.proto.GatewayView;
import dev.cairn.proto.SharedAddress;
import dev.cairn.text.Redaction;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Decides at each step of the supervisor what has to run on this machine, and what the status says. It needs neither the volume nor CTDB
/// for that, so it can withdraw while they hang.
///
///     withdrawn --enabled, and the mount serves--> CTDB runs --joins--> in the cluster --the secrets are verified--> serving
///     any state --[FailoverRules] says so--> withdrawn
@NullMarked
public final class Reconciler {
    /// @param withdrawal why this step ends a run of CTDB
    /// @param isEligible whether CTDB may give this machine the address
    /// @param isInCluster whether CTDB's databases can be used
    /// @param starting   the servers whose first answer is awaited
    public record Step(List<Action> actions, Optional<String> withdrawal, boolean isEligible, boolean isInCluster,
            Set<GatewayProtocol> starting, GatewayView view) {}

    private static final Duration JOINS_WITHIN = Duration.ofMinutes(1);
    private static final Duration ROUND_MAX = Duration.ofMinutes(2);
    /// An older look at the volume may not know that this machine has missed a change.
    private static final Duration PROVISION_CURRENT = Duration.ofSeconds(5);
    /// The others need longer to go on without a machine, so they can change no secret sooner.
    private static final Duration VERIFICATION_CURRENT = Duration.ofSeconds(5);

    private final GatewaySetup setup;
    private final Map<GatewayProtocol, ServerRules> servers = new EnumMap<>(GatewayProtocol.class);
    /// Present while CTDB runs.
    private Optional<FailoverRules> run = Optional.empty();
    /// False from a discard until CTDB has joined.
    private boolean runHasOwnDatabases;
    private long generation;
    /// The last time at which this machine was not in the cluster, and may therefore have got other databases.
    private long outsideNanos;
    private long excusedNanos;
    /// The last time at which the mount did not serve, so that any loop may have waited for it.
    private long unservedNanos;

    public Reconciler(GatewaySetup setup, long nowNanos) {
        this.setup = setup;
        Stream.of(GatewayProtocol.values()).forEach(protocol -> servers.put(protocol, new ServerRules(protocol, nowNanos)));
        outsideNanos = nowNanos;
        excusedNanos = nowNanos;
        unservedNanos = nowNanos;
    }

    public CtdbView cluster() {
        return run.map(FailoverRules::cluster).orElse(CtdbView.UNKNOWN);
    }

    /// Tells of an action that has failed. A failed start of CTDB shows at the next step by itself.
    public void failed(Action action) {
        if (action instanceof Action.ReloadServer(var protocol)) {
            Objects.requireNonNull(servers.get(protocol)).actionFailed();
        }
    }

    public Step step(ObservedState seen, long nowNanos) {
        var settings = seen.provision().map(provision -> provision.desired().settings()).orElse(GatewaySettings.getDefaultInstance());
        int number = DesiredState.numberOf(settings, setup.getPrivateAddress());
        boolean enabled = number >= 0 && settings.getMachines(number).getEnabled();
        boolean mountServes = FailoverRules.mountServes(seen.lease(), nowNanos);
        var actions = new ArrayList<Action>();
        var withdrawal = run.flatMap(rules -> enabled ? whyWithdraw(rules, seen, nowNanos) : Optional.of("it was disabled"));
        run = run.filter(_ -> withdrawal.isEmpty());
        if (run.isEmpty()) {
            withdrawOrStart(seen, number, enabled && mountServes, actions, nowNanos);
        }
        boolean inCluster = cluster().joined() && cluster().member(number).active();
        outsideNanos = inCluster && !mayBeCutOff(seen) ? outsideNanos : nowNanos;
        excusedNanos = inCluster || !mountServes ? nowNanos : excusedNanos;
        unservedNanos = mountServes ? unservedNanos : nowNanos;
        if (generation != settings.getGeneration()) {
            generation = settings.getGeneration();
            servers.values().forEach(server -> server.forgetFailures(nowNanos));
        }
        var verification = seen.provision().flatMap(Provision::verification).filter(last -> last.beganNanos() - outsideNanos > 0);
        boolean ready = verification.filter(CredentialManager.Verification::isSafe).isPresent()
                && seen.provision().orElseThrow().servers().size() == settings.getServicesCount()
                && seen.provision().orElseThrow().withheld().isEmpty();
        for (var server : servers.entrySet()) {
            var provision = seen.provision().filter(last -> !last.withheld().contains(server.getKey()));
            var wanted = provision.map(last -> last.servers().get(server.getKey())).filter(_ -> switch (server.getKey()) {
                case SMB -> verification.filter(CredentialManager.Verification::isSafe).isPresent();
                case S3 -> verification.isPresent();
                case NFS -> inCluster && seen.holds();
            });
            server.getValue().next(wanted, seen, mountServes, nowNanos).filter(_ -> run.isPresent()).ifPresent(actions::add);
            ready &= server.getValue().isReady(wanted);
        }
        var ofServers = servers.values().stream().flatMap(server -> server.faults(nowNanos).stream()).toList();
        var faults = seen.provision().isPresent() && !enabled
                ? List.of(GatewayFault.impairing("disabled", "it was disabled from elsewhere; run 'cairn gateway disable DIR' there"))
                : Stream.of(ofMachine(seen, nowNanos), ofServers, seen.provision().map(Provision::faults).orElse(List.of()),
                        verification.map(CredentialManager.Verification::faults).orElse(List.of())).flatMap(List::stream).toList();
        // A move costs every SMB client its open files, which one user's account does not justify.
        boolean isImpaired = (seen.holds() ? ofServers : faults).stream().anyMatch(GatewayFault::impairs)
                || seen.provision().filter(last -> !last.withheld().isEmpty()).isPresent()
                || verification.filter(last -> !last.isSafe()).isPresent();
        boolean isReady = ready;
        return new Step(actions, withdrawal, run.filter(rules -> rules.isEligible(seen.holds(), isReady, isImpaired, nowNanos)).isPresent(),
                inCluster, servers.keySet().stream().filter(protocol -> Objects.requireNonNull(servers.get(protocol)).isStarting())
                        .collect(Collectors.toSet()),
                view(describe(settings, number, seen, verification.filter(_ -> isReady)), faults, nowNanos));
    }

    private Optional<String> whyWithdraw(FailoverRules rules, ObservedState seen, long nowNanos) {
        seen.ctdb().ifPresent(rules::heard);
        if (!seen.ctdbRuns()) {
            return Optional.of("CTDB has ended");
        }
        runHasOwnDatabases |= rules.cluster().joined();
        boolean isOutside = !rules.cluster().joined() || !rules.isActive();
        return runHasOwnDatabases && isOutside && mustDiscard(seen) ? Optional.of("its databases may have a revoked secret")
                : rules.whyWithdraw(seen.lease(), nowNanos);
    }

    /// When machines meet, CTDB keeps the database that has seen more transactions. That could put a revoked password under the running
    /// Samba of another machine. A machine that is alone keeps its databases, and corrects them before it serves.
    private static boolean mustDiscard(ObservedState seen) {
        return seen.lease().getOtherServes() && seen.provision().filter(last -> !last.outdatedKinds().isEmpty()).isPresent();
    }

    /// CTDB freezes the databases of a machine that it has cut off, but calls it active. If the others then end, old passwords thaw under
    /// its running Samba. A holder that hears a leader is not cut off, and its clients must not pay for a slow verification.
    private boolean mayBeCutOff(ObservedState seen) {
        return (!seen.holds() || cluster().isLeaderless()) && seen.provision()
                .filter(last -> last.outdatedKinds().contains(CredentialId.Kind.PASSWORD))
                .flatMap(last -> last.verification().filter(one -> last.readNanos() - one.beganNanos() > VERIFICATION_CURRENT.toNanos()))
                .isPresent();
    }

    /// The servers end before the address goes, so that they accept no further connection.
    private void withdrawOrStart(ObservedState seen, int number, boolean mayStart, List<Action> actions, long nowNanos) {
        boolean anyRuns = seen.ctdbRuns() || !seen.running().isEmpty();
        if (anyRuns) {
            actions.add(new Action.StopAll());
        }
        if (seen.holds()) {
            actions.add(new Action.DropAddress());
        }
        if (mayStart && actions.isEmpty() && seen.outdated().isEmpty()
                && seen.provision().filter(last -> nowNanos - last.readNanos() < PROVISION_CURRENT.toNanos()).isPresent()) {
            runHasOwnDatabases = !mustDiscard(seen);
            actions.addAll(runHasOwnDatabases ? List.of(new Action.StartCtdb())
                    : List.of(new Action.DiscardDatabases(), new Action.StartCtdb()));
            run = Optional.of(new FailoverRules(number, seen.lease(), nowNanos));
        }
    }

    private List<GatewayFault> ofMachine(ObservedState seen, long nowNanos) {
        var faults = new ArrayList<GatewayFault>();
        seen.outdated().ifPresent(why -> faults.add(GatewayFault.impairing("setup", why).forEach(List.of(why))));
        seen.failures().forEach((loop, why) -> faults.add(GatewayFault.impairing(loop,
                Redaction.withDetails("its task '%s' fails; see 'journalctl -u cairn-gateway'".formatted(loop), why))));
        if (faults.isEmpty() && nowNanos - excusedNanos >= JOINS_WITHIN.toNanos()) {
            faults.add(GatewayFault.impairing("ctdb", "CTDB has not joined the others; open port 4379 between the machines, and see "
                    + "'journalctl -u " + HostFiles.CTDB_UNIT + "'"));
        }
        // A slow volume may be the cause, and that must not move the address.
        seen.busySinceNanos().forEach((loop, sinceNanos) -> {
            if (Math.min(nowNanos - sinceNanos, nowNanos - unservedNanos) > ROUND_MAX.toNanos()) {
                faults.add(GatewayFault.advisory(loop + "-hangs", ("its task '%s' has hung for two minutes, so changes may not reach it; "
                        + "end any stopped command of the gateways, or run 'systemctl restart cairn-gateway' there").formatted(loop), ""));
            }
        });
        return faults;
    }

    private static GatewayView view(SharedAddress.Builder shared, List<GatewayFault> faults, long nowNanos) {
        var view = GatewayView.newBuilder().setAtNanos(nowNanos).setShared(shared);
        faults.forEach(fault -> view.addFaultsBuilder().addAllSubjects(fault.subjects()).setText(fault.text()));
        return view.setTrouble(faults.isEmpty() ? "" : faults.getFirst().text()).build();
    }

    /// @param inForce is empty unless all servers run as they should
    private SharedAddress.Builder describe(GatewaySettings settings, int own, ObservedState seen,
            Optional<CredentialManager.Verification> inForce) {
        var cluster = cluster();
        var shared = SharedAddress.newBuilder().setAddress(setup.getAddress());
        GatewayProtocol.of(settings.getServicesMap().keySet()).forEach(protocol -> shared.addProtocols(protocol.word()));
        int holder = seen.holds() ? own : cluster.holder() == own ? -1 : cluster.holder();
        for (int number = 0; number < settings.getMachinesCount(); number++) {
            var member = cluster.member(number);
            if (settings.getMachines(number).getEnabled()) {
                var state = !member.connected() ? GatewayState.DOWN : number == holder ? GatewayState.HOLDER
                        : member.healthy() ? GatewayState.STANDBY : GatewayState.UNREADY;
                var row = shared.addGatewaysBuilder().setNode(settings.getMachines(number).getNode()).setState(state);
                if (number == own && (inForce.isPresent() || !seen.running().isEmpty())) {
                    row.setCredentialChanges(0);
                    inForce.ifPresent(last -> row.setGeneration(last.generation()).setCredentialChanges(last.changes()));
                }
            }
        }
        return shared;
    }
}
