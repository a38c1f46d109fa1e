package dev.cairn.gateway;

import dev.cairn.text.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.zip.CRC32C;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The secrets that one gateway keeps for itself. CTDB replaces a whole database when machines meet, and so loses the changes of one
/// side. These copies bring them back.
///
/// Their file has the line `cairn-secrets 1 CRC`, with the CRC32C of all further lines in eight hexadecimal digits. Each further line has
/// a [CredentialId#text], a space and a [Credential#text].
@NullMarked
public record LocalSecrets(SortedMap<CredentialId, Credential> byId) {
    static final Path FILE = Path.of("/var/lib/ctdb/cairn-secrets");
    /// It counts until the next boot, so a full system disk holds no revocation up.
    static final Path RUNTIME_FILE = HostFiles.RUNTIME.resolve("secrets");
    private static final Logger LOG = LoggerFactory.getLogger(LocalSecrets.class);

    /// A damaged file counts as empty, because the volume's versions protect against what it has forgotten.
    static LocalSecrets read(Host host) throws IOException {
        var byId = new TreeMap<CredentialId, Credential>();
        var running = host.readFile(RUNTIME_FILE);
        var text = running.isPresent() ? running.get() : host.readFile(FILE).orElse(header(""));
        var body = text.substring(text.indexOf('\n') + 1);
        if (!text.equals(header(body) + body)) {
            LOG.warn("{} is damaged or of a later version, so this gateway takes its secrets from CTDB again", FILE);
            return new LocalSecrets(byId);
        }
        body.lines().map(line -> line.split(" ", -1)).filter(words -> words.length == 2).forEach(words ->
                CredentialId.parse(words[0]).ifPresent(id -> Credential.parse(words[1]).ifPresent(credential -> byId.put(id, credential))));
        return new LocalSecrets(byId);
    }

    private static String header(String body) {
        var sum = new CRC32C();
        sum.update(body.getBytes(StandardCharsets.UTF_8));
        return "cairn-secrets 1 %08x\n".formatted(sum.getValue());
    }

    void write(Host host) throws IOException {
        var body = byId.entrySet().stream().map(one -> one.getKey().text() + " " + one.getValue().text() + "\n")
                .collect(Collectors.joining());
        try {
            host.apply(new Action.WriteFile(FILE, header(body) + body, Action.WriteFile.PRIVATE));
        } catch (IOException e) {
            LOG.warn("cannot write {}, so after a boot this gateway has the latest secrets only from CTDB: {}", FILE, Reason.of(e));
        }
        host.apply(new Action.WriteFile(RUNTIME_FILE, header(body) + body, Action.WriteFile.PRIVATE));
    }

    /// Deletes all secrets of this machine. CTDB must not run.
    static List<Action> discard() {
        return List.of(new Action.DiscardDatabases(), new Action.DeleteFile(FILE), new Action.DeleteFile(RUNTIME_FILE));
    }

    Credential of(CredentialId id) {
        return byId.getOrDefault(id, Credential.NONE);
    }

    /// The secrets of this kind that a server may accept, by name.
    SortedMap<String, String> valid(CredentialId.Kind kind, DesiredState desired) {
        var secrets = new TreeMap<String, String>();
        byId.forEach((id, credential) -> {
            if (id.kind() == kind && !credential.secret().isEmpty() && !credential.version().isSupersededBy(desired.versionOf(id))) {
                secrets.put(id.name(), credential.secret());
            }
        });
        return secrets;
    }

    /// The kinds of the secrets that have changed since this gateway last looked. Its databases may still have the former ones.
    Set<CredentialId.Kind> outdatedKinds(DesiredState desired) {
        return desired.versions().entrySet().stream().filter(current -> of(current.getKey()).version().isSupersededBy(current.getValue()))
                .map(current -> current.getKey().kind()).filter(desired.secretKinds()::contains).collect(Collectors.toSet());
    }
}
