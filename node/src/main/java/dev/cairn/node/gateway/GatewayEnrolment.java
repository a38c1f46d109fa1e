package dev.cairn.node.gateway;

import dev.cairn.node.systemd.Systemctl;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.proto.NodeReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Makes this machine a gateway, or undoes that. The constructor makes all checks and changes nothing, and each step can be repeated.
@NullMarked
public final class GatewayEnrolment {
    private static final String SAMPLE_DIR = "/archive";

    private final NodeReport node;
    private final GatewayDirectory directory;
    private final List<GatewayProtocol> asked;
    private final Optional<GatewaySetup> earlier = GatewayFiles.setup();
    private final GatewaySetup.Builder setup = earlier.map(GatewaySetup::toBuilder).orElseGet(GatewaySetup::newBuilder);
    private final String nodeUnit;

    /// @param asked the protocols besides those that the cluster serves
    public GatewayEnrolment(NodeReport node, Path dir, String address, List<GatewayProtocol> asked) throws IOException {
        this.node = node;
        this.asked = asked;
        directory = new GatewayDirectory(dir);
        nodeUnit = unitOf(node.getPid());
        if (earlier.isPresent() && !(setup.getAddress().equals(address) && setup.getState().equals(node.getState()))) {
            throw new IOException("this machine serves %s at %s; run 'cairn gateway disable %1$s' first"
                    .formatted(setup.getDir(), setup.getAddress()));
        }
        if (!dir.toString().matches("[\\w/.-]+")) {
            throw new IOException("the servers cannot take %s; mount the volume at a path without spaces or special signs".formatted(dir));
        }
        LocalNetwork.chooseInterface(setup.setState(node.getState()).setDir(dir.toString()).setAddress(address));
        setup.setPrivateAddress(LocalNetwork.sourceFor(node.getSlotsList().stream()
                .sorted(Comparator.comparing(slot -> !node.hasSlot() || slot.getNr() != node.getSlot()))
                .map(slot -> slot.getAddress().replaceFirst(":\\d+$", "")).toList()));
        var settings = directory.read();
        enrol(settings.toBuilder());
        if (earlier.isEmpty() && (LocalNetwork.has(address) || (!GatewayDirectory.isInUse(settings) && LocalNetwork.isTaken(address)))) {
            throw new IOException(address + " is in use; choose an address that no machine has, and that no DHCP server gives out");
        }
    }

    private static String unitOf(int pid) throws IOException {
        var unit = Pattern.compile("(?m)/([^/\\n]+\\.service)$").matcher(Files.readString(Path.of("/proc/" + pid + "/cgroup")));
        if (!unit.find() || !Systemctl.run("show", "--property=MainPID", "--value", unit.group(1)).equals(Integer.toString(pid))) {
            throw new IOException("the node is no service, so it would not return after a boot; run 'cairn up --at-boot DIR' first");
        }
        return unit.group(1);
    }

    private void enrol(GatewaySettings.Builder settings) throws IOException {
        var present = GatewayProtocol.of(settings.getServicesMap().keySet());
        // An old line from the shell's history must not end a protocol.
        boolean keeps = asked.isEmpty() || GatewayDirectory.isInUse(settings);
        var protocols = Stream.concat(asked.stream(), present.stream().filter(_ -> keeps)).distinct().sorted().toList();
        if (protocols.isEmpty()) {
            throw new IOException("the first machine has to name the protocols; add --smb, --nfs or --s3");
        }
        if (GatewayDirectory.isInUse(settings)
                && !(settings.getAddress().equals(setup.getAddress()) && settings.getDir().equals(setup.getDir()))) {
            throw new IOException("the other gateways serve %s at %s; give the same mount point and address"
                    .formatted(settings.getDir(), settings.getAddress()));
        }
        HostConfig.requirePackages(protocols);
        setup.clearProtocols().addAllProtocols(protocols.stream().map(GatewayProtocol::word).toList());
        present.stream().filter(protocol -> !protocols.contains(protocol)).forEach(protocol -> settings.removeServices(protocol.word()));
        displace(List.of("ctdb.service"));
        for (var protocol : protocols) {
            if (!present.contains(protocol)) {
                found(protocol, settings);
            }
            takePlaceOfServer(protocol, settings.getServicesOrThrow(protocol.word()));
        }
        HostConfig.requireUnconfigured(setup.build(), earlier.isPresent());
        GatewayAccounts.requireNoConflict(settings);
        var name = node.getCluster().getNode();
        settings.getMachinesBuilderList().stream().filter(one -> one.getNode().equals(name)).forEach(one -> one.setEnabled(false));
        int number = GatewayDirectory.numberOf(settings, setup.getPrivateAddress());
        (number < 0 ? settings.addMachinesBuilder() : settings.getMachinesBuilder(number))
                .setNode(name).setPrivateAddress(setup.getPrivateAddress()).setEnabled(true);
        settings.setAddress(setup.getAddress()).setDir(setup.getDir());
    }

