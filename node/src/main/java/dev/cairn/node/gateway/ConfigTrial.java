package dev.cairn.node.gateway;

import dev.cairn.quorum.journal.FileTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Lets each server judge a configuration before any machine gets it. A running server survives a bad file, but its successor would not.
@NullMarked
public final class ConfigTrial {
    /// Ganesha has no option that only checks, so it starts without a network.
    private static final String GANESHA = """
            ip link set lo up
            : >"$0/log"
            ganesha.nfsd -F -f "$0/ganesha.conf" -L "$0/log" -p "$0/pid" >/dev/null 2>&1 &
            started() { grep -q 'NFS SERVER INITIALIZED' "$0/log"; }
            while ! started && kill -0 $! 2>/dev/null; do sleep 0.2; done
            kill -KILL $! 2>/dev/null
            ! sed -En 's/.*(:CONFIG :CRIT|:FATAL|config_errs_to_log :CONFIG :WARN) :(.*)/\\2;/p' "$0/log" | grep -m 2 . && started
            """;

    private ConfigTrial() {}

    /// Takes the operator's files into the settings. The machines apply them even if nothing has changed, and so try failed servers again.
    public static void acceptDrafts(GatewayDirectory directory) throws IOException {
        directory.update(settings -> {
            for (var protocol : GatewayProtocol.of(settings.getServicesMap().keySet())) {
                var service = settings.getServicesOrThrow(protocol.word());
                var config = directory.readDraft(protocol).orElse(service.getConfig());
                require(protocol, config, directory.draft(protocol));
                GatewayFiles.write(directory.draft(protocol), config, GatewayFiles.PRIVATE);
                settings.putServices(protocol.word(), service.toBuilder().setConfig(config).build());
            }
            settings.setGeneration(settings.getGeneration() + 1);
        });
    }

    /// @param origin for the message
    static void require(GatewayProtocol protocol, String config, Path origin) throws IOException {
        var binding = ServerConfigs.binding(config);
        if (binding.isPresent()) {
            throw new IOException("remove %s from %s, because each server must listen on all addresses".formatted(binding.get(), origin));
        }
        var scratch = Files.createTempDirectory(Path.of("/run"), "cairn-gateway-trial");
        try {
            var file = scratch.resolve(protocol.fileName);
            var complaint = switch (protocol) {
                case SMB -> smb(Files.writeString(file, ServerConfigs.smb(config)));
                case NFS -> {
                    Files.writeString(file, ServerConfigs.nfs(config, scratch));
                    yield Optional.of(HostTools.attempt("unshare", "--net", "sh", "-c", GANESHA, scratch.toString()))
                            .filter(result -> result.code() != 0).map(result -> "Ganesha refuses it. " + result.output());
                }
                case S3 -> s3(config);
            };
            if (complaint.isPresent()) {
                throw new IOException("correct %s, and repeat the command; nothing has changed: %s"
                        .formatted(origin, complaint.get().replace(file.toString(), protocol.fileName)));
            }
        } finally {
            FileTree.delete(scratch);
        }
    }

    /// Samba ignores a misspelt setting, which may be one that restricts a share.
    private static Optional<String> smb(Path file) throws IOException {
        var result = HostTools.attempt("testparm", "--suppress-prompt", "--parameter-name=clustering", file.toString());
        var missing = Pattern.compile("(?im)^\\h*path\\h*=\\h*\"?(/[^%\"\\v]*?)\"?\\h*$").matcher(Files.readString(file)).results()
                .map(found -> found.group(1)).filter(path -> Files.notExists(Path.of(path))).findFirst();
        return result.output().lines().filter(line -> line.startsWith("Unknown parameter")).findFirst()
                .or(() -> Optional.of(result.output()).filter(_ -> result.code() != 0))
                .or(() -> missing.map(path -> "the path " + path + " does not exist"));
    }

    private static Optional<String> s3(String config) {
        if (!ServerConfigs.forbiddenVariables(config).isEmpty()) {
            return Optional.of("remove %s, because only 'cairn gateway key add NAME DIR' keeps keys secret and equal on all machines"
                    .formatted(String.join(", ", ServerConfigs.forbiddenVariables(config))));
        }
        var variables = ServerConfigs.variables(config);
        if (!variables.getOrDefault("VGW_PORT", ":7070").matches(":[1-9]\\d{3,4}")) {
            return Optional.of("VGW_PORT wants a colon and a port that needs no privileges, as in :7070");
        }
        return !variables.containsKey("BUCKETS") ? Optional.of("BUCKETS is not set") : Stream.of("BUCKETS", "VGW_CERT", "VGW_KEY")
                .filter(name -> !Files.exists(Path.of(variables.getOrDefault(name, "/")))).findFirst()
                .map(name -> "%s names %s, which does not exist".formatted(name, variables.get(name)));
    }
}
