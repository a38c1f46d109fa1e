package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.NullMarked;

/// What the commands of `cairn gateway` change. Each can be repeated after an interruption, and has changed nothing if it refuses.
@NullMarked
public final class GatewayOperations {
    public interface Change {
        void apply(GatewaySettings.Builder settings) throws IOException;
    }

    private static final int SECRET_BYTES = 20;

    private final Host host;
    private final RandomGenerator random;

    /// @param random makes the secrets of keys
    public GatewayOperations(Host host, RandomGenerator random) {
        this.host = host;
        this.random = random;
    }

    /// Commands on several machines take turns.
    public void change(Change change) throws IOException {
        host.locked(() -> write(change));
    }

    private void write(Change change) throws IOException {
        var desired = host.readDesired();
        var before = desired.settings();
        var settings = before.toBuilder();
        change.apply(settings);
        if (!settings.build().equals(before)) {
            settings.setGeneration(before.getGeneration() + 1);
        }
        try {
            host.apply(new Action.WriteSettings(settings.build()));
        } catch (IOException e) {
            throw new IOException(("the gateways keep their former settings, because the volume has not taken the new ones (%s); "
                    + "removals and changed passwords hold all the same").formatted(Reason.of(e)), e);
        }
        // A user who returns may have the tombstone of the former one.
        for (var name : new TreeSet<>(settings.getUsersMap().keySet())) {
            if (!before.containsUsers(name) && desired.versions().containsKey(CredentialId.user(name))) {
                advance(CredentialId.user(name), false);
            }
        }
    }

    /// The credential's later changes then need no free space.
    private void reserve(CredentialId id) throws IOException {
        if (!host.readDesired().versions().containsKey(id)) {
            host.apply(new Action.SetVersion(id, CredentialVersion.NONE));
        }
    }

    /// The tombstone comes first, because every gateway then finishes the removal.
    private void revoke(CredentialId id) throws IOException {
        try {
            advance(id, true);
        } catch (IOException e) {
            host.apply(new Action.SetSecret(id, ""));
            throw new IOException("the running gateways refuse the %s now, but the volume has not recorded that; repeat the command: %s"
                    .formatted(id, Reason.of(e)), e);
        }
    }

    private void advance(CredentialId id, boolean removes) throws IOException {
        host.apply(new Action.SetVersion(id, host.readDesired().versionOf(id).next(random, removes)));
    }

    /// A removal then needs no new file. Call this within [Host#locked].
    void giveUsersVersions() throws IOException {
        var desired = host.readDesired();
        var store = host.readStore(servedKinds());
        for (var name : desired.usersWithoutVersion().stream().limit(CredentialSync.BACKLOG_PER_CALL).toList()) {
            if (!desired.versions().containsKey(CredentialId.password(name)) && store.liveOf(CredentialId.password(name)).isEmpty()) {
                host.apply(new Action.SetVersion(CredentialId.password(name), CredentialVersion.NONE));
            }
            host.apply(new Action.SetVersion(CredentialId.user(name), CredentialVersion.NONE.next(random, false)));
        }
    }

    private Set<CredentialId.Kind> servedKinds() throws IOException {
        var setup = HostFiles.readSetup(host).orElseThrow(() -> new IOException("this machine is no gateway any more"));
        return GatewayProtocol.secretKinds(host.readDesired().protocols().stream()
                .filter(GatewayProtocol.of(setup.getProtocolsList())::contains).toList());
    }

    /// Gives a version to what a tool has changed since the supervisors last looked.
    private CredentialSync.Outcome settle(Predicate<CredentialId> urgent) throws IOException {
        return new CredentialSync(host, random, servedKinds()).settle(urgent);
    }

    /// Returns when every secret that a tool has changed has its version in the volume.
    public void recordSecrets() throws IOException {
        host.locked(() -> {
            var outcome = settle(_ -> false);
            for (var id : outcome.failures().keySet()) {
                if (!outcome.store().liveOf(id).isEmpty()
                        || !outcome.store().recordOf(id).version().equals(outcome.desired().versionOf(id))) {
                    requireSettled(id);
                }
            }
        });
    }

    /// Returns when the volume has the secret's version, so that no earlier one can return.
    private void setSecret(CredentialId id, String secret) throws IOException {
        reserve(id);
        requireSettled(id);
        host.apply(new Action.SetSecret(id, secret));
        if (!requireSettled(id).own().of(id).secret().equals(secret)) {
            throw new IOException("CTDB has lost the new %s in a recovery; repeat the command".formatted(id));
        }
    }

