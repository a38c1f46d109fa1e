package dev.cairn.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.GatewayLease;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.proto.GatewayView;
import dev.cairn.proto.SharedAddress;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/// One machine of a [GatewaySite], with its node, its supervisor and its servers.
final class SimulatedHost implements Host, LocalAccounts {
    /// Ends a supervisor or a command between two actions.
    static final class Crash extends RuntimeException {}

    static final class Server {
        final long startedSec;
        /// The S3 server reads its keys only at its start.
        final String loaded;
        boolean hangs;
        final Set<Integer> sessions = new TreeSet<>();

        Server(long nowSec, String loaded) {
            startedSec = nowSec;
            this.loaded = loaded;
        }
    }

    static final Map<Path, String> PACKAGED = Map.of(Path.of("/etc/samba/smb.conf"), "[global]\n", Path.of("/etc/ctdb/ctdb.conf"), "");
    private static final int LEASE_SEC = 5;

    /// The loops of [dev.cairn.gateway.host.GatewaySupervisor], in turn.
    private final class Supervisor {
        final Reconciler reconciler = new Reconciler(setup, site.nowNanos());
        final Provisioner provisioner = new Provisioner(SimulatedHost.this, GatewaySite.MOUNT, site.random);
        final CredentialManager credentials = new CredentialManager(SimulatedHost.this, site.tags);
        final Map<GatewayProtocol, ObservedState.Dated<ObservedState.Probe>> probes = new EnumMap<>(GatewayProtocol.class);
        Optional<Provision> provision = Optional.empty();
        Optional<CredentialManager.Verification> verification = Optional.empty();
        boolean isInCluster;

        void tick() {
            long now = site.nowNanos();
            // Each of the two slow loops runs at least every other second.
            if (!hungLoops.containsKey("settings") && (site.nowSec % 2 == 0 || site.random.nextBoolean())) {
                mayBlock(() -> provision = Optional.of(provisioner.provision(site.omission != GatewayOmission.VERIFY_BEFORE_SERVING
                        ? verification : verification.or(() -> Optional.of(
                                new CredentialManager.Verification(now + Duration.ofDays(1).toNanos(), true, 0, 0, List.of()))), now)));
            }
            if (isInCluster && provision.isPresent() && (site.nowSec % 2 == 1 || site.random.nextBoolean())) {
                mayBlock(() -> verification = Optional.of(credentials.verify(provision.get(), now)));
            }
            servers.keySet().forEach(protocol -> probes.put(protocol, new ObservedState.Dated<>(probe(protocol), now, now)));
            var step = reconciler.step(new ObservedState(lease, daemon != null, Set.copyOf(servers.keySet()), holds, Optional.empty(),
                    Optional.ofNullable(daemon).map(one -> new ObservedState.Dated<>(one.view, now, now)), provision, probes,
                    new TreeMap<>(), hungLoops), now);
            isInCluster = step.isInCluster();
            mayBlock(() -> apply(step.actions()));
            isEligible = step.isEligible();
            view = step.view();
        }

        /// A real loop would wait or fail, and try again.
        private void mayBlock(Step step) {
            try {
                step.run();
            } catch (IOException e) {
                if (!lastFailure.equals(e.getMessage())) {
                    site.note("%s: a loop fails: %s".formatted(name, e.getMessage()));
                }
                lastFailure = e.getMessage();
            }
        }
    }

    final String name;
    final GatewaySetup setup;
    final Map<Path, String> files = new TreeMap<>(PACKAGED);
    final Map<CredentialId.Kind, SimulatedCtdb.Database> databases = new EnumMap<>(CredentialId.Kind.class);
    final Map<GatewayProtocol, Server> servers = new EnumMap<>(GatewayProtocol.class);
    final Set<String> displaced = new TreeSet<>();
    /// See [ObservedState#busySinceNanos].
    final TreeMap<String, Long> hungLoops = new TreeMap<>();
    SimulatedCtdb.Daemon daemon;
    GatewayView view = GatewayView.getDefaultInstance();
    boolean isOn = true;
    /// The operator has stopped the supervisor.
    boolean isStopped;
    boolean isCut;
    boolean isCtdbCut;
    boolean isStalled;
    boolean isEvicted;
    boolean isSystemDiskFull;
    boolean holds;
    boolean isEligible;
    /// Each new server of these protocols hangs after its first answers.
    final Set<GatewayProtocol> hangsAgain = EnumSet.noneOf(GatewayProtocol.class);
    /// The action with this number crashes; 0 stands for none.
    int crashesAt;
    int changes;

