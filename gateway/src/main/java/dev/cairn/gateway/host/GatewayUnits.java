package dev.cairn.gateway.host;

import dev.cairn.gateway.AccountRules;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.HostFiles;
import dev.cairn.linux.Systemctl;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs CTDB and the servers as transient units, which end with the supervisor's unit.
@NullMarked
final class GatewayUnits {
    private GatewayUnits() {}

    /// The units that run, or have not ended yet.
    static Set<String> present() throws IOException {
        return Systemctl.run(Stream.concat(Stream.of("list-units", "--plain", "--full", "--no-legend"),
                HostFiles.UNITS.stream().map(HostFiles::pattern)).toArray(String[]::new)).lines()
                .map(line -> line.strip().split(" ", 2)[0]).filter(HostFiles.UNITS::contains).collect(Collectors.toSet());
    }

    static String property(String unit, String name) throws IOException {
        return Systemctl.run("show", "--property=" + name, "--value", unit);
    }

    static Optional<Long> mainPid(GatewayProtocol protocol) throws IOException {
        return Optional.of(property(protocol.unit(), "MainPID")).filter(pid -> pid.matches("[1-9]\\d*")).map(Long::parseLong);
    }

    static Set<Long> processes(GatewayProtocol protocol) throws IOException {
        return mainPid(protocol).flatMap(ProcessHandle::of).stream().flatMap(ProcessHandle::descendants).map(ProcessHandle::pid)
                .collect(Collectors.toSet());
    }

    static void startCtdb() throws IOException {
        start(HostFiles.CTDB_UNIT, "-pRuntimeDirectory=ctdb", "ctdbd", "--interactive");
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
            case S3 -> start(protocol.unit(), "-pUser=" + AccountRules.S3_USER, "-pNoNewPrivileges=yes", "-pEnvironmentFile=" + config,
                    protocol.program, "--quiet", "posix", "${BUCKETS}");
        }
    }

    /// An orderly end could wait for a mount that does not answer, and Ganesha's would forget its clients.
    private static void start(String unit, String... arguments) throws IOException {
        HostTools.run(Stream.concat(Stream.of("systemd-run", "--quiet", "--collect", "--unit=" + unit,
                "-pPartOf=" + HostFiles.SUPERVISOR_UNIT, "-pKillSignal=SIGKILL", "-pSuccessExitStatus=SIGKILL", "-pTimeoutStopSec=5",
                "-pLimitNOFILE=65536", "-pTasksMax=infinity"), Stream.of(arguments)).toArray(String[]::new));
    }

    static void stop(List<String> units) throws IOException {
        Systemctl.run(Stream.concat(Stream.of("stop", "--no-block"), units.stream().map(HostFiles::pattern)).toArray(String[]::new));
    }

    private static boolean isLoaded(String unit) throws IOException {
        return property(unit, "LoadState").equals("loaded");
    }

    static void displace(String unit, boolean masks) throws IOException {
        if (isLoaded(unit)) {
            Systemctl.run("disable", "--now", unit);
            if (masks && Files.notExists(Path.of("/etc/systemd/system", unit))) {
                Systemctl.run("mask", unit);
            }
        }
    }

    static void restore(String unit, boolean starts) throws IOException {
        Systemctl.run("unmask", unit);
        if (starts && isLoaded(unit)) {
            Systemctl.run("enable", "--now", "--no-block", unit);
        }
    }
}