    private CredentialSync.Outcome requireSettled(CredentialId id) throws IOException {
        var outcome = settle(id::equals);
        if (outcome.failures().containsKey(id)) {
            throw new IOException("cannot record the %s: %s".formatted(id, outcome.failures().get(id)));
        }
        return outcome;
    }

    // ---- users

    /// @param groups is empty to keep the user's groups
    public void addUser(String name, Optional<Integer> uid, Optional<List<AccountRules.Membership>> groups) throws IOException {
        Change addition = settings -> {
            var outcome = settle(CredentialId.password(name)::equals);
            var password = outcome.own().valid(CredentialId.Kind.PASSWORD, outcome.desired()).get(CredentialId.password(name).name());
            if (password != null && !settings.containsUsers(name)) {
                AccountRules.requireOneSpelling("user", name, List.of(SmbPassword.ofSecret(password).user()));
                if (uid.isEmpty() && host.accounts().users(List.of(name)).isEmpty()) {
                    throw new IOException(name + " has an account on another gateway; run the command there, or give its number by --uid");
                }
            }
            var accounts = new AccountRules(settings, host.accounts());
            accounts.add(name, uid);
            if (groups.isPresent()) {
                accounts.setGroups(name, groups.get());
            }
            accounts.requireNoConflict();
        };
        host.locked(() -> {
            write(addition);
            reserve(CredentialId.password(name));
            giveUsersVersions();
        });
    }

    /// It needs no free space.
    ///
    /// @return warnings
    public List<String> removeUser(String name) throws IOException {
        var warnings = new ArrayList<String>();
        if (name.equals(AccountRules.S3_USER)) {
            throw new IOException("the S3 server runs as %s, so that user stays".formatted(name));
        }
        host.locked(() -> {
            var password = CredentialId.password(name);
            var outcome = settle(password::equals);
            var users = outcome.desired().settings().getUsersMap().keySet();
            AccountRules.requireOneSpelling("user", name, users);
            if (!users.contains(name) && !outcome.exists(password)) {
                throw new IOException("the gateways have no user %s; 'cairn gateway user list DIR' lists them".formatted(name));
            }
            // Even a user without a password gets that tombstone: a gateway that is off may have one that never got a version.
            revoke(password);
            if (users.contains(name)) {
                advance(CredentialId.user(name), true);
            }
            requireSettled(password);
            try {
                // Version 0.9 knows only the settings, and its commands could not lift the tombstone when they add the user again.
                write(settings -> settings.setGeneration(settings.getGeneration() + 1));
                if (users.contains(name)) {
                    advance(CredentialId.user(name), false);
                }
            } catch (IOException e) {
                warnings.add("%s is removed, but gateways of version 0.9 keep the account: %s".formatted(name, Reason.of(e)));
            }
        });
        return warnings;
    }

    // ---- keys

    /// The valid secrets of the S3 keys, by name.
    public SortedMap<String, String> keys() throws IOException {
        var keys = new TreeMap<String, String>();
        host.locked(() -> keys.putAll(validKeys()));
        return keys;
    }

    private SortedMap<String, String> validKeys() throws IOException {
        var outcome = settle(_ -> false);
        return outcome.own().valid(CredentialId.Kind.KEY, outcome.desired());
    }

    /// @param replaces whether a present key gets a new secret
    public void addKey(String name, boolean replaces) throws IOException {
        host.locked(() -> {
            boolean isValid = validKeys().containsKey(name);
            AccountRules.requireOneSpelling("key", name, host.readDesired().keys());
            if (replaces || !isValid) {
                setSecret(CredentialId.key(name), newSecret(random));
            }
            requireSettled(CredentialId.key(name));
        });
    }

    static String newSecret(RandomGenerator random) {
        var bytes = new byte[SECRET_BYTES];
        random.nextBytes(bytes);
        return HexFormat.of().formatHex(bytes);
    }

    /// It needs no free space.
    public void removeKey(String name) throws IOException {
        host.locked(() -> {
            var outcome = settle(_ -> false);
            if (!outcome.exists(CredentialId.key(name))) {
                throw noKey(name);
            }
            if (name.equals(new S3Config(outcome.desired().config(GatewayProtocol.S3)).rootKeyName())) {
                throw new IOException("the S3 server needs this key; 'cairn gateway key add --new %s DIR' replaces its secret"
                        .formatted(name));
            }
            revoke(CredentialId.key(name));
            requireSettled(CredentialId.key(name));
        });
    }

