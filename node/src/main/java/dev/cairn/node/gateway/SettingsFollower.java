package dev.cairn.node.gateway;

import dev.cairn.proto.GatewaySettings;
import dev.cairn.text.Reason;
import dev.cairn.text.Redaction;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Brings the cluster's settings and keys to this machine. Its steps wait for as long as the volume does not answer.
@NullMarked
final class SettingsFollower {
    private static final Duration CHECK_INTERVAL = Duration.ofMinutes(1);

    /// @param configs of the servers that can run here; a server has to reload when its text changes
    record Applied(GatewaySettings settings, S3Keys keys, List<String> protocols, Map<GatewayProtocol, String> configs,
            Optional<String> trouble) {
        long generation() {
            return settings.getGeneration() + keys.generation();
        }
    }

    private final GatewayDirectory directory;
    private volatile Optional<Applied> applied = Optional.empty();
    private long checkedNanos = System.nanoTime() - CHECK_INTERVAL.toNanos();

    SettingsFollower(GatewayDirectory directory) {
        this.directory = directory;
    }

    Optional<Applied> applied() {
        return applied;
    }

    void follow(Ctdb.Cluster cluster) throws IOException {
        var settings = directory.read();
        if (settings.getMachinesCount() == 0) {
            throw new IOException("the settings in %s are missing; copy that directory back from a snapshot".formatted(directory.path()));
        }
        var protocols = GatewayFiles.setup().orElseThrow().getProtocolsList();
        var keys = cluster.joined() ? S3Keys.of(settings) : S3Keys.NONE;
        boolean isSame = applied.filter(last -> last.settings.equals(settings) && last.keys.equals(keys)
                && last.protocols.equals(protocols)).isPresent();
        if (!isSame || System.nanoTime() - checkedNanos > CHECK_INTERVAL.toNanos()) {
            GatewayFiles.write(Ctdb.NODES, settings.getMachinesList().stream().map(machine -> machine.getPrivateAddress() + "\n")
                    .collect(Collectors.joining()), GatewayFiles.PUBLIC);
            GatewayAccounts.install(settings);
            var configs = new EnumMap<GatewayProtocol, String>(GatewayProtocol.class);
            for (var protocol : GatewayProtocol.of(protocols)) {
                if (settings.containsServices(protocol.word()) && (protocol != GatewayProtocol.S3 || cluster.joined())) {
                    configs.put(protocol, write(protocol, settings, keys));
                }
            }
            applied = Optional.of(new Applied(settings, keys, protocols, configs, trouble(settings, protocols, cluster.joined())));
            checkedNanos = System.nanoTime() - (cluster.joined() ? 0 : CHECK_INTERVAL.toNanos());
        }
        // CTDB refuses this until all running machines have the new list.
        if (!cluster.members().isEmpty() && cluster.members().size() < settings.getMachinesCount()) {
            HostTools.run("ctdb", "reloadnodes");
        }
    }

    private String write(GatewayProtocol protocol, GatewaySettings settings, S3Keys keys) throws IOException {
        var config = settings.getServicesOrThrow(protocol.word()).getConfig();
        var text = switch (protocol) {
            case SMB -> ServerConfigs.smb(config);
            case NFS -> ServerConfigs.nfs(config, directory.nfsClients());
            case S3 -> ServerConfigs.s3(config, keys.secrets());
        };
        GatewayFiles.write(protocol.runningConfig(), text, protocol == GatewayProtocol.S3 ? GatewayFiles.PRIVATE : GatewayFiles.PUBLIC);
        if (protocol != GatewayProtocol.S3) {
            return text;
        }
        // The file is read-only, because the API of versitygw would add keys that the other machines lack.
        var accounts = ServerConfigs.s3Accounts(config, keys.secrets());
        GatewayFiles.write(GatewayFiles.S3_ACCOUNTS, accounts, "r--------");
        Files.setAttribute(GatewayFiles.S3_ACCOUNTS, "unix:uid", settings.getUsersOrThrow(GatewayAccounts.S3_USER).getUid());
        return text + accounts;
    }

    private static Optional<String> trouble(GatewaySettings settings, List<String> protocols, boolean joined) throws IOException {
        if (!protocols.containsAll(settings.getServicesMap().keySet())) {
            return Optional.of("it lacks a protocol; run 'cairn gateway enable %s DIR' there".formatted(settings.getAddress()));
        }
        try {
            GatewayAccounts.requireNoConflict(settings);
        } catch (IOException e) {
            return Optional.of(Redaction.withDetails("its accounts differ", Reason.of(e)));
        }
        return !joined || !settings.containsServices(GatewayProtocol.SMB.word()) ? Optional.empty()
                : GatewayAccounts.smbUsers(GatewayProtocol.SMB.runningConfig()).entrySet().stream().filter(user -> !user.getValue())
                        .findFirst().map(user -> Redaction.withDetails("it lacks the account of an SMB user",
                                "run 'cairn gateway user add %s DIR' on the machine that has it".formatted(user.getKey())));
    }
}