    private final GatewaySite site;
    private GatewaySettings accounts = GatewaySettings.getDefaultInstance();
    private GatewayLease lease = GatewayLease.getDefaultInstance();
    private Supervisor supervisor;
    private boolean isEnabled;
    private String lastFailure = "";
    private long servedSec;
    private long supervisedSec;

    SimulatedHost(GatewaySite site, int number) {
        this.site = site;
        name = String.valueOf((char) ('a' + number));
        setup = GatewaySetup.newBuilder().setDir(GatewaySite.MOUNT.toString()).setAddress("192.0.2.10").setInterfaceName("eth")
                .setPrivateAddress("192.0.2." + (number + 1)).addAllProtocols(List.of("smb", "nfs", "s3"))
                .addDisplacedUnits("smbd.service").build();
    }

    SimulatedCtdb.Database database(CredentialId.Kind kind) {
        return databases.computeIfAbsent(kind, _ -> new SimulatedCtdb.Database());
    }

    boolean mountServes() {
        return isOn && !isCut && !isStalled && !isEvicted;
    }

    long silentSec() {
        return site.nowSec - servedSec;
    }

    void evict() {
        isEvicted = true;
        site.ctdb.evicted(this);
    }

    /// The unit's last commands end the servers, and remove the address.
    void endSupervisor() {
        supervisor = null;
        supervisedSec = site.nowSec;
        servers.clear();
        daemon = null;
        holds = false;
        view = GatewayView.getDefaultInstance();
    }

    void powerOff() {
        endSupervisor();
        isOn = false;
        isEligible = false;
        accounts = GatewaySettings.getDefaultInstance();
        files.keySet().removeIf(file -> file.startsWith("/run")
                || (site.omission == GatewayOmission.OWN_COPY_RESTORES && file.equals(LocalSecrets.FILE)));
    }

    void tick() {
        if (isOn && !isCut && !isStalled) {
            renewLease();
        }
        servers.forEach((protocol, server) -> server.hangs |= hangsAgain.contains(protocol) && site.nowSec - server.startedSec > 10);
        if (supervisor == null && isOn && isEnabled && !isStopped && site.nowSec - supervisedSec > 2) {
            supervisor = new Supervisor();
        }
        try {
            if (supervisor != null) {
                supervisor.tick();
            }
        } catch (Crash _) {
            site.note(name + ": the supervisor crashes");
            endSupervisor();
        }
    }

    private void renewLease() {
        var next = lease.toBuilder().setOtherServes(site.hosts.stream().anyMatch(other -> !other.equals(this) && other.mountServes()
                && other.ownRow().filter(row -> row.getState().matches("holder|standby")).isPresent()));
        if (isEvicted) {
            // The node kills the servers that have used the mount, before any call returns.
            servers.keySet().removeAll(List.of(GatewayProtocol.NFS, GatewayProtocol.S3));
            servers.values().forEach(samba -> samba.sessions.clear());
            next.setRid(lease.getRid() + (site.omission == GatewayOmission.EVICTION_WITHDRAWS ? 0 : 1));
            isEvicted = false;
        }
        servedSec = site.nowSec;
        lease = next.setEndNanos(site.nowNanos() + Duration.ofSeconds(site.omission == GatewayOmission.LAPSE_WITHDRAWS ? 9999 : LEASE_SEC)
                .toNanos()).build();
    }

    Optional<SharedAddress.Gateway> ownRow() {
        return view.getShared().getGatewaysList().stream().filter(row -> row.getNode().equals(name)).findFirst();
    }