    /// A new protocol takes over the configuration and the users of this machine's single gateway.
    private void found(GatewayProtocol protocol, GatewaySettings.Builder settings) throws IOException {
        var draft = directory.readDraft(protocol);
        var single = singleConfig(protocol);
        var config = draft.or(() -> single).orElse(sample(protocol));
        if (!config.equals(sample(protocol))) {
            ConfigTrial.require(protocol, config, draft.isPresent() ? directory.draft(protocol) : protocol.singleConfig());
        }
        settings.putServices(protocol.word(), GatewaySettings.Service.newBuilder().setConfig(config)
                .setFoundingNode(draft.isEmpty() ? node.getCluster().getNode() : "").build());
        if (protocol == GatewayProtocol.S3) {
            GatewayAccounts.add(settings, GatewayAccounts.S3_USER, Optional.empty());
        } else if (protocol == GatewayProtocol.SMB && single.isPresent() && draft.isEmpty()) {
            for (var user : GatewayAccounts.smbUsers(protocol.singleConfig()).entrySet()) {
                if (user.getValue()) {
                    GatewayAccounts.add(settings, user.getKey(), Optional.empty());
                }
            }
        }
    }

    private static Optional<String> singleConfig(GatewayProtocol protocol) throws IOException {
        return GatewayFiles.text(protocol.singleConfig()).map(text -> protocol == GatewayProtocol.S3 ? ServerConfigs.sharedS3(text) : text);
    }

    private String sample(GatewayProtocol protocol) throws IOException {
        var launcher = Path.of(System.getProperty("cairn.launcher"));
        var inClone = launcher.resolveSibling("deploy/gateways");
        var samples = Files.exists(inClone) ? inClone : launcher.resolveSibling("../../share/doc/cairn/deploy/gateways").normalize();
        var text = Files.readString(samples.resolve(protocol.fileName)).replace(SAMPLE_DIR, setup.getDir());
        return protocol == GatewayProtocol.S3 ? ServerConfigs.sharedS3(text) : text;
    }

    private void takePlaceOfServer(GatewayProtocol protocol, GatewaySettings.Service service) throws IOException {
        var single = nodeUnit.replaceFirst("^(cairn[-@])?", "cairn-" + protocol.word() + "@");
        boolean hasSingle = displace(List.of(single));
        if (hasSingle && !service.getFoundingNode().equals(node.getCluster().getNode())) {
            throw new IOException(("%s has a configuration and users of its own, but the gateways have those in %s. To do without "
                    + "the former, run 'systemctl disable --now %1$s'. To take them over, run 'cairn gateway disable DIR' on each gateway, "
                    + "and delete that directory. Then repeat this command here").formatted(single, directory.path()));
        }
        var port = switch (protocol) {
            case SMB -> ":445";
            case NFS -> ":2049";
            case S3 -> ServerConfigs.variables(service.getConfig()).getOrDefault("VGW_PORT", ":7070").replaceFirst(".*:", ":");
        };
        if (!displace(protocol.packageUnits()) && !hasSingle && !GatewayUnits.present().contains(protocol.unit())
                && !HostTools.run("ss", "-Hltn", "sport", "=", port).isEmpty()) {
            throw new IOException("another server listens on %s, which 'ss -ltnp' names; stop it, and repeat the command".formatted(port));
        }
    }

    /// Notes those of the units that are enabled or run, and returns whether there are any.
    private boolean displace(List<String> units) throws IOException {
        boolean any = false;
        for (var unit : units) {
            if (Systemctl.run("show", "--property=UnitFileState,ActiveState", "--value", unit).lines()
                    .anyMatch(List.of("enabled", "active")::contains)) {
                any = true;
                if (!setup.getDisplacedUnitsList().contains(unit)) {
                    setup.addDisplacedUnits(unit);
                }
            }
        }
        return any;
    }

    /// The volume changes first, because it may be full.
    public void start(Map<String, String> environment) throws IOException {
        directory.create();
        directory.update(this::enrol);
        directory.update(settings -> {
            for (var protocol : GatewayProtocol.of(setup.getProtocolsList())) {
                if (Files.notExists(directory.draft(protocol))) {
                    writeDraft(protocol, settings);
                }
            }
        });
        GatewayFiles.write(GatewayFiles.SETUP, setup);
        for (var unit : setup.getDisplacedUnitsList()) {
            if (isLoaded(unit)) {
                Systemctl.run("disable", "--now", unit);
                // A start out of habit would fail, and then remove the running server's directory in /run.
                if (!isSingleGateway(unit) && Files.notExists(Path.of("/etc/systemd/system", unit))) {
                    Systemctl.run("mask", unit);
                }
            }
        }
        HostConfig.write(setup.build(), nodeUnit, environment);
        Systemctl.run("enable", GatewayUnits.SUPERVISOR);
        boolean hasMoved = earlier.filter(before -> !before.getPrivateAddress().equals(setup.getPrivateAddress())
                || !before.getInterfaceName().equals(setup.getInterfaceName())).isPresent();
        Systemctl.run(hasMoved ? "restart" : "start", GatewayUnits.SUPERVISOR);
    }

