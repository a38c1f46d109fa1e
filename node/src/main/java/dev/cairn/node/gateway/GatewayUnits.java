package dev.cairn.node.gateway;

import dev.cairn.node.systemd.Systemctl;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs CTDB and the servers as transient units, which end with the supervisor's unit.
@NullMarked
public final class GatewayUnits {
    public static final String SUPERVISOR = "cairn-gateway.service";
    private static final List<String> ALL =
            Stream.concat(Stream.of(GatewayProtocol.values()).map(GatewayProtocol::unit), Stream.of(Ctdb.UNIT)).toList();

    private GatewayUnits() {}

    /// The units that run, or have not ended yet.
    static Set<String> present() throws IOException {
        return ALL.stream().filter(Systemctl.run("list-units", "--plain", "--full", "--no-legend", "cairn-gateway-*")::contains)
                .collect(Collectors.toSet());
    }

    static void startCtdb() throws IOException {
        start(Ctdb.UNIT, "-pRuntimeDirectory=ctdb", "ctdbd", "--interactive");
    }

    static void start(GatewayProtocol protocol, GatewayDirectory directory) throws IOException {
        var config = protocol.runningConfig().toString();
        switch (protocol) {
            case SMB -> start(protocol.unit(), "-pRuntimeDirectory=samba", "-pRuntimeDirectoryPreserve=yes",
                    protocol.program, "--foreground", "--no-process-group", "--configfile=" + config);
            // The lock evicts a former holder that is cut off. The write verifier must change, whatever the machines' clocks say.
            case NFS -> start(protocol.unit(), "-pRuntimeDirectory=ganesha", "flock", "--no-fork", directory.nfsLock().toString(),
                    protocol.program, "-F", "-f", config, "-L", "STDOUT", "-p", "/run/ganesha/ganesha.pid",
                    "-E", Integer.toString(ThreadLocalRandom.current().nextInt(1, Integer.MAX_VALUE)));
            case S3 -> start(protocol.unit(), "-pUser=" + GatewayAccounts.S3_USER, "-pNoNewPrivileges=yes", "-pEnvironmentFile=" + config,
                    protocol.program, "--quiet", "posix", "${BUCKETS}");
        }
    }

    /// An orderly end could wait for a mount that does not answer, and Ganesha's would forget its clients.
    private static void start(String unit, String... arguments) throws IOException {
        HostTools.run(Stream.concat(Stream.of("systemd-run", "--quiet", "--collect", "--unit=" + unit, "-pPartOf=" + SUPERVISOR,
                "-pKillSignal=SIGKILL", "-pSuccessExitStatus=SIGKILL", "-pTimeoutStopSec=5", "-pLimitNOFILE=65536", "-pTasksMax=infinity"),
                Stream.of(arguments)).toArray(String[]::new));
    }

    /// A pattern is no error if the unit has just ended by itself.
    static void stop(String unit) throws IOException {
        Systemctl.run("stop", "--no-block", unit + "*");
    }

    static void stopAll() throws IOException {
        stop("cairn-gateway-");
    }

    /// versitygw reads its settings only at its start.
    static void reload(GatewayProtocol protocol) throws IOException {
        if (protocol == GatewayProtocol.S3) {
            stop(protocol.unit());
        } else {
            Systemctl.run("kill", "--kill-who=main", "--signal=HUP", protocol.unit());
        }
    }

    static boolean listens(GatewayProtocol protocol) throws IOException {
        return HostTools.run("ss", "--listening", "--tcp", "--numeric", "--processes").contains('"' + protocol.program + '"');
    }
}