    private ObservedState.Probe probe(GatewayProtocol protocol) {
        var server = servers.get(protocol);
        if (site.omission == GatewayOmission.PROBE_FINDS_HANGS) {
            return ObservedState.Probe.ANSWERED;
        }
        boolean waits = switch (protocol) {
            case SMB -> !site.ctdb.isUsableOn(this);
            case NFS -> site.isSlow || !site.hasNfsLock(server);
            case S3 -> false;
        };
        return server.hangs || site.nowSec == server.startedSec || (waits && site.omission == GatewayOmission.BUSY_IS_NO_HANG)
                ? ObservedState.Probe.SILENT : waits ? ObservedState.Probe.BUSY : ObservedState.Probe.ANSWERED;
    }

    /// Whether a client gets files from this server.
    boolean serves(GatewayProtocol protocol) {
        var server = servers.get(protocol);
        return server != null && !server.hangs && mountServes() && site.nowSec > server.startedSec && switch (protocol) {
            case SMB -> site.ctdb.isUsableOn(this);
            case NFS -> site.hasNfsLock(server);
            case S3 -> true;
        };
    }

    boolean accepts(CredentialId id, String secret) {
        return id.kind() == CredentialId.Kind.KEY ? serves(GatewayProtocol.S3) && servers.get(GatewayProtocol.S3).loaded.contains(secret)
                : serves(GatewayProtocol.SMB) && secret.equals(database(id.kind()).live.get(id)) && accounts.containsUsers(id.name());
    }

    private void requireMount() throws IOException {
        if (!mountServes()) {
            throw new IOException("the mount does not answer");
        }
    }

    @Override
    public DesiredState readDesired() throws IOException {
        requireMount();
        var versions = new TreeMap<>(site.versions);
        if (site.omission == GatewayOmission.VOLUME_HAS_VERSIONS) {
            versions.replaceAll((id, version) -> id.kind() == CredentialId.Kind.USER ? version
                    : database(id.kind()).recorded.getOrDefault(id, Credential.NONE).version());
        }
        var desired = DesiredState.of(site.settings, versions);
        return site.omission != GatewayOmission.NUMBERS_RETIRE ? desired
                : new DesiredState(desired.settings().toBuilder().clearRetiredIds().build(), versions);
    }

    @Override
    public void locked(Step step) throws IOException {
        requireMount();
        step.run();
    }

    @Override
    public SecretStore readStore(Set<CredentialId.Kind> kinds) throws IOException {
        if (!site.ctdb.isUsableOn(this)) {
            throw new IOException("the database is frozen");
        }
        var store = new SecretStore(new TreeMap<>(), new TreeMap<>(), database(CredentialId.Kind.KEY).generation);
        for (var kind : kinds) {
            store.live().putAll(database(kind).live);
            store.recorded().putAll(database(kind).recorded);
        }
        return store;
    }

    @Override
    public Optional<String> readFile(Path file) {
        return Optional.ofNullable(files.get(file));
    }

    @Override
    public Optional<Path> closedDirectoryAbove(Path path) {
        return site.closedDirectory.filter(path::startsWith);
    }

    @Override
    public boolean isPublic(Path directory) {
        return site.publicDirectories.contains(directory);
    }

    @Override
    public List<Path> snapshots() {
        return List.of(GatewaySite.MOUNT.resolve(".snapshots/first"));
    }

    @Override
    public LocalAccounts accounts() {
        return this;
    }

    @Override
    public List<Account> users(Collection<?> keys) {
        return new TreeMap<>(accounts.getUsersMap()).entrySet().stream()
                .filter(user -> keys.contains(user.getKey()) || keys.contains(user.getValue().getUid()))
                .map(user -> new Account(user.getKey(), user.getValue().getUid(), user.getValue().getGid())).toList();
    }

    @Override
    public List<Account> groups(Collection<?> keys) {
        return new TreeMap<>(accounts.getGroupsMap()).entrySet().stream()
                .filter(group -> keys.contains(group.getKey()) || keys.contains(group.getValue()))
                .map(group -> new Account(group.getKey(), group.getValue(), 0)).toList();
    }

