package dev.cairn.gateway.host;

import dev.cairn.gateway.Action;
import dev.cairn.gateway.CredentialId;
import dev.cairn.gateway.CredentialVersion;
import dev.cairn.gateway.DesiredState;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.Host;
import dev.cairn.gateway.HostFiles;
import dev.cairn.linux.TrustedPath;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.text.Json;
import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The directory in the volume that all gateways share. Only root can enter it, and it has no secrets, because a client key reads
/// every file.
@NullMarked
public record GatewayDirectory(Path mount) {
    /// An empty file has this prefix and the address as its name, so that a node finds the address without a lock.
    public static final String ADDRESS_PREFIX = "address-";
    private static final int VERSION = 1;
    private static final String SETTINGS_LOCK = "settings.lock";
    private static final String SETTINGS = "settings.json";
    private static final String VERSIONS = "versions";
    private static final String FOR_ROOT = "rwx------";

    private record VersionFile(String name, CredentialId id, CredentialVersion version) {}

    private Path home() {
        return mount.resolve(HostFiles.SHARED.getName(0));
    }

    public Path path() {
        return mount.resolve(HostFiles.SHARED);
    }

    Path nfsLock() {
        return path().resolve("nfs.lock");
    }

    /// The file that the operator edits.
    Path draft(GatewayProtocol protocol) {
        return path().resolve(protocol.fileName);
    }

    Optional<String> readDraft(GatewayProtocol protocol) throws IOException {
        return Files.notExists(path()) ? Optional.empty() : TrustedPath.requireBelow(home(), draft(protocol), GatewayFiles::text);
    }

    /// The state is empty before the first `cairn gateway enable`.
    DesiredState read() throws IOException {
        var settings = GatewaySettings.newBuilder();
        var versions = new TreeMap<CredentialId, CredentialVersion>();
        if (!Files.notExists(path())) {
            // A returning user is written before its version, so this order never shows the former user with the new version.
            versionFiles().forEach(file -> versions.put(file.id, file.version));
            var _ = TrustedPath.requireBelow(home(), path().resolve(SETTINGS), file -> GatewayFiles.read(file, settings));
        }
        if (settings.getVersion() > VERSION) {
            throw new IOException("a later version of Cairn has written %s; upgrade this machine".formatted(path().resolve(SETTINGS)));
        }
        return DesiredState.of(settings.build(), versions);
    }

    /// These differ after each change that [#read] would see. A missing file has the time 0.
    List<Long> changeTimes() {
        return Stream.of(SETTINGS, VERSIONS).map(name -> path().resolve(name).toFile().lastModified()).toList();
    }

    /// A restore from a snapshot can leave two files for a credential, and the later one comes last. A renamed file moves to the end of
    /// Cairn's listing, so a listing beside a rename misses nothing.
    private List<VersionFile> versionFiles() throws IOException {
        return TrustedPath.requireBelow(home(), path().resolve(VERSIONS), dir -> {
            try (var files = Files.list(dir)) {
                return files.map(file -> file.getFileName().toString()).flatMap(name -> parse(name).stream())
                        .sorted(Comparator.comparingLong((VersionFile file) -> file.version.number())
                                .thenComparing(file -> file.version.isRemoved())).toList();
            } catch (NoSuchFileException _) {
                // No gateway has had a user or a secret since version 0.9.
                return List.of();
            } catch (UncheckedIOException e) {
                throw e.getCause();
            }
        });
    }

    private static Optional<VersionFile> parse(String name) {
        var parts = name.split("[.]", 2);
        return parts.length < 2 ? Optional.empty() : CredentialVersion.parse(parts[0])
                .flatMap(version -> CredentialId.parse(parts[1]).map(id -> new VersionFile(name, id, version)));
    }

    void setVersion(CredentialId id, CredentialVersion version) throws IOException {
        var former = versionFiles().stream().filter(file -> file.id.equals(id)).reduce((_, later) -> later);
        var dir = path().resolve(VERSIONS);
        var file = dir.resolve(version.text() + "." + id.text());
        if (former.isPresent()) {
            Files.move(dir.resolve(former.get().name), file, StandardCopyOption.ATOMIC_MOVE);
        } else {
            Files.createDirectories(dir, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(FOR_ROOT)));
            Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(Action.WriteFile.PRIVATE)));
        }
        AtomicFile.sync(dir);
    }

    /// A failover then needs no new file, which a full volume would refuse.
    void create() throws IOException {
        var forRoot = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString(FOR_ROOT));
        Files.createDirectories(home(), forRoot);
        TrustedPath.requireBelow(home(), HostFiles.nfsClients(mount), dir -> Files.createDirectories(dir, forRoot));
        for (var lock : List.of(HostFiles.clusterLock(mount), nfsLock(), path().resolve(SETTINGS_LOCK))) {
            Files.write(lock, new byte[0]);
        }
    }

    void locked(Host.Step step) throws IOException {
        try (var file = FileChannel.open(path().resolve(SETTINGS_LOCK), StandardOpenOption.WRITE); var _ = file.lock()) {
            step.run();
        }
    }

    /// Settings that the file has already need no space.
    void write(GatewaySettings settings) throws IOException {
        if (!settings.equals(read().settings())) {
            GatewayFiles.write(path().resolve(SETTINGS), Json.sparse(settings.toBuilder().setVersion(VERSION)) + "\n",
                    Action.WriteFile.PRIVATE);
        }
        var marker = path().resolve(ADDRESS_PREFIX + settings.getAddress());
        if (DesiredState.isInUse(settings)) {
            GatewayFiles.write(marker, "", Action.WriteFile.PRIVATE);
        } else {
            Files.deleteIfExists(marker);
        }
    }
}
