package dev.cairn.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.SharedAddress;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// Three gateways with their volume, a second at a time, and the oracle that watches them.
final class GatewaySite {
    static final Path MOUNT = Path.of("/archive");
    private static final Map<String, String> CONFIGS = Map.of("smb", "[shared]\npath = /archive/shared\n",
            "nfs", "EXPORT { Export_Id = 1; Path = /archive/shared; }\n", "s3", "BUCKETS=/archive/s3\n");
    /// CTDB has no leader for 40 s before a holder withdraws.
    private static final int TWO_HOLDERS_SEC_MAX = 50;
    private static final int COMMAND_WAITS_SEC = 180;

    interface Command {
        void run(GatewayOperations operations) throws IOException;
    }

    /// A revocation that counts as acknowledged once its condition holds.
    ///
    /// @param uids whose sessions have to end
    private record Revocation(Set<String> secrets, Set<Integer> uids, BooleanSupplier isAcknowledged, long untilSec) {}

    final GatewayOmission omission;
    final SplittableRandom random;
    final RandomGenerator tags;
    final List<SimulatedHost> hosts = IntStream.range(0, 3).mapToObj(number -> new SimulatedHost(this, number)).toList();
    final SimulatedCtdb ctdb = new SimulatedCtdb(this);
    final SortedMap<CredentialId, CredentialVersion> versions = new TreeMap<>();
    GatewaySettings settings = GatewaySettings.getDefaultInstance();
    Optional<Path> closedDirectory = Optional.empty();
    Set<Path> publicDirectories = Set.of();
    long nowSec = 1000;
    boolean isFull;
    boolean isSlow;
    /// A machine has lost its copies of the secrets, which may have been the only ones.
    boolean mayLoseSecrets;

    private final Map<String, CredentialId> secrets = new LinkedHashMap<>();
    private final Set<String> revoked = new LinkedHashSet<>();
    private final Set<Integer> removedUids = new TreeSet<>();
    private final Set<Integer> endedUids = new TreeSet<>();
    private final List<Revocation> revocations = new ArrayList<>();
    private final Map<String, Long> rightfulSec = new TreeMap<>();
    private final Deque<String> notes = new ArrayDeque<>();
    private SimulatedHost.Server nfsLockOwner;

    GatewaySite(long seed, GatewayOmission omission) {
        this.omission = omission;
        random = new SplittableRandom(seed);
        tags = omission != GatewayOmission.VERSIONS_HAVE_TAGS ? random : () -> 0;
        hosts.forEach(this::enable);
        pass(30);
        assertThat(run(hosts.getFirst(), operations -> operations.enterSecrets("a", List.of(), Optional.empty()))).isTrue();
    }

    long nowNanos() {
        return Duration.ofSeconds(nowSec).toNanos();
    }

    void note(String text) {
        notes.add(nowSec + " " + text);
        if (notes.size() > 400) {
            notes.removeFirst();
        }
    }

    String lastNotes() {
        return String.join("\n", notes);
    }

    List<SimulatedHost> gatewaysByNumber() {
        return settings.getMachinesList().stream().map(machine -> hosts.get(machine.getNode().charAt(0) - 'a')).toList();
    }

    List<SimulatedHost> holders() {
        return hosts.stream().filter(host -> host.holds).toList();
    }

    DesiredState desired() {
        return DesiredState.of(settings, versions);
    }

    // ---- the volume

    /// Each gateway keeps reading these files, so a change takes their lock from the silent mounts.
    private void evictSilentMounts() {
        hosts.stream().filter(host -> host.isOn && !host.mountServes()).forEach(SimulatedHost::evict);
    }

    void writeSettings(GatewaySettings next) throws IOException {
        if (isFull) {
            throw new IOException("No space left on device");
        }
        var before = desired().settings().getUsersMap();
        next.getUsersMap().forEach((name, user) -> assertThat(!before.containsKey(name) && removedUids.contains(user.getUid()))
                .as("the number of a removed user is given to " + name).isFalse());
        evictSilentMounts();
        settings = next;
    }

    void setVersion(CredentialId id, CredentialVersion version) throws IOException {
        if (isFull && (!versions.containsKey(id) || omission == GatewayOmission.REMOVAL_NEEDS_NO_SPACE)) {
            throw new IOException("No space left on device");
        }
        if (id.kind() == CredentialId.Kind.USER && version.isRemoved()) {
            removedUids.add(settings.getUsersOrThrow(id.name()).getUid());
        }
        evictSilentMounts();
        versions.put(id, version);
    }

    /// The operator deletes the gateways' directory.
    void forgetVolume() {
        settings = GatewaySettings.getDefaultInstance();
        versions.clear();
    }

    boolean hasNfsLock(SimulatedHost.Server server) {
        return omission == GatewayOmission.GANESHA_TAKES_A_LOCK || server.equals(nfsLockOwner);
    }

