package dev.cairn.gateway.host;

import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.Host;
import dev.cairn.gateway.HostFiles;
import dev.cairn.linux.ChildProcess;
import dev.cairn.proto.GatewaySetup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What a machine must have, and must not have, before it becomes a gateway.
@NullMarked
final class HostRequirements {
    private HostRequirements() {}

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

    /// Fails if the operator has configured CTDB, a server whose place a gateway would take, or a unit whose name it needs.
    static void requireUnconfigured(Host host, GatewaySetup setup, boolean isRepeated) throws IOException {
        for (var unit : Stream.concat(HostFiles.UNITS.stream(), Stream.of(HostFiles.SUPERVISOR_UNIT)).toList()) {
            var file = Path.of("/etc/systemd/system", unit);
            if (Files.exists(file) && !HostFiles.isOurs(host, file)) {
                throw new IOException(("a gateway needs the name of the unit %s; if that starts a volume, turn its start at boot off "
                        + "and on again, which renames the unit: see docs/operations/boot.md").formatted(unit));
            }
        }
        var files = new ArrayList<>(HostFiles.of(setup));
        if (!isRepeated) {
            files.add(HostFiles.NODES);
        }
        if (setup.getDisplacedUnitsList().containsAll(GatewayProtocol.NFS.packageUnits())) {
            files.add(Path.of("/etc/ganesha/ganesha.conf"));
        }
        try (var scripts = Files.newDirectoryStream(HostFiles.EVENTS, "*.{samba,nfs}.script")) {
            scripts.forEach(files::add);
        }
        var packaged = Stream.concat(settings(Path.of("/usr/share/samba/smb.conf")),
                Stream.of("[logging]", "location = syslog", "log level = NOTICE", "[cluster]")).toList();
        for (var file : files) {
            if (!HostFiles.isOurs(host, file) && !settings(file).allMatch(packaged::contains)) {
                throw new IOException(file + " has a configuration of your own; move it away if nothing needs it, and repeat the command");
            }
        }
        if (!Files.exists(HostFiles.EVENTS.resolve("10.interface.script"))) {
            throw new IOException("CTDB could not move an address; run 'ctdb event script enable legacy 10.interface'");
        }
    }
}
