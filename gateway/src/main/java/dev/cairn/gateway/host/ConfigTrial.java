package dev.cairn.gateway.host;

import dev.cairn.gateway.Action;
import dev.cairn.gateway.ConfigReview;
import dev.cairn.gateway.ConfigSlip;
import dev.cairn.gateway.GaneshaConfig;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.S3Config;
import dev.cairn.gateway.SambaConfig;
import dev.cairn.gateway.ServerConfig;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.MatchResult;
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
    /// Samba ignores each of these lines, which may be one that restricts a share.
    private static final Pattern SAMBA_COMPLAINT = Pattern.compile(
            "(?im)^.*(unknown parameter|found in service section|invalid value|is not boolean|badly formed|unknown enumerated).*$");

    private ConfigTrial() {}

    /// Takes the operator's files into the settings. The machines apply them even if nothing has changed, and so try failed servers again.
    ///
    /// @return see [ServerConfig#warnings]
    public static List<String> acceptDrafts(GatewayHost host) throws IOException {
        var directory = host.directory();
        var warnings = new ArrayList<String>();
        host.operations().change(settings -> {
            for (var protocol : GatewayProtocol.of(settings.getServicesMap().keySet())) {
                var service = settings.getServicesOrThrow(protocol.word());
                var config = directory.readDraft(protocol).orElse(service.getConfig());
                var draft = directory.draft(protocol);
                var review = ConfigReview.after(service, protocol, config, host);
                require(review, protocol, config, draft);
                protocol.read(config).warnings().forEach(slip -> warnings.add(draft + ", " + slip));
                if (protocol == GatewayProtocol.SMB) {
                    new SambaConfig(config).unknownNames(host.accounts()).forEach(slip -> warnings.add(draft + ", " + slip));
                }
                GatewayFiles.write(draft, config, Action.WriteFile.PRIVATE);
                settings.putServices(protocol.word(), service.toBuilder().setConfig(config).clearExportPaths()
                        .putAllExportPaths(review.exportPaths()).build());
            }
            settings.setReloads(settings.getReloads() + 1);
        });
        return warnings;
    }

    private static void refuse(Path origin, Optional<?> complaint) throws IOException {
        if (complaint.isPresent()) {
            throw new IOException("correct %s, and repeat the command; nothing has changed: %s".formatted(origin, complaint.get()));
        }
    }

    /// @param origin for the message
    static void require(ConfigReview review, GatewayProtocol protocol, String text, Path origin) throws IOException {
        refuse(origin, review.problems().stream().findFirst());
        var config = protocol.read(text);
        var scratch = Files.createTempDirectory(Path.of("/run"), "cairn-gateway-trial");
        try {
            var file = scratch.resolve(protocol.fileName);
            refuse(origin, switch (config) {
                case SambaConfig samba -> smb(samba, file).or(() -> missing(samba.served().stream()));
                case GaneshaConfig ganesha -> nfs(ganesha, file, scratch);
                case S3Config s3 -> s3(s3).or(() -> missing(Stream.of("BUCKETS", "VGW_CERT", "VGW_KEY").flatMap(name ->
                        s3.variable(name).flatMap(one -> ServerConfig.pathAt(one.line(), one.value())).stream())));
            });
        } finally {
            HostTools.run("rm", "-rf", "--one-file-system", scratch.toString());
        }
    }

    private static Optional<ConfigSlip> missing(Stream<ServerConfig.NamedPath> paths) {
        return paths.filter(named -> Files.notExists(named.path())).findFirst()
                .map(named -> new ConfigSlip(named.line(), "the path " + named.path() + " does not exist"));
    }

    /// testparm names no line, so this searches for the shortest beginning of the file that gets the same complaint.
    private static Optional<ConfigSlip> smb(SambaConfig config, Path file) throws IOException {
        var complaint = testparm(config, file);
        int good = 0;
        int bad = config.lineCount();
        while (complaint.isPresent() && bad - good > 1) {
            int middle = (good + bad) / 2;
            if (testparm(config.firstLines(middle), file).equals(complaint)) {
                bad = middle;
            } else {
                good = middle;
            }
        }
        return complaint.isEmpty() ? Optional.empty() : Optional.of(new ConfigSlip(bad, complaint.get()));
    }

    private static Optional<String> testparm(SambaConfig config, Path file) throws IOException {
        Files.writeString(file, config.render());
        var result = HostTools.attempt("testparm", "--suppress-prompt", "--parameter-name=clustering", file.toString());
        return SAMBA_COMPLAINT.matcher(result.output()).results().map(MatchResult::group).findFirst()
                .or(() -> Optional.of(result.output()).filter(_ -> result.code() != 0))
                .map(text -> text.replace(file.toString(), GatewayProtocol.SMB.fileName));
    }

    /// Ganesha's messages name the line.
    private static Optional<String> nfs(GaneshaConfig config, Path file, Path scratch) throws IOException {
        Files.writeString(file, config.render(scratch));
        return Optional.of(HostTools.attempt("unshare", "--net", "sh", "-c", GANESHA, scratch.toString()))
                .filter(result -> result.code() != 0)
                .map(result -> "Ganesha refuses it. " + result.output().replace(file.toString(), GatewayProtocol.NFS.fileName));
    }

    /// versitygw checks the values even for its help, which lists the names.
    private static Optional<ConfigSlip> s3(S3Config config) throws IOException {
        var help = HostTools.run("versitygw", "--help") + HostTools.run("versitygw", "posix", "--help");
        for (var variable : config.variables()) {
            if (variable.name().toUpperCase(Locale.ROOT).startsWith("VGW")
                    && !Pattern.compile("[$]" + variable.name() + "\\b").matcher(help).find()) {
                return Optional.of(new ConfigSlip(variable.line(), "versitygw has no variable " + variable.name()));
            }
            var tried = HostTools.attempt("env", variable.name() + "=" + variable.value(), "versitygw", "posix", "--help");
            if (variable.name().startsWith("VGW") && tried.code() != 0) {
                return Optional.of(new ConfigSlip(variable.line(), tried.output().lines().findFirst().orElse("versitygw refuses it")));
            }
        }
        return Optional.empty();
    }
}
