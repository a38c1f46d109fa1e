package dev.cairn.gateway.host;

import dev.cairn.gateway.Action;
import dev.cairn.gateway.Credential;
import dev.cairn.gateway.CredentialId;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.HostFiles;
import dev.cairn.gateway.LocalAccounts;
import dev.cairn.gateway.SecretStore;
import dev.cairn.gateway.SmbPassword;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The secrets in CTDB's persistent databases. No secret appears in a command line.
///
///     passdb.tdb   Samba's own records, which pdbedit(8) reads and writes
///     cairn.tdb    s3-key/NAME: the secret in hexadecimal digits; generation: counts the changes of those
///     both         cairn-version/ and a [CredentialId#text]: a [Credential#text]
@NullMarked
final class CtdbSecrets {
    private static final Path DIRECTORY = Path.of("/var/lib/ctdb/persistent");
    private static final String PASSWORDS = "passdb.tdb";
    private static final String KEYS = "cairn.tdb";
    private static final String KEY_PREFIX = "s3-key/";
    private static final String VERSION_PREFIX = "cairn-version/";
    private static final String GENERATION = "generation";
    private static final Pattern RECORD = Pattern.compile("(?m)^key\\(\\d+\\) = \"(.*)\"\\n(?:.*\\n)*?data\\(\\d+\\) = \"(.*)\"$");
    /// Two transactions within one tick of the clock leave the same time in a file.
    private static final Duration TIMES_DIFFER_AFTER = Duration.ofMillis(100);
    private static final Duration CACHED_FOR = Duration.ofMinutes(1);

    /// @param times of the databases' files, from before the read
    private record Cached(Set<CredentialId.Kind> kinds, Map<Path, Instant> times, long atNanos, SecretStore store) {}

    private final SystemAccounts accounts;
    private Optional<Cached> cached = Optional.empty();

    CtdbSecrets(SystemAccounts accounts) {
        this.accounts = accounts;
    }

    /// Each transaction and each recovery changes these times, so a look at them saves several processes.
    static Map<Path, Instant> fileTimes() throws IOException {
        var times = new TreeMap<Path, Instant>();
        try (var files = Files.newDirectoryStream(DIRECTORY, "{%s,%s}.*".formatted(PASSWORDS, KEYS))) {
            for (var file : files) {
                times.put(file, Files.getLastModifiedTime(file).toInstant());
            }
        } catch (NoSuchFileException _) {
            // CTDB has not made its files yet, or they have just been discarded.
        }
        return times;
    }

    static void discard() throws IOException {
        HostTools.run("find", DIRECTORY.toString(), "-name", "*.tdb.*", "-delete");
    }

    SecretStore read(Set<CredentialId.Kind> kinds) throws IOException {
        var times = fileTimes();
        var current = cached.filter(last -> last.kinds.equals(kinds) && last.times.equals(times)
                && System.nanoTime() - last.atNanos < CACHED_FOR.toNanos());
        if (current.isPresent()) {
            return current.get().store;
        }
        boolean isSteady = times.values().stream().allMatch(time -> time.plus(TIMES_DIFFER_AFTER).isBefore(Instant.now()));
        var live = new TreeMap<CredentialId, String>();
        var keys = kinds.contains(CredentialId.Kind.KEY) ? dump(KEYS) : Map.<String, String>of();
        var recorded = versions(keys);
        keys.forEach((key, value) -> {
            if (key.startsWith(KEY_PREFIX)) {
                live.put(CredentialId.key(key.substring(KEY_PREFIX.length())),
                        new String(HexFormat.of().parseHex(value), StandardCharsets.UTF_8));
            }
        });
        if (kinds.contains(CredentialId.Kind.PASSWORD)) {
            var before = versions(dump(PASSWORDS));
            passwords(GatewayProtocol.SMB.runningConfig()).forEach(one -> live.put(CredentialId.password(one.user()), one.secret()));
            // The passwords of one database beside the versions of another would look like changes.
            if (!before.equals(versions(dump(PASSWORDS)))) {
                throw new IOException("the passwords have changed while they were read; try again");
            }
            recorded.putAll(before);
        }
        var store = new SecretStore(live, recorded, Long.parseLong(keys.getOrDefault(GENERATION, "0")));
        cached = Optional.of(new Cached(kinds, times, System.nanoTime(), store)).filter(_ -> isSteady);
        return store;
    }

