package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The supervisor's loop that needs the volume, but not CTDB: it brings the desired state to this machine's accounts and files. So a
/// removed key ends here even while CTDB is cut off.
@NullMarked
public final class Provisioner {
    /// Other programs can change the accounts and the directories that the checks look at.
    private static final Duration CHECK_INTERVAL = Duration.ofMinutes(1);

    /// What the results of the checks depend on.
    private record Inputs(GatewaySettings settings, List<String> protocols, List<String> smbUsers) {}

    private final Host host;
    private final Path mount;
    /// versitygw does not start without a root key. While that key is lost, nobody knows this one, and the other keys go on working.
    private final String unknownSecret;
    private final Map<GatewayProtocol, ConfigReview> reviews = new EnumMap<>(GatewayProtocol.class);
    private Optional<Inputs> checked = Optional.empty();
    private long checkedNanos;
    private List<GatewayFault> faults = List.of();
    private boolean snapshotsMayShowBuckets;

    public Provisioner(Host host, Path mount, RandomGenerator random) {
        this.host = host;
        this.mount = mount;
        unknownSecret = GatewayOperations.newSecret(random);
    }

    public Provision provision(Optional<CredentialManager.Verification> verification, long nowNanos) throws IOException {
        var desired = host.readDesired();
        var settings = desired.settings();
        if (settings.getMachinesCount() == 0) {
            throw new IOException("the settings in .cairn/gateway are missing; copy that directory back from a snapshot");
        }
        var own = LocalSecrets.read(host);
        var inputs = new Inputs(settings, HostFiles.readSetup(host).map(setup -> List.copyOf(setup.getProtocolsList())).orElse(List.of()),
                own.valid(CredentialId.Kind.PASSWORD, desired).values().stream().map(secret -> SmbPassword.ofSecret(secret).user())
                        .toList());
        var protocols = desired.protocols().stream().filter(GatewayProtocol.of(inputs.protocols)::contains).toList();
        if (!checked.equals(Optional.of(inputs)) || nowNanos - checkedNanos > CHECK_INTERVAL.toNanos()) {
            snapshotsMayShowBuckets |= checked.filter(last -> last.settings.equals(settings)).isEmpty();
            host.apply(new Action.WriteFile(HostFiles.NODES, settings.getMachinesList().stream()
                    .map(machine -> machine.getPrivateAddress() + "\n").collect(Collectors.joining()), Action.WriteFile.PUBLIC));
            host.apply(new Action.InstallAccounts(settings));
            for (var protocol : protocols) {
                var review = ConfigReview.of(protocol, desired.config(protocol), host);
                var last = reviews.get(protocol);
                // Somebody may still be editing an included file.
                boolean isReloaded = checked.filter(before -> before.settings.getReloads() == settings.getReloads()).isEmpty();
                reviews.put(protocol, last == null || isReloaded || last.lacksAFile() ? review
                        : new ConfigReview(review.problems(), last.includes(), review.closedPaths(), false, review.exportPaths()));
            }
            faults = faults(desired, protocols, inputs.smbUsers);
            checked = Optional.of(inputs);
            checkedNanos = nowNanos;
        }
        var servers = new EnumMap<GatewayProtocol, Provision.Server>(GatewayProtocol.class);
        for (var protocol : protocols) {
            servers.put(protocol, write(protocol, desired, own));
        }
        var withheld = protocols.stream().filter(protocol -> isWithheld(protocol, settings)).collect(Collectors.toSet());
        return new Provision(desired, nowNanos, servers, withheld, own.outdatedKinds(desired), verification, faults);
    }

    /// Version 0.9 has accepted files whose includes never existed, so their shares go on until the first reload.
    private boolean isWithheld(GatewayProtocol protocol, GatewaySettings settings) {
        return Objects.requireNonNull(reviews.get(protocol)).lacksAFile() && settings.getReloads() > 0;
    }

    private Provision.Server write(GatewayProtocol protocol, DesiredState desired, LocalSecrets own) throws IOException {
        var review = Objects.requireNonNull(reviews.get(protocol));
        var keys = own.valid(CredentialId.Kind.KEY, desired);
        var server = switch (protocol.read(desired.config(protocol))) {
            case SambaConfig samba -> new Provision.Server(protocol, samba.render(), review.includes());
            case GaneshaConfig ganesha -> new Provision.Server(protocol,
                    ganesha.withoutExportsOf(review.closedPaths()).render(HostFiles.nfsClients(mount)), review.includes());
            case S3Config s3 -> new Provision.Server(protocol, s3.render(keys.getOrDefault(s3.rootKeyName(), unknownSecret)),
                    s3.renderAccounts(keys));
        };
        host.apply(new Action.WriteFile(protocol.runningConfig(), server.config(),
                protocol == GatewayProtocol.S3 ? Action.WriteFile.PRIVATE : Action.WriteFile.PUBLIC));
        if (protocol == GatewayProtocol.S3) {
            // The file is read-only, because the API of versitygw would add keys that the other machines lack.
            host.apply(new Action.WriteFile(HostFiles.S3_ACCOUNTS, server.more(), "r--------",
                    desired.settings().getUsersOrThrow(AccountRules.S3_USER).getUid()));
        }
        return server;
    }