    @Override
    public List<Account> groupsOf(String user) {
        return groups(accounts.getUsersOrThrow(user).getGroupsList());
    }

    @Override
    public void apply(Action action) throws IOException {
        if ((action instanceof Action.WriteFile write && write.text().equals(files.get(write.file())))
                || (action instanceof Action.InstallAccounts(var settings) && settings.equals(accounts))) {
            return;
        }
        if (crashesAt > 0 && --crashesAt == 0) {
            throw new Crash();
        }
        changes++;
        if (!(action instanceof Action.WriteFile write && write.file().startsWith("/run"))) {
            site.note(name + ": " + action.toString().replaceAll("(?s)settings=.*", ""));
        }
        switch (action) {
            case Action.StartCtdb _ -> daemon = new SimulatedCtdb.Daemon(site.nowSec);
            case Action.StartServer(var protocol) -> servers.put(protocol,
                    new Server(site.nowSec, files.get(protocol.runningConfig()) + files.get(HostFiles.S3_ACCOUNTS)));
            case Action.StopServer(var protocol) -> servers.remove(protocol);
            case Action.StopAll _ -> {
                servers.clear();
                daemon = null;
            }
            case Action.DropAddress _ -> holds = false;
            case Action.DiscardDatabases _ -> {
                assertThat(daemon).as("CTDB while its files are deleted").isNull();
                databases.keySet().removeIf(_ -> site.omission != GatewayOmission.STALE_DATABASES_ARE_DISCARDED);
            }
            case Action.WriteFile write -> {
                if (isSystemDiskFull && !write.file().startsWith("/run")) {
                    throw new IOException("No space left on device");
                }
                files.put(write.file(), write.text());
            }
            case Action.MoveFile(var from, var to) -> {
                if (site.omission != GatewayOmission.FILES_ARE_SET_ASIDE) {
                    files.put(to, Objects.requireNonNull(files.remove(from)));
                }
            }
            case Action.DeleteFile(var file) -> files.remove(file);
            case Action.InstallAccounts(var settings) -> accounts = settings;
            case Action.DisplaceUnit(var unit, _) -> displaced.add(unit);
            case Action.RestoreUnit(var unit, _) -> displaced.remove(unit);
            case Action.EnableSupervisor _ -> isEnabled = true;
            case Action.DisableSupervisor _ -> {
                isEnabled = false;
                endSupervisor();
            }
            case Action.ReloadServer _, Action.ReloadUnits _, Action.CloseShares _ -> {}
            case Action.SetSecret(var id, var secret) -> setSecret(id, secret);
            case Action.ImportPasswords(var passwords) -> {
                for (var password : passwords) {
                    setSecret(CredentialId.password(password.user()), password.secret());
                }
            }
            case Action.RecordSecret(var id, var credential) ->
                    site.ctdb.transact(this, id.kind(), one -> one.recorded.put(id, credential));
            case Action.EndSessions(int uid) -> servers.values()
                    .forEach(server -> server.sessions.removeIf(one -> one == uid && site.omission != GatewayOmission.SESSIONS_END));
            case Action.WriteSettings(var settings) -> {
                if (!settings.equals(readDesired().settings())) {
                    site.writeSettings(settings);
                }
            }
            case Action.SetVersion(var id, var version) -> {
                requireMount();
                site.setVersion(id, version);
            }
        }
    }

    /// As smbpasswd, pdbedit and `ctdb ptrans` do.
    void setSecret(CredentialId id, String secret) throws IOException {
        if (id.kind() == CredentialId.Kind.PASSWORD && !secret.isEmpty() && !accounts.containsUsers(id.name())) {
            throw new IOException("this machine has no account " + id.name());
        }
        site.ctdb.transact(this, id.kind(), database -> {
            database.live.compute(id, (_, _) -> secret.isEmpty() ? null : secret);
            database.generation++;
        });
        site.entered(id, secret);
    }

    @Override
    public String toString() {
        return name;
    }
}
