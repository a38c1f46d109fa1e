package dev.cairn.node.gateway;

import dev.cairn.linux.ChildProcess;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.node.systemd.Systemctl;
import dev.cairn.proto.GatewaySetup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The files in /etc that a gateway needs. A package's file is set aside and comes back, and an operator's file is never replaced.
@NullMarked
final class HostConfig {
    private static final String HEADER = "# Cairn has written this file for its shared address. Keep it when a package is upgraded.\n";
    private static final Path UNIT = Path.of("/etc/systemd/system", GatewayUnits.SUPERVISOR);
    private static final Path SAMBA = Path.of("/etc/samba/smb.conf");
    private static final Path DAEMON = Ctdb.CONFIG.resolve("ctdb.conf");
    private static final Path TUNABLES = Ctdb.CONFIG.resolve("ctdb.tunables");
    private static final Path ADDRESSES = Ctdb.CONFIG.resolve("public_addresses");
    private static final Path EVENTS = Ctdb.CONFIG.resolve("events/legacy");
    private static final Path SCRIPT = EVENTS.resolve("60.cairn.script");
    private static final List<Path> ALWAYS = List.of(UNIT, DAEMON, TUNABLES, ADDRESSES, SCRIPT);

    /// systemd skips ExecStop after a crash, and runs ExecStopPost late if a thread waits for the mount.
    private static final String UNIT_TEXT = """
            [Unit]
            Description=Cairn's shared address for SMB, NFS and S3
            ConditionFileIsExecutable=%1$s
            BindsTo=%2$s
            After=%2$s
            StartLimitIntervalSec=0

            [Service]
            Type=exec
            %3$s
            ExecStart=%4$s gateway run
            ExecStop=-sh -c 'systemctl stop --no-block cairn-gateway-*; %5$s'
            ExecStopPost=-sh -c 'systemctl stop --no-block cairn-gateway-*; %5$s'
            ExecStopPost=rm -f %6$s
            SuccessExitStatus=143
            WatchdogSec=30
            WatchdogSignal=SIGKILL
            TimeoutStopSec=3
            Restart=always
            RestartSec=2
            OOMScoreAdjust=-1000

            [Install]
            WantedBy=%2$s
            """;
    /// Some kernels and containers refuse real-time scheduling to a service, and CTDB would then not start.
    private static final String DAEMON_TEXT = """
            [logging]
                log level = WARNING
            [cluster]
                node address = %s
                cluster lock = %s
            [legacy]
                realtime scheduling = false
            """;
    private static final String TUNABLES_TEXT = """
            NoIPFailback=1
            MonitorInterval=3
            KeepaliveInterval=2
            KeepaliveLimit=4
            TickleUpdateInterval=2
            RerecoveryTimeout=2
            RecoveryBanPeriod=30
            """;
    private static final String SCRIPT_TEXT = """
            . "$CTDB_BASE/functions"
            holds() { [ -n "$(ip address show to %1$s/32)" ]; }
            case $1 in
            monitor)
                [ -e %3$s ] || die "see 'cairn status'"
                # The next holder resets these connections, so that their clients need no timeout. Samba registers its own.
                if holds; then
                    for port in $(ss -Hltnp | awk '/"(ganesha.nfsd|versitygw)"/ { sub(/.*:/, "", $4); print $4 }' | sort -u); do
                        update_tickles "$port"
                    done
                fi ;;
            ipreallocated)
                # A former holder may have answered ARP for a moment after its return.
                if holds; then ctdb gratarp %1$s %2$s; fi ;;
            esac
            exit 0
            """;

    private HostConfig() {}

    static void requirePackages(List<GatewayProtocol> protocols) throws IOException {
        var packages = new TreeMap<String, Boolean>();
        List.of("ctdb", "ethtool", "iptables").forEach(name -> packages.put(name, ChildProcess.find(name).isPresent()));
        if (protocols.contains(GatewayProtocol.SMB)) {
            packages.put("samba", ChildProcess.find("smbd").isPresent());
            packages.put("samba-vfs-modules", hasLibrary("samba/vfs/fileid.so"));
        }
        if (protocols.contains(GatewayProtocol.NFS)) {
            packages.put("nfs-ganesha", ChildProcess.find("ganesha.nfsd").isPresent());
            packages.put("nfs-ganesha-vfs", hasLibrary("ganesha/libfsalvfs.so"));
        }
        packages.put("libnss-systemd", hasLibrary("libnss_systemd.so.2"));
        packages.values().removeIf(installed -> installed);
        if (!packages.isEmpty()) {
            throw new IOException("packages are missing; run 'apt-get install %s'".formatted(String.join(" ", packages.keySet())));
        }
        if (settings(Path.of("/etc/nsswitch.conf")).filter(line -> line.matches("(passwd|group):.*\\bsystemd\\b.*")).count() < 2) {
            throw new IOException("the gateways' users would be unknown; add systemd to the lines passwd and group of /etc/nsswitch.conf");
        }
        if (protocols.contains(GatewayProtocol.S3)
                && Stream.of("/usr/local/bin", "/usr/bin").noneMatch(dir -> Files.isExecutable(Path.of(dir, "versitygw")))) {
            throw new IOException("/usr/local/bin/versitygw is missing; docs/guides/s3.md says how to install it");
        }
    }

