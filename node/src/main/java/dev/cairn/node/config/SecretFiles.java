package dev.cairn.node.config;

import dev.cairn.link.Secret;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/// The volume's secret in a node's state directory. Only the owner can read the files, and each line is a [VolumeSecret].
///
/// | file | holds |
/// | --- | --- |
/// | `secret` | the current secret |
/// | `secret.next` | the secret of a change that has begun |
/// | `secret.former` | the secrets that were replaced; the operator's own file may still have one of them |
/// | `read-only` | nothing; it stands in place of the others on a node with a [ClientKey] |
public record SecretFiles(Path dir) {
    private static final String CURRENT = "secret", NEXT = "secret.next", FORMER = "secret.former", CLIENT_KEY = "read-only";

    VolumeSecret current() throws IOException {
        if (Files.exists(dir.resolve(CLIENT_KEY))) throw new IOException("the node in " + dir
                + " has only a read-only key, and not the volume's secret; run the command on a machine of the cluster");
        return VolumeSecret.read(dir.resolve(CURRENT));
    }

    /// The secret that a node without devices starts with: the one that it is given, unless it has seen that one replaced.
    public VolumeSecret latest(VolumeSecret given) throws IOException {
        return isFormer(given) ? stored(CURRENT, given.fsid()).orElse(given) : given;
    }

    public boolean isFormer(VolumeSecret secret) throws IOException {
        return lines(FORMER).contains(secret.toString());
    }

    public Optional<VolumeSecret> next(long fsid) throws IOException {
        return stored(NEXT, fsid);
    }

    public void storeNext(VolumeSecret next) throws IOException {
        write(NEXT, List.of(next.toString()));
    }

    /// After a crash between any two steps, [#latest] and [#next] still have the new secret between them.
    public void storeCurrent(VolumeSecret secret) throws IOException {
        Files.deleteIfExists(dir.resolve(CLIENT_KEY));
        var before = stored(CURRENT, secret.fsid());
        if (!before.equals(Optional.of(secret))) {
            if (before.isPresent()) {
                var former = new ArrayList<>(lines(FORMER));
                former.add(before.get().toString());
                write(FORMER, former);
            }
            write(CURRENT, List.of(secret.toString()));
            Files.deleteIfExists(dir.resolve(NEXT));
        }
    }

    /// For a node with a client key. The secret of an earlier start in this directory must not stay behind.
    ///
    /// @param keyFile stays, also if the operator has given it one of these names
    public void forgetAll(Path keyFile) throws IOException {
        write(CLIENT_KEY, List.of());
        for (var name : List.of(CURRENT, NEXT, FORMER)) {
            var file = dir.resolve(name);
            if (Files.exists(file) && !Files.isSameFile(file, keyFile)) Files.delete(file);
        }
    }

    /// The secrets that this node has had, the latest first.
    public List<Secret> stored(long fsid, int most) throws IOException {
        return Stream.concat(lines(CURRENT).stream(), lines(FORMER).reversed().stream()).flatMap(line -> VolumeSecret.parse(line).stream())
                .filter(secret -> secret.fsid() == fsid).limit(most).map(VolumeSecret::key).toList();
    }

    /// For a machine that joins. It may return to a secret that a recovery here has replaced.
    public void reinstate(VolumeSecret secret) throws IOException {
        if (isFormer(secret)) {
            write(FORMER, lines(FORMER).stream().filter(line -> !line.equals(secret.toString())).toList());
        }
    }

    /// Empty also when the file is of another volume, or damaged: the node has other sources for its secret.
    private Optional<VolumeSecret> stored(String name, long fsid) throws IOException {
        return lines(name).stream().findFirst().flatMap(VolumeSecret::parse).filter(secret -> secret.fsid() == fsid);
    }

    private List<String> lines(String name) throws IOException {
        var file = dir.resolve(name);
        return Files.exists(file) ? new String(Files.readAllBytes(file), StandardCharsets.US_ASCII).lines().toList()
                : List.of();
    }

    private void write(String name, List<String> lines) throws IOException {
        new StateDirectory(dir).store(name, String.join("\n", lines) + "\n");
    }
}
