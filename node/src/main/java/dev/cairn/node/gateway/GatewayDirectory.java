package dev.cairn.node.gateway;

import dev.cairn.filesystem.names.Namespace;
import dev.cairn.linux.TrustedPath;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySettingsOrBuilder;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// The directory in the volume that all gateways share. Only root can enter it, and it has no secrets, because a client key reads
/// every file.
@NullMarked
public record GatewayDirectory(Path mount) {
    static final String NAME = "gateway";
    /// An empty file has this prefix and the address as its name, so that a node finds the address without a lock.
    static final String ADDRESS_PREFIX = "address-";
    private static final int VERSION = 1;
    private static final String CLUSTER_LOCK = "ctdb.lock";
    private static final String NFS_LOCK = "nfs.lock";
    private static final String SETTINGS_LOCK = "settings.lock";
    private static final String SETTINGS = "settings.json";

    public interface Change {
        void apply(GatewaySettings.Builder settings) throws IOException;
    }

    private Path home() {
        return mount.resolve(Namespace.TIERS_HOME);
    }

    public Path path() {
        return home().resolve(NAME);
    }

    Path clusterLock() {
        return path().resolve(CLUSTER_LOCK);
    }

    Path nfsLock() {
        return path().resolve(NFS_LOCK);
    }

    Path nfsClients() {
        return path().resolve("nfs");
    }

    /// The file that the operator edits.
    Path draft(GatewayProtocol protocol) {
        return path().resolve(protocol.fileName);
    }

    Optional<String> readDraft(GatewayProtocol protocol) throws IOException {
        return Files.notExists(path()) ? Optional.empty() : TrustedPath.requireBelow(home(), draft(protocol), GatewayFiles::text);
    }

    /// The settings are empty before the first `cairn gateway enable`.
    public GatewaySettings read() throws IOException {
        var settings = GatewaySettings.newBuilder();
        if (!Files.notExists(path())) {
            var _ = TrustedPath.requireBelow(home(), path().resolve(SETTINGS), file -> GatewayFiles.read(file, settings));
        }
        if (settings.getVersion() > VERSION) {
            throw new IOException("a later version of Cairn has written %s; upgrade this machine".formatted(path().resolve(SETTINGS)));
        }
        return settings.build();
    }

    /// A failover then needs no new file, which a full volume would refuse.
    void create() throws IOException {
        var forRoot = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));
        Files.createDirectories(home(), forRoot);
        TrustedPath.requireBelow(home(), nfsClients(), dir -> Files.createDirectories(dir, forRoot));
        for (var lock : List.of(CLUSTER_LOCK, NFS_LOCK, SETTINGS_LOCK)) {
            Files.write(path().resolve(lock), new byte[0]);
        }
    }

    /// Commands on several machines take turns.
    public void update(Change change) throws IOException {
        try (var file = FileChannel.open(path().resolve(SETTINGS_LOCK), StandardOpenOption.WRITE); var _ = file.lock()) {
            var before = read();
            var settings = before.toBuilder();
            change.apply(settings);
            if (!settings.build().equals(before)) {
                settings.setVersion(VERSION).setGeneration(before.getGeneration() + 1);
                GatewayFiles.write(path().resolve(SETTINGS), Json.sparse(settings) + "\n", GatewayFiles.PRIVATE);
            }
            var marker = path().resolve(ADDRESS_PREFIX + settings.getAddress());
            if (isInUse(settings)) {
                GatewayFiles.write(marker, "", GatewayFiles.PRIVATE);
            } else {
                Files.deleteIfExists(marker);
            }
        }
    }

    public static boolean isInUse(GatewaySettingsOrBuilder settings) {
        return settings.getMachinesList().stream().anyMatch(GatewaySettings.Machine::getEnabled);
    }

    /// CTDB's number of the machine, or -1.
    public static int numberOf(GatewaySettingsOrBuilder settings, String privateAddress) {
        return settings.getMachinesList().stream().map(GatewaySettings.Machine::getPrivateAddress).toList().indexOf(privateAddress);
    }
}
