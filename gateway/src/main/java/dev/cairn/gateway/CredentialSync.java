package dev.cairn.gateway;

import dev.cairn.text.Reason;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Brings the three places of each secret into step: its version in the volume, CTDB's database, and this gateway's own copy.
///
///     a tool changes the live secret --> CTDB records it with a new version --> the own copy --> the volume takes the version
///     the volume has a later version --> the live secret goes, or the own copy replaces it --> CTDB records that --> the own copy
///
/// Any gateway can finish either sequence, wherever a crash has ended it.
@NullMarked
final class CredentialSync {
    /// What one secret needs. `before` precedes the write of the own copy, and `after` follows it.
    private record Change(List<Action> before, Credential own, List<Action> after) {}

    /// @param failures says for each secret why it could not be changed
    record Outcome(DesiredState desired, SecretStore store, LocalSecrets own, SortedMap<CredentialId, String> failures) {
        /// Whether Samba can accept no password that the volume has superseded. versitygw gets its keys from the own copy.
        boolean isSafe() {
            return store.live().keySet().stream().filter(id -> id.kind() == CredentialId.Kind.PASSWORD)
                    .noneMatch(id -> store.recordOf(id).version().isSupersededBy(desired.versionOf(id)));
        }

        /// A secret that the volume had no room to record exists too.
        boolean exists(CredentialId id) {
            return !desired.versionOf(id).isRemoved() || !store.liveOf(id).isEmpty();
        }

        List<CredentialId> lost() {
            return store.recorded().entrySet().stream().filter(one -> one.getValue().isLost() && store.liveOf(one.getKey()).isEmpty())
                    .map(Map.Entry::getKey).sorted().toList();
        }
    }

    /// Finishing an interrupted change, and then recording a further one, takes two rounds.
    private static final int ROUNDS_MAX = 3;
    /// A site may have a thousand passwords to record or to restore. Those revoke nothing, so they hold up no server and no command.
    static final int BACKLOG_PER_CALL = 20;

    private final Host host;
    private final RandomGenerator random;
    private final Set<CredentialId.Kind> kinds;

    CredentialSync(Host host, RandomGenerator random, Set<CredentialId.Kind> kinds) {
        this.host = host;
        this.random = random;
        this.kinds = kinds;
    }

    Outcome observe() throws IOException {
        return new Outcome(host.readDesired(), host.readStore(kinds), LocalSecrets.read(host), new TreeMap<>());
    }

    boolean isSettled(Outcome seen) {
        return changes(seen).isEmpty();
    }

    /// Call this within [Host#locked]. A secret that cannot be changed does not hold the others up.
    ///
    /// @param urgent never waits in the backlog
    Outcome settle(Predicate<CredentialId> urgent) throws IOException {
        var failures = new TreeMap<CredentialId, String>();
        var seen = observe();
        for (int round = 0; round < ROUNDS_MAX; round++) {
            var changes = changes(seen);
            changes.keySet().removeAll(failures.keySet());
            var backlog = new ArrayList<CredentialId>();
            for (var change : changes.entrySet()) {
                if (!urgent.test(change.getKey()) && isBacklog(change.getKey(), change.getValue(), seen)) {
                    backlog.add(change.getKey());
                }
            }
            // Passwords that keep failing must not take every turn.
            Collections.shuffle(backlog, random);
            changes.keySet().removeAll(backlog.stream().skip(round == 0 ? BACKLOG_PER_CALL : 0).toList());
            if (changes.isEmpty()) {
                break;
            }
            attempt(changes, Change::before, failures);
            var own = new TreeMap<>(seen.own.byId());
            changes.forEach((id, change) -> own.put(id, change.own));
            new LocalSecrets(own).write(host);
            attempt(changes, Change::after, failures);
            seen = observe();
        }
        seen.failures.putAll(failures);
        return seen;
    }

    /// Whether the change gives a password its first version, or puts one back that the database lacks.
    private static boolean isBacklog(CredentialId id, Change change, Outcome seen) {
        boolean isRestored = seen.store.liveOf(id).isEmpty() && !change.own.secret().isEmpty();
        return id.kind() == CredentialId.Kind.PASSWORD && !change.before.isEmpty()
                && (isRestored || !seen.desired.versions().containsKey(id));
    }

    /// Takes the changes that fail out of the map.
    private void attempt(Map<CredentialId, Change> changes, Function<Change, List<Action>> part, Map<CredentialId, String> failures) {
        changes.forEach((id, change) -> {
            try {
                host.apply(part.apply(change));
            } catch (IOException e) {
                failures.put(id, Reason.of(e));
            }
        });
        changes.keySet().removeAll(failures.keySet());
    }

    private SortedMap<CredentialId, Change> changes(Outcome seen) {
        var changes = new TreeMap<CredentialId, Change>();
        Stream.of(seen.desired.versions(), seen.store.live(), seen.store.recorded(), seen.own.byId()).flatMap(ids -> ids.keySet().stream())
                .filter(id -> kinds.contains(id.kind())).distinct().sorted().forEach(id -> {
                    var change = change(id, seen.desired.versionOf(id), seen.store.liveOf(id), seen.store.recordOf(id), seen.own.of(id));
                    if (!change.equals(new Change(List.of(), seen.own.of(id), List.of()))) {
                        changes.put(id, change);
                    }
                });
        return changes;
    }

    private Change change(CredentialId id, CredentialVersion current, String live, Credential recorded, Credential own) {
        var newest = own.version().number() > recorded.version().number() ? own : recorded;
        if (newest.version().number() > current.number()) {
            // A change was interrupted, or the volume has been put back to an earlier state.
            return new Change(List.of(), newest, List.of(new Action.SetVersion(id, newest.version())));
        }
        if (recorded.version().equals(current) && !live.equals(recorded.secret())) {
            var changed = new Credential(current.next(random, live.isEmpty()), live);
            return new Change(List.of(new Action.RecordSecret(id, changed)), changed,
                    List.of(new Action.SetVersion(id, changed.version())));
        }
        var valid = Stream.of(recorded, own).filter(one -> one.version().equals(current) && !one.isLost()).findFirst()
                .orElse(new Credential(current, ""));
        var steps = new ArrayList<Action>();
        // The live secret goes first. Beside the current version, the former secret would count as a new one.
        if (!live.equals(valid.secret())) {
            steps.add(new Action.SetSecret(id, valid.secret()));
        }
        if (!recorded.equals(valid)) {
            steps.add(new Action.RecordSecret(id, valid));
        }
        return new Change(steps, valid, List.of());
    }
}