    private static boolean hasLibrary(String name) throws IOException {
        try (var architectures = Files.list(Path.of("/usr/lib"))) {
            return Stream.concat(architectures, Stream.of(Path.of("/usr/lib64"))).anyMatch(dir -> Files.exists(dir.resolve(name)));
        }
    }

    private static Stream<String> settings(Path file) throws IOException {
        return GatewayFiles.text(file).orElse("").lines().map(String::strip).filter(line -> !line.matches("([#;].*)?"));
    }

    private static boolean isOurs(Path file) throws IOException {
        return GatewayFiles.text(file).orElse("").contains(HEADER);
    }

    /// Without its own configuration, CTDB would run without the cluster lock.
    static Optional<String> whyOutdated(GatewaySetup setup) throws IOException {
        var remedy = "; run 'cairn gateway enable %s DIR' there".formatted(setup.getAddress());
        for (var file : filesOf(setup)) {
            if (!isOurs(file)) {
                return Optional.of(file + " has been replaced" + remedy);
            }
        }
        return LocalNetwork.has(setup.getPrivateAddress()) ? Optional.empty()
                : Optional.of("it has lost its own address " + setup.getPrivateAddress() + remedy);
    }

    private static List<Path> filesOf(GatewaySetup setup) {
        return Stream.concat(ALWAYS.stream(), Stream.of(SAMBA).filter(_ -> setup.getProtocolsList().contains(GatewayProtocol.SMB.word())))
                .toList();
    }

    /// Fails if the operator has configured CTDB, or a server whose place a gateway would take.
    static void requireUnconfigured(GatewaySetup setup, boolean isRepeated) throws IOException {
        var files = new ArrayList<>(filesOf(setup));
        if (!isRepeated) {
            files.add(Ctdb.NODES);
        }
        if (setup.getDisplacedUnitsList().containsAll(GatewayProtocol.NFS.packageUnits())) {
            files.add(Path.of("/etc/ganesha/ganesha.conf"));
        }
        try (var scripts = Files.newDirectoryStream(EVENTS, "*.{samba,nfs}.script")) {
            scripts.forEach(files::add);
        }
        var packaged = Stream.concat(settings(Path.of("/usr/share/samba/smb.conf")),
                Stream.of("[logging]", "location = syslog", "log level = NOTICE", "[cluster]")).toList();
        for (var file : files) {
            if (!isOurs(file) && !settings(file).allMatch(packaged::contains)) {
                throw new IOException(file + " has a configuration of your own; move it away if nothing needs it, and repeat the command");
            }
        }
        if (!Files.exists(EVENTS.resolve("10.interface.script"))) {
            throw new IOException("CTDB could not move an address; run 'ctdb event script enable legacy 10.interface'");
        }
    }

    /// @param nodeUnit runs the node
    static void write(GatewaySetup setup, String nodeUnit, Map<String, String> environment) throws IOException {
        var launcher = System.getProperty("cairn.launcher");
        replace(UNIT, UNIT_TEXT.formatted(launcher.replace("%", "%%"), nodeUnit, String.join("\n", BootUnit.programVariables(environment)),
                BootUnit.argument(launcher), LocalNetwork.removal(setup), GatewayFiles.VIEW));
        replace(DAEMON, DAEMON_TEXT.formatted(setup.getPrivateAddress(), new GatewayDirectory(Path.of(setup.getDir())).clusterLock()));
        replace(TUNABLES, TUNABLES_TEXT);
        replace(ADDRESSES, "%s/%d %s\n".formatted(setup.getAddress(), setup.getPrefixBits(), setup.getInterfaceName()));
        GatewayFiles.write(SCRIPT, "#!/bin/sh\n" + HEADER
                + SCRIPT_TEXT.formatted(setup.getAddress(), setup.getInterfaceName(), GatewayFiles.ELIGIBLE), "rwxr-xr-x");
        if (setup.getProtocolsList().contains(GatewayProtocol.SMB.word())) {
            // Otherwise smbpasswd would change a database that no server reads.
            replace(SAMBA, "[global]\nclustering = yes\ninclude = %s\n".formatted(GatewayProtocol.SMB.runningConfig()));
        }
    }

    private static Path aside(Path file) {
        return file.resolveSibling(file.getFileName() + ".before-cairn");
    }

    private static void replace(Path file, String text) throws IOException {
        if (Files.exists(file) && !isOurs(file)) {
            Files.move(file, aside(file), StandardCopyOption.REPLACE_EXISTING);
        }
        GatewayFiles.write(file, HEADER + text, GatewayFiles.PUBLIC);
    }

    static void remove() throws IOException {
        if (Files.exists(UNIT)) {
            Systemctl.run("disable", "--now", GatewayUnits.SUPERVISOR);
        }
        Files.deleteIfExists(Ctdb.NODES);
        for (var file : Stream.concat(ALWAYS.stream(), Stream.of(SAMBA)).toList()) {
            if (isOurs(file)) {
                Files.delete(file);
            }
            if (Files.exists(aside(file)) && Files.notExists(file)) {
                Files.move(aside(file), file);
            }
        }
        Systemctl.run("daemon-reload");
    }
}