    private List<GatewayFault> faults(DesiredState desired, List<GatewayProtocol> protocols, List<String> smbUsers) throws IOException {
        var settings = desired.settings();
        var found = new ArrayList<GatewayFault>();
        if (protocols.size() < settings.getServicesCount()) {
            found.add(GatewayFault.impairing("protocols",
                    "it lacks a protocol; run 'cairn gateway enable %s DIR' there".formatted(settings.getAddress())));
        }
        try {
            new AccountRules(settings.toBuilder(), host.accounts()).requireNoConflict();
        } catch (IOException e) {
            found.add(GatewayFault.impairing("accounts", Redaction.withDetails("its accounts differ", Reason.of(e))));
        }
        var known = host.accounts().users(smbUsers).stream().map(LocalAccounts.Account::name).toList();
        var unknown = smbUsers.stream().filter(user -> protocols.contains(GatewayProtocol.SMB) && !known.contains(user)).toList();
        if (!unknown.isEmpty()) {
            found.add(GatewayFault.impairing("account", Redaction.withDetails("it lacks the account of an SMB user",
                    "run 'cairn gateway user add %s DIR' on the machine that has it".formatted(unknown.getFirst()))).forEach(unknown));
        }
        Stream.concat(settings.getUsersMap().keySet().stream(), smbUsers.stream()).distinct().sorted()
                .collect(Collectors.groupingBy(CredentialId::password, TreeMap::new, Collectors.toList())).values().stream()
                .filter(spellings -> spellings.size() > 1).limit(1).forEach(spellings -> found.add(GatewayFault.advisory("spelling",
                        "two users differ only by case, and so share a login; remove one, and then give the other a new password",
                        String.join(", ", spellings))));
        for (var protocol : protocols) {
            var review = Objects.requireNonNull(reviews.get(protocol));
            if (isWithheld(protocol, settings)) {
                found.add(GatewayFault.impairing("include-" + protocol.word(),
                        "it does not start %s, because it lacks a file that %s includes".formatted(protocol.program, protocol.fileName)));
            }
            review.problems().stream().limit(1).forEach(problem -> found.add(GatewayFault.advisory(protocol.fileName,
                    (review.closedPaths().isEmpty() ? "%s has a slip" : "an export of %s is withheld").formatted(protocol.fileName)
                            + "; correct the file, and run 'cairn gateway reload DIR'", problem).forEach(review.problems())));
        }
        try {
            exposedBuckets(desired).ifPresent(buckets -> found.add(GatewayFault.advisory("buckets",
                    "users of SMB or NFS can read the S3 buckets without a key; close their directory with chmod o-rx, and share no "
                            + "snapshot from before that", buckets.toString())));
        } catch (IOException e) {
            found.add(GatewayFault.advisory("buckets-unchecked", "it cannot see whether the S3 buckets are private", Reason.of(e)));
        }
        return found;
    }

    /// A copy of the directory of buckets that is open to all users of a share or an export.
    private Optional<Path> exposedBuckets(DesiredState desired) throws IOException {
        var shared = desired.protocols().stream().filter(protocol -> protocol != GatewayProtocol.S3)
                .flatMap(protocol -> protocol.read(desired.config(protocol)).served().stream()).map(ServerConfig.NamedPath::path).toList();
        var buckets = desired.protocols().stream().filter(GatewayProtocol.S3::equals)
                .flatMap(protocol -> protocol.read(desired.config(protocol)).served().stream()).map(ServerConfig.NamedPath::path)
                .filter(path -> path.startsWith(mount)).findFirst();
        boolean sharesSnapshots = shared.stream().anyMatch(mount.resolve(".snapshots")::startsWith);
        // A share of the buckets' directory itself shows what the operator wants.
        boolean sharesParent = buckets.filter(dir -> shared.stream().anyMatch(path -> dir.startsWith(path) && !dir.equals(path)))
                .isPresent();
        if (buckets.isEmpty() || !(sharesSnapshots || sharesParent)) {
            return Optional.empty();
        }
        boolean isOpen = host.isPublic(buckets.get());
        snapshotsMayShowBuckets |= isOpen;
        if (isOpen) {
            return buckets;
        }
        // Each look at a snapshot delays its deletion a little, so they are searched only until none shows the buckets.
        for (var snapshot : sharesSnapshots && snapshotsMayShowBuckets ? host.snapshots() : List.<Path>of()) {
            var copy = snapshot.resolve(mount.relativize(buckets.get()));
            if (host.isPublic(copy)) {
                return Optional.of(copy);
            }
        }
        snapshotsMayShowBuckets = false;
        return Optional.empty();
    }
}