    public static IOException noKey(String name) {
        return new IOException("there is no key %s; 'cairn gateway key list DIR' lists them".formatted(name));
    }

    // ---- machines

    /// Lists this machine in the volume. A machine that the running gateways have never known drops its secrets first: they are those
    /// of an earlier site, whose versions mean nothing here.
    public void enrol(String node, Change change) throws IOException {
        change(settings -> {
            if (DesiredState.isInUse(settings) && HostFiles.readSetup(host).isEmpty()
                    && settings.getMachinesList().stream().noneMatch(machine -> machine.getNode().equals(node))) {
                host.apply(LocalSecrets.discard());
            }
            change.apply(settings);
        });
    }

    /// Makes this machine a gateway. The volume has changed before, because it may be full.
    public void install(GatewaySetup setup, HostFiles.Launcher launcher) throws IOException {
        boolean hasMoved = HostFiles.readSetup(host).filter(before -> !before.getPrivateAddress().equals(setup.getPrivateAddress())
                || !before.getInterfaceName().equals(setup.getInterfaceName())).isPresent();
        // The setup comes first, because it lets a later command undo the rest.
        host.apply(HostFiles.write(setup));
        for (var unit : setup.getDisplacedUnitsList()) {
            // A start out of habit would fail, and then remove the running server's directory in /run.
            host.apply(new Action.DisplaceUnit(unit, !isSingleGateway(unit)));
        }
        host.apply(HostFiles.install(host, setup, launcher));
        host.apply(new Action.EnableSupervisor(hasMoved));
    }

    private static boolean isSingleGateway(String unit) {
        return unit.startsWith("cairn-");
    }

    /// Gives CTDB the secrets of the single gateway whose protocols this node has founded, or a new key. That happens once, so no old
    /// password comes back.
    ///
    /// @param passwords of the single gateway
    /// @param rootKey   of the single gateway
    public void enterSecrets(String node, List<SmbPassword> passwords, Optional<String> rootKey) throws IOException {
        change(settings -> {
            for (var protocol : GatewayProtocol.of(settings.getServicesMap().keySet())) {
                var service = settings.getServicesOrThrow(protocol.word());
                boolean founds = service.getFoundingNode().equals(node);
                if (protocol == GatewayProtocol.S3) {
                    var root = new S3Config(service.getConfig()).rootKeyName();
                    boolean isAlone = settings.getMachinesList().stream().filter(GatewaySettings.Machine::getEnabled).count() == 1;
                    if (founds || (isAlone && validKeys().isEmpty())) {
                        setSecret(CredentialId.key(root), rootKey.filter(_ -> founds).orElseGet(() -> newSecret(random)));
                    }
                } else if (protocol == GatewayProtocol.SMB && founds) {
                    enterPasswords(passwords.stream().filter(password -> settings.containsUsers(password.user())).toList());
                }
                settings.putServices(protocol.word(), founds ? service.toBuilder().clearFoundingNode().build() : service);
            }
        });
    }

    private void enterPasswords(List<SmbPassword> passwords) throws IOException {
        if (!passwords.isEmpty()) {
            settle(_ -> true);
            host.apply(new Action.ImportPasswords(passwords));
            settle(_ -> false);
        }
    }

    /// Undoes [#install], and returns the units of a single gateway. They stay off, because they have the secrets of the time before.
    ///
    /// @param othersRun another gateway has the secrets, so this machine need not keep them
    public List<String> uninstall(GatewaySetup setup, boolean othersRun) throws IOException {
        host.apply(new Action.DisableSupervisor());
        host.apply(HostFiles.remove(host));
        if (othersRun) {
            host.apply(LocalSecrets.discard());
        }
        host.apply(new Action.InstallAccounts(GatewaySettings.getDefaultInstance()));
        for (var unit : setup.getDisplacedUnitsList()) {
            host.apply(new Action.RestoreUnit(unit, !isSingleGateway(unit)));
        }
        // The setup goes last, because a repeated command needs it.
        for (var file : List.of(HostFiles.S3_ACCOUNTS, GatewayProtocol.S3.runningConfig(), HostFiles.SETUP)) {
            host.apply(new Action.DeleteFile(file));
        }
        return setup.getDisplacedUnitsList().stream().filter(GatewayOperations::isSingleGateway).toList();
    }
}