    static List<SmbPassword> passwords(Path config) throws IOException {
        return HostTools.standardOutput("pdbedit", "-s", config.toString(), "-L", "-w").lines()
                .flatMap(line -> SmbPassword.ofLine(line).stream()).toList();
    }

    private static Map<String, String> dump(String database) throws IOException {
        var dump = HostTools.standardOutput("sh", "-c", "ctdb cattdb $0 || { ctdb attach $0 persistent && ctdb cattdb $0; }", database);
        return RECORD.matcher(dump).results().filter(record -> !record.group(2).isEmpty())
                .collect(Collectors.toMap(record -> record.group(1), record -> record.group(2), (_, later) -> later));
    }

    private static Map<CredentialId, Credential> versions(Map<String, String> records) {
        var versions = new TreeMap<CredentialId, Credential>();
        records.forEach((key, value) -> Optional.of(key).filter(_ -> key.startsWith(VERSION_PREFIX))
                .flatMap(_ -> CredentialId.parse(key.substring(VERSION_PREFIX.length())))
                .ifPresent(id -> Credential.parse(value).ifPresent(credential -> versions.put(id, credential))));
        return versions;
    }

    void record(CredentialId id, Credential credential) throws IOException {
        store(id.kind() == CredentialId.Kind.KEY ? KEYS : PASSWORDS, Map.of(VERSION_PREFIX + id.text(), credential.text()));
    }

    /// An empty value deletes its record.
    private void store(String database, Map<String, String> records) throws IOException {
        cached = Optional.empty();
        HostTools.withInput(records.entrySet().stream().map(record -> "\"%s\" \"%s\"\n".formatted(record.getKey(), record.getValue()))
                .collect(Collectors.joining()), "ctdb", "ptrans", database).orThrow("ctdb ptrans");
    }

    void set(CredentialId id, String secret) throws IOException {
        if (id.kind() == CredentialId.Kind.KEY) {
            store(KEYS, Map.of(KEY_PREFIX + id.name(), HexFormat.of().formatHex(secret.getBytes(StandardCharsets.UTF_8)),
                    GENERATION, Long.toString(Long.parseLong(dump(KEYS).getOrDefault(GENERATION, "0")) + 1)));
            return;
        }
        if (secret.isEmpty()) {
            removePasswords(Set.of(id));
        } else {
            importPasswords(List.of(SmbPassword.ofSecret(secret)));
        }
    }

    private void removePasswords(Set<CredentialId> ids) throws IOException {
        cached = Optional.empty();
        var config = GatewayProtocol.SMB.runningConfig();
        for (var present : passwords(config)) {
            if (ids.contains(CredentialId.password(present.user()))) {
                HostTools.run("pdbedit", "-s", config.toString(), "-x", "-u", present.user());
            }
        }
    }

    /// pdbedit imports no password that it has already, and succeeds even if it skips a line.
    void importPasswords(List<SmbPassword> passwords) throws IOException {
        var config = GatewayProtocol.SMB.runningConfig();
        var names = passwords.stream().map(SmbPassword::user).toList();
        removePasswords(names.stream().map(CredentialId::password).collect(Collectors.toSet()));
        var uids = accounts.users(names).stream()
                .collect(Collectors.toMap(LocalAccounts.Account::name, LocalAccounts.Account::id, (a, _) -> a));
        var file = HostFiles.RUNTIME.resolve("smbpasswd");
        try {
            GatewayFiles.write(file, passwords.stream()
                    .flatMap(password -> Stream.ofNullable(uids.get(password.user())).map(password::line))
                    .collect(Collectors.joining()), Action.WriteFile.PRIVATE);
            HostTools.run("pdbedit", "-s", config.toString(), "-i", "smbpasswd:" + file);
        } finally {
            Files.deleteIfExists(file);
        }
        var taken = passwords(config).stream().map(SmbPassword::user).collect(Collectors.toSet());
        for (var name : names) {
            if (!taken.contains(name)) {
                throw new IOException((uids.containsKey(name) ? "pdbedit has not taken the password of "
                        : "this machine has no account ") + name);
            }
        }
    }
}