    private static boolean isLoaded(String unit) throws IOException {
        return Systemctl.run("show", "--property=LoadState", "--value", unit).equals("loaded");
    }

    private static boolean isSingleGateway(String unit) {
        return unit.startsWith("cairn-");
    }

    private void writeDraft(GatewayProtocol protocol, GatewaySettings.Builder settings) throws IOException {
        var config = settings.getServicesOrThrow(protocol.word()).getConfig();
        var served = directory.mount().resolve(protocol == GatewayProtocol.S3 ? "s3" : "shared");
        if (config.equals(sample(protocol)) && Files.notExists(served)) {
            Files.setPosixFilePermissions(Files.createDirectory(served), PosixFilePermissions.fromString("rwxr-xr-x"));
            if (protocol == GatewayProtocol.S3) {
                Files.setAttribute(served, "unix:uid", settings.getUsersOrThrow(GatewayAccounts.S3_USER).getUid());
            }
        }
        GatewayFiles.write(directory.draft(protocol), config, GatewayFiles.PRIVATE);
    }

    /// Whether [#enterSecrets] can run.
    public boolean hasJoined() throws IOException {
        return Ctdb.hasJoined() && GatewayProtocol.of(setup.getProtocolsList()).stream().allMatch(one -> Files.exists(one.runningConfig()));
    }

    /// Gives CTDB the passwords and the key of the single gateway, or a new key. That happens once, so no old password comes back.
    public void enterSecrets() throws IOException {
        directory.update(settings -> {
            for (var protocol : GatewayProtocol.of(settings.getServicesMap().keySet())) {
                var service = settings.getServicesOrThrow(protocol.word());
                boolean founds = service.getFoundingNode().equals(node.getCluster().getNode());
                boolean hasLostKey = protocol == GatewayProtocol.S3 && S3Keys.of(settings).secrets().isEmpty()
                        && settings.getMachinesList().stream().filter(GatewaySettings.Machine::getEnabled).count() == 1;
                if (!founds && !hasLostKey) {
                    continue;
                }
                var single = GatewayFiles.text(protocol.singleConfig()).filter(_ -> founds);
                if (protocol == GatewayProtocol.S3) {
                    S3Keys.of(settings).store(S3Keys.rootName(settings),
                            ServerConfigs.variables(single.orElse("")).getOrDefault(ServerConfigs.ROOT_SECRET, S3Keys.newSecret()));
                } else if (protocol == GatewayProtocol.SMB && single.isPresent()) {
                    importPasswords(settings);
                }
                settings.putServices(protocol.word(), service.toBuilder().clearFoundingNode().build());
            }
        });
    }

    private static void importPasswords(GatewaySettings.Builder settings) throws IOException {
        var file = GatewayFiles.RUNTIME.resolve("smbpasswd");
        try {
            GatewayFiles.write(file, HostTools.standardOutput("pdbedit", "-s", GatewayProtocol.SMB.singleConfig().toString(), "-L", "-w")
                    .lines().filter(line -> settings.containsUsers(line.split(":", 2)[0])).collect(Collectors.joining("\n", "", "\n")),
                    GatewayFiles.PRIVATE);
            HostTools.run("pdbedit", "-s", GatewayProtocol.SMB.runningConfig().toString(), "-i", "smbpasswd:" + file);
        } finally {
            Files.deleteIfExists(file);
        }
    }

    /// Returns the units of a single gateway, which stay off: they have the passwords and keys of the time before.
    ///
    /// @param othersRun another gateway has the secrets, so this machine's copy could only bring revoked ones back
    public static List<String> undo(GatewaySetup setup, boolean othersRun) throws IOException {
        HostConfig.remove();
        if (othersRun) {
            HostTools.run("find", "/var/lib/ctdb/persistent", "-name", "*.tdb.*", "-delete");
        }
        GatewayAccounts.install(GatewaySettings.getDefaultInstance());
        var singles = setup.getDisplacedUnitsList().stream().filter(GatewayEnrolment::isSingleGateway).toList();
        for (var unit : setup.getDisplacedUnitsList()) {
            Systemctl.run("unmask", unit);
            if (!singles.contains(unit) && isLoaded(unit)) {
                Systemctl.run("enable", "--now", "--no-block", unit);
            }
        }
        for (var file : List.of(GatewayFiles.S3_ACCOUNTS, GatewayProtocol.S3.runningConfig(), GatewayFiles.SETUP)) {
            Files.deleteIfExists(file);
        }
        return singles;
    }
}
