package dev.cairn.gateway;

import dev.cairn.proto.GatewaySetup;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The files that a gateway has on its machine. A package's file in /etc is set aside and comes back.
@NullMarked
@SuppressWarnings("InlineFormatString") // The templates are whole files.
public final class HostFiles {
    public static final String SUPERVISOR_UNIT = "cairn-gateway.service";
    public static final String CTDB_UNIT = "cairn-gateway-ctdb.service";
    /// The transient units of CTDB and the servers. The unit of a volume below /gateway has the same prefix, so no pattern may name them.
    public static final List<String> UNITS =
            Stream.concat(Stream.of(GatewayProtocol.values()).map(GatewayProtocol::unit), Stream.of(CTDB_UNIT)).toList();

    // The command, the node and the supervisor talk through these files, which `gateway.proto` describes.
    public static final Path SETUP = Path.of("/etc/cairn/gateway.json");
    public static final Path RUNTIME = Path.of("/run/cairn-gateway");
    public static final Path LEASE = RUNTIME.resolve("lease.json");
    public static final Path VIEW = RUNTIME.resolve("view.json");
    /// CTDB counts this machine as healthy only while this file exists.
    public static final Path ELIGIBLE = RUNTIME.resolve("eligible");
    public static final Path NODES = Path.of("/etc/ctdb/nodes");
    public static final Path EVENTS = Path.of("/etc/ctdb/events/legacy");
    static final Path S3_ACCOUNTS = RUNTIME.resolve("s3/users.json");
    /// Below the mount point.
    public static final Path SHARED = Path.of(".cairn", "gateway");

    private static final String HEADER = "# Cairn has written this file for its shared address. Keep it when a package is upgraded.\n";
    private static final Path UNIT = Path.of("/etc/systemd/system", SUPERVISOR_UNIT);
    private static final Path SAMBA = Path.of("/etc/samba/smb.conf");
    private static final Path DAEMON = Path.of("/etc/ctdb/ctdb.conf");
    private static final Path TUNABLES = Path.of("/etc/ctdb/ctdb.tunables");
    private static final Path ADDRESSES = Path.of("/etc/ctdb/public_addresses");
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
            ExecStop=-sh -c 'systemctl stop --no-block %7$s; %5$s'
            ExecStopPost=-sh -c 'systemctl stop --no-block %7$s; %5$s'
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

    /// How systemd starts the supervisor.
    ///
    /// @param argument  the launcher's path, quoted for a unit
    /// @param variables lines of a unit
    /// @param nodeUnit  runs the node
    public record Launcher(String path, String argument, List<String> variables, String nodeUnit) {}

    private HostFiles() {}

    /// Whether a gateway has or would have a unit of this name.
    public static boolean needsUnit(String unit) {
        return unit.equals(SUPERVISOR_UNIT) || UNITS.contains(unit);
    }

    public static Path clusterLock(Path mount) {
        return mount.resolve(SHARED).resolve("ctdb.lock");
    }

    public static Path nfsClients(Path mount) {
        return mount.resolve(SHARED).resolve("nfs");
    }

    static Optional<GatewaySetup> readSetup(Host host) throws IOException {
        var text = host.readFile(SETUP);
        return text.isEmpty() ? Optional.empty() : Optional.of(Json.read(text.get(), GatewaySetup.newBuilder()).build());
    }

    static Action write(GatewaySetup setup) {
        return new Action.WriteFile(SETUP, Json.sparse(setup) + "\n", Action.WriteFile.PUBLIC);
    }

    /// A script that removes the address. It resets the connections first, because a killed server may close them too late.
    public static String addressRemoval(GatewaySetup setup) {
        return "ss --kill --tcp src %1$s >/dev/null; ip address flush dev %2$s to %1$s/32"
                .formatted(setup.getAddress(), setup.getInterfaceName());
    }

    public static boolean isOurs(Host host, Path file) throws IOException {
        return host.readFile(file).orElse("").contains(HEADER);
    }

    /// The files in /etc that this setup needs.
    public static List<Path> of(GatewaySetup setup) {
        return Stream.concat(ALWAYS.stream(), Stream.of(SAMBA).filter(_ -> setup.getProtocolsList().contains(GatewayProtocol.SMB.word())))
                .toList();
    }

    static List<Action> install(Host host, GatewaySetup setup, Launcher launcher) throws IOException {
        var texts = Map.of(
                UNIT, UNIT_TEXT.formatted(launcher.path.replace("%", "%%"), launcher.nodeUnit, String.join("\n", launcher.variables),
                        launcher.argument, addressRemoval(setup), VIEW, unitPatterns()),
                DAEMON, DAEMON_TEXT.formatted(setup.getPrivateAddress(), clusterLock(Path.of(setup.getDir()))),
                TUNABLES, TUNABLES_TEXT,
                ADDRESSES, "%s/%d %s\n".formatted(setup.getAddress(), setup.getPrefixBits(), setup.getInterfaceName()),
                SCRIPT, SCRIPT_TEXT.formatted(setup.getAddress(), setup.getInterfaceName(), ELIGIBLE),
                // Otherwise smbpasswd would change a database that no server reads.
                SAMBA, "[global]\nclustering = yes\ninclude = %s\n".formatted(GatewayProtocol.SMB.runningConfig()));
        var actions = new ArrayList<Action>();
        for (var file : of(setup)) {
            if (host.readFile(file).isPresent() && !isOurs(host, file)) {
                actions.add(new Action.MoveFile(file, aside(file)));
            }
            actions.add(file.equals(SCRIPT) ? new Action.WriteFile(file, "#!/bin/sh\n" + HEADER + texts.get(file), "rwxr-xr-x")
                    : new Action.WriteFile(file, HEADER + texts.get(file), Action.WriteFile.PUBLIC));
        }
        return actions;
    }

    /// For systemctl. A pattern is no error if its unit has just ended by itself, and this one matches only that unit.
    public static String pattern(String unit) {
        return unit.replaceFirst("e$", "[e]");
    }

    private static String unitPatterns() {
        return UNITS.stream().map(HostFiles::pattern).collect(Collectors.joining(" "));
    }

    /// The unit of version 0.9 also stops the volumes below /gateway.
    public static List<Action> upgrade(Host host) throws IOException {
        var former = "cairn-gateway-*";
        return host.readFile(UNIT).filter(text -> text.contains(HEADER) && text.contains(former)).map(text -> List.<Action>of(
                new Action.WriteFile(UNIT, text.replace(former, unitPatterns()), Action.WriteFile.PUBLIC), new Action.ReloadUnits()))
                .orElse(List.of());
    }

    private static Path aside(Path file) {
        return file.resolveSibling(file.getFileName() + ".before-cairn");
    }

    static List<Action> remove(Host host) throws IOException {
        var actions = new ArrayList<Action>(List.of(new Action.DeleteFile(NODES)));
        for (var file : Stream.concat(ALWAYS.stream(), Stream.of(SAMBA)).toList()) {
            if (host.readFile(file).isEmpty() || isOurs(host, file)) {
                actions.add(host.readFile(aside(file)).isPresent() ? new Action.MoveFile(aside(file), file) : new Action.DeleteFile(file));
            }
        }
        actions.add(new Action.ReloadUnits());
        return actions;
    }
}