    private void passNfsLock() {
        var owner = hosts.stream().filter(host -> nfsLockOwner != null && nfsLockOwner.equals(host.servers.get(GatewayProtocol.NFS))
                && !host.isEvicted).findFirst();
        var waiting = hosts.stream().filter(host -> host.mountServes() && host.servers.containsKey(GatewayProtocol.NFS)
                && !owner.equals(Optional.of(host))).findFirst();
        if (owner.isEmpty()) {
            nfsLockOwner = waiting.map(host -> host.servers.get(GatewayProtocol.NFS)).orElse(null);
        } else if (waiting.isPresent() && owner.get().silentSec() > 5) {
            owner.get().evict();
        }
    }

    // ---- commands

    /// Returns whether the command has succeeded.
    boolean run(SimulatedHost host, Command command) {
        try {
            command.run(new GatewayOperations(host, random));
            return true;
        } catch (IOException | SimulatedHost.Crash e) {
            note(host + ": the command fails: " + e);
            return false;
        }
    }

    boolean enable(SimulatedHost host) {
        return run(host, operations -> {
            operations.enrol(host.name, next -> {
                CONFIGS.forEach((word, config) -> next.putServices(word,
                        next.getServicesOrDefault(word,
                                GatewaySettings.Service.newBuilder().setConfig(config).setFoundingNode("a").build())));
                new AccountRules(next, host).add(AccountRules.S3_USER, Optional.empty());
                DesiredState.enable(next, host.name, host.setup);
            });
            operations.install(host.setup, new HostFiles.Launcher("/usr/bin/cairn", "/usr/bin/cairn", List.of(), "cairn-archive.service"));
        });
    }

    boolean disable(SimulatedHost host) {
        boolean othersRun = hosts.stream().anyMatch(other -> !other.equals(host) && other.serves(GatewayProtocol.SMB));
        mayLoseSecrets |= othersRun;
        boolean isDone = run(host, operations -> {
            operations.change(next -> DesiredState.disable(next, host.name));
            if (HostFiles.readSetup(host).isPresent()) {
                operations.uninstall(host.setup, othersRun);
            }
        });
        if (isDone) {
            var left = new TreeMap<>(host.files);
            left.keySet().removeIf(file -> !file.startsWith("/etc"));
            assertThat(left).as("the files after disable").isEqualTo(SimulatedHost.PACKAGED);
            assertThat(host.displaced).as("the units that stay off after disable").isEmpty();
        }
        return isDone;
    }

    void entered(CredentialId id, String secret) {
        if (!secret.isEmpty()) {
            secrets.put(secret, id);
        }
    }

    private Set<String> secretsOf(CredentialId id) {
        return secrets.keySet().stream().filter(secret -> secrets.get(secret).equals(id)).collect(Collectors.toSet());
    }

    /// As the command, this ends well only when every gateway that may serve has followed.
    private boolean revoke(SimulatedHost host, CredentialId id, Set<Integer> uids, Command command) {
        var former = secretsOf(id);
        note("%s: a command revokes %s".formatted(host, id));
        if (!run(host, command)) {
            return false;
        }
        long generation = settings.getGeneration() + host.database(CredentialId.Kind.KEY).generation;
        long changes = desired().credentialChanges();
        revocations.add(new Revocation(former, uids, () -> host.ownRow().isPresent() && host.view.getShared().getGatewaysList().stream()
                .allMatch(row -> GatewayState.hasFollowed(asReported(row), generation, changes)), nowSec + COMMAND_WAITS_SEC));
        return true;
    }

    /// A row has the numbers of its own node, if the others hear that node.
    private SharedAddress.Gateway asReported(SharedAddress.Gateway row) {
        var host = hosts.get(row.getNode().charAt(0) - 'a');
        return host.ownRow().filter(_ -> host.mountServes()).map(own -> own.toBuilder().setState(row.getState()).build()).orElse(row);
    }

    boolean removeUser(SimulatedHost host, String name) {
        var uid = Optional.ofNullable(desired().settings().getUsersMap().get(name)).map(GatewaySettings.User::getUid);
        return revoke(host, CredentialId.password(name), uid.map(Set::of).orElse(Set.of()), operations -> operations.removeUser(name));
    }

    boolean removeKey(SimulatedHost host, String name) {
        return revoke(host, CredentialId.key(name), Set.of(), operations -> operations.removeKey(name));
    }

    boolean replaceKey(SimulatedHost host, String name) {
        return revoke(host, CredentialId.key(name), Set.of(), operations -> operations.addKey(name, true));
    }

