package dev.cairn.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// The supervisor's loop that needs CTDB: it keeps the secrets in step with the volume, and ends the SMB sessions that have lost a right.
@NullMarked
public final class CredentialManager {
    /// The result of a round.
    ///
    /// @param isSafe     Samba can accept no revoked password
    /// @param generation of the settings and keys that are in force
    /// @param changes    see [DesiredState#credentialChanges]
    public record Verification(long beganNanos, boolean isSafe, long generation, long changes, List<GatewayFault> faults) {}

    /// What a session has got at its login.
    private record Login(String user, GatewaySettings.User account) {}

    private static final int NAMES_SHOWN_MAX = 5;

    private final Host host;
    private final RandomGenerator random;
    private Map<CredentialId, Login> logins = Map.of();
    /// A login that was under way during a removal becomes a session later, so the next round looks again.
    private Map<CredentialId, Login> removed = Map.of();
    private Optional<SambaConfig> shares = Optional.empty();

    public CredentialManager(Host host, RandomGenerator random) {
        this.host = host;
        this.random = random;
    }

    /// Call this only while this machine takes part in CTDB's databases.
    public Verification verify(Provision provision, long nowNanos) throws IOException {
        var sync = new CredentialSync(host, random, provision.secretKinds());
        var outcomes = new ArrayList<>(List.of(sync.observe()));
        if (!sync.isSettled(outcomes.getFirst())) {
            host.locked(() -> outcomes.add(sync.settle(_ -> false)));
        }
        var seen = outcomes.getLast();
        var faults = faults(seen);
        try {
            if (!seen.desired().usersWithoutVersion().isEmpty()) {
                host.locked(() -> new GatewayOperations(host, random).giveUsersVersions());
            }
        } catch (IOException e) {
            faults.add(GatewayFault.advisory("users", "it cannot give a user a version in the volume", Reason.of(e)));
        }
        endSessions(provision.desired().settings(), seen);
        closeShares(provision);
        return new Verification(nowNanos, seen.isSafe(), provision.desired().settings().getGeneration() + seen.store().keyGeneration(),
                Math.min(provision.desired().credentialChanges(), seen.desired().credentialChanges()), faults);
    }

    private static List<GatewayFault> faults(CredentialSync.Outcome seen) {
        var faults = new ArrayList<GatewayFault>();
        var lost = seen.lost();
        if (!lost.isEmpty()) {
            var names = lost.stream().limit(NAMES_SHOWN_MAX).map(CredentialId::toString).collect(Collectors.joining(", "));
            faults.add(GatewayFault.advisory("secret", "no running gateway has the latest version of a secret, so logins with it fail. "
                    + "Start the other gateways, set the secret again with smbpasswd -a or a new key, or remove its user or key",
                    lost.size() > NAMES_SHOWN_MAX ? "%s and %d more".formatted(names, lost.size() - NAMES_SHOWN_MAX) : names)
                            .forEach(lost));
        }
        if (!seen.failures().isEmpty()) {
            var first = seen.failures().firstEntry();
            faults.add(new GatewayFault(List.of("secrets"), Redaction.withDetails("it cannot bring a secret up to date",
                    first.getKey() + ": " + first.getValue()), !seen.isSafe()));
        }
        return faults;
    }

    /// @param installed the settings whose accounts this machine has, and which a new login therefore gets
    private void endSessions(GatewaySettings installed, CredentialSync.Outcome seen) throws IOException {
        var present = new TreeMap<CredentialId, Login>();
        for (var secret : seen.own().valid(CredentialId.Kind.PASSWORD, seen.desired()).values()) {
            var password = SmbPassword.ofSecret(secret);
            if (!password.isDisabled()) {
                present.put(CredentialId.password(password.user()), new Login(password.user(),
                        installed.getUsersOrDefault(password.user(), GatewaySettings.User.getDefaultInstance())));
            }
        }
        var gone = new TreeMap<CredentialId, Login>();
        for (var last : logins.entrySet()) {
            var now = present.get(last.getKey());
            if (now == null) {
                gone.put(last.getKey(), last.getValue());
            }
            if (now == null || hasLostARight(last.getValue().account, now.account)) {
                end(last.getValue());
            }
        }
        for (var earlier : removed.entrySet()) {
            if (!present.containsKey(earlier.getKey())) {
                end(earlier.getValue());
            }
        }
        logins = present;
        removed = gone;
    }

    private static boolean hasLostARight(GatewaySettings.User before, GatewaySettings.User now) {
        return before.getUid() != 0 && (now.getUid() != before.getUid() || !now.getGroupsList().containsAll(before.getGroupsList()));
    }

    /// A user who is in no settings has an account of the machine's own.
    private void end(Login login) throws IOException {
        var uids = login.account.getUid() != 0 ? List.of(login.account.getUid())
                : host.accounts().users(List.of(login.user)).stream().map(LocalAccounts.Account::id).toList();
        for (int uid : uids) {
            host.apply(new Action.EndSessions(uid));
        }
    }

    private void closeShares(Provision provision) throws IOException {
        var now = Optional.ofNullable(provision.servers().get(GatewayProtocol.SMB)).map(server -> new SambaConfig(server.config()));
        var changed = shares.flatMap(before -> now.map(before::sharesChangedBy)).orElse(List.of());
        if (!changed.isEmpty()) {
            host.apply(new Action.CloseShares(changed));
        }
        shares = now;
    }
}