    /// As smbpasswd does. The change is final once the volume has its version.
    Optional<String> setPassword(SimulatedHost host, String name) {
        var id = CredentialId.password(name);
        var former = secretsOf(id);
        var secret = "%s:%016x:[U]:".formatted(name, random.nextLong());
        if (!run(host, _ -> host.setSecret(id, secret))) {
            return Optional.empty();
        }
        note("%s: smbpasswd sets %s".formatted(host, secret));
        revocations.add(new Revocation(former, Set.of(),
                () -> hosts.stream().anyMatch(other -> new Credential(desired().versionOf(id), secret)
                .equals(other.database(id.kind()).recorded.get(id))), Long.MAX_VALUE));
        return Optional.of(secret);
    }

    void logIn(SimulatedHost host, String name) {
        var id = CredentialId.password(name);
        if (secretsOf(id).stream().anyMatch(secret -> host.accepts(id, secret))) {
            host.servers.get(GatewayProtocol.SMB).sessions.add(host.users(List.of(name)).getFirst().id());
        }
    }

    // ---- the oracle

    void pass(int seconds) {
        for (int second = 0; second < seconds; second++) {
            nowSec++;
            hosts.forEach(SimulatedHost::tick);
            ctdb.tick();
            passNfsLock();
            check();
        }
    }

    private void check() {
        require(hosts.stream().filter(host -> host.serves(GatewayProtocol.NFS)).count() <= 1, "two Ganeshas answer");
        for (var host : hosts) {
            // A further fault can make the other one of two holders the rightful one, so each has its own time.
            if (!host.holds || holders().size() == 1 || ctdb.isUsableOn(host)) {
                rightfulSec.put(host.name, nowSec);
            }
            require(nowSec - rightfulSec.get(host.name) < TWO_HOLDERS_SEC_MAX, "two machines keep the address");
        }
        revocations.removeIf(revocation -> {
            if (!revocation.isAcknowledged.getAsBoolean()) {
                return nowSec > revocation.untilSec;
            }
            revoked.addAll(revocation.secrets);
            endedUids.addAll(revocation.uids);
            return true;
        });
        for (var host : hosts) {
            for (var secret : revoked) {
                if (host.accepts(secrets.get(secret), secret)) {
                    throw new AssertionError("%s accepts a revoked secret of the %s: %s".formatted(host, secrets.get(secret), secret));
                }
            }
            require(!host.serves(GatewayProtocol.SMB) || Collections.disjoint(host.servers.get(GatewayProtocol.SMB).sessions, endedUids),
                    "a removed user keeps a session");
        }
    }

    private static void require(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }

    boolean isServed() {
        return holders().size() == 1 && Stream.of(GatewayProtocol.values()).allMatch(holders().getFirst()::serves);
    }

    void awaitService(int seconds) {
        for (int second = 0; second < seconds && !isServed(); second++) {
            pass(1);
        }
        require(isServed(), "the clients are not served within %d s".formatted(seconds));
    }

    void endFaults() {
        isFull = false;
        isSlow = false;
        for (var host : hosts) {
            host.isOn = true;
            host.isStopped = host.isCut = host.isCtdbCut = host.isStalled = false;
            host.crashesAt = 0;
            host.hangsAgain.clear();
        }
        pass(1);
        hosts.forEach(host -> require(enable(host), "enable cannot be repeated"));
    }

    /// Ends all faults, and judges the site at rest.
    void settle() {
        endFaults();
        awaitService(90);
        pass(60);
        // A reload makes the gateways forget their failures.
        run(hosts.getFirst(), operations -> operations.change(next -> next.setGeneration(next.getGeneration() + 1)));
        pass(20);
        var changes = hosts.stream().map(host -> host.changes).toList();
        pass(70);
        assertThat(hosts.stream().map(host -> host.changes)).as("the actions of a settled site").isEqualTo(changes);
        require(isServed(), "the service has ended again");
        var holder = holders().getFirst();
        var lost = versions.keySet().stream().filter(id -> id.kind() != CredentialId.Kind.USER && !versions.get(id).isRemoved()
                && !secretsOf(id).stream().anyMatch(secret -> hosts.stream().allMatch(host -> host.accepts(id, secret)))).toList();
        require(mayLoseSecrets || lost.isEmpty(), "secrets are lost: " + lost);
        for (var host : hosts) {
            assertThat(host.view.getShared().getGatewaysList()).as("the status").allMatch(row ->
                    row.getState().equals(row.getNode().equals(holder.name) ? GatewayState.HOLDER : GatewayState.STANDBY)).hasSize(3);
            assertThat(host.view.getFaultsList().stream().flatMap(fault -> fault.getSubjectsList().stream()))
                    .as("the faults, which name each lost secret").hasSameSizeAs(lost).allMatch(subject -> subject.startsWith("secret-"));
        }
        var volume = settings + versions.toString();
        require(secrets.keySet().stream().noneMatch(volume::contains), "a secret is in the volume");
    }
}
