package dev.cairn.gateway.host;

import dev.cairn.gateway.AccountRules;
import dev.cairn.gateway.Action;
import dev.cairn.gateway.ConfigReview;
import dev.cairn.gateway.DesiredState;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.HostFiles;
import dev.cairn.gateway.S3Config;
import dev.cairn.gateway.SmbPassword;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.proto.NodeReport;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Makes this machine a gateway. The constructor makes all checks and changes nothing, and each step can be repeated.
@NullMarked
public final class GatewayEnrolment {
    private static final String SAMPLE_DIR = "/archive";

    private final NodeReport node;
    private final GatewayHost host;
    private final GatewayDirectory directory;
    private final List<GatewayProtocol> asked;
    private final Optional<GatewaySetup> earlier = GatewayFiles.setup();
    private final GatewaySetup.Builder setup = earlier.map(GatewaySetup::toBuilder).orElseGet(GatewaySetup::newBuilder);
    private final String nodeUnit;

    /// @param asked the protocols besides those that the cluster serves
    public GatewayEnrolment(NodeReport node, Path dir, String address, List<GatewayProtocol> asked) throws IOException {
        this.node = node;
        this.asked = asked;
        host = new GatewayHost(dir);
        directory = host.directory();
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
        var settings = host.readDesired().settings();
        enrol(settings.toBuilder());
        if (earlier.isEmpty() && (LocalNetwork.has(address) || (!DesiredState.isInUse(settings) && LocalNetwork.isTaken(address)))) {
            throw new IOException(address + " is in use; choose an address that no machine has, and that no DHCP server gives out");
        }
    }

    private static String unitOf(int pid) throws IOException {
        var unit = Pattern.compile("(?m)/([^/\\n]+\\.service)$").matcher(Files.readString(Path.of("/proc/" + pid + "/cgroup")));
        if (!unit.find() || !GatewayUnits.property(unit.group(1), "MainPID").equals(Integer.toString(pid))) {
            throw new IOException("the node is no service, so it would not return after a boot; run 'cairn up --at-boot DIR' first");
        }
        return unit.group(1);
    }

    private void enrol(GatewaySettings.Builder settings) throws IOException {
        var present = GatewayProtocol.of(settings.getServicesMap().keySet());
        // An old line from the shell's history must not end a protocol.
        boolean keeps = asked.isEmpty() || DesiredState.isInUse(settings);
        var protocols = Stream.concat(asked.stream(), present.stream().filter(_ -> keeps)).distinct().sorted().toList();
        if (protocols.isEmpty()) {
            throw new IOException("the first machine has to name the protocols; add --smb, --nfs or --s3");
        }
        if (DesiredState.isInUse(settings)
                && !(settings.getAddress().equals(setup.getAddress()) && settings.getDir().equals(setup.getDir()))) {
            throw new IOException("the other gateways serve %s at %s; give the same mount point and address"
                    .formatted(settings.getDir(), settings.getAddress()));
        }
        HostRequirements.requirePackages(protocols);
        setup.clearProtocols().addAllProtocols(protocols.stream().map(GatewayProtocol::word).toList());
        present.stream().filter(protocol -> !protocols.contains(protocol)).forEach(protocol -> settings.removeServices(protocol.word()));
        displace(List.of("ctdb.service"));
        for (var protocol : protocols) {
            if (!present.contains(protocol)) {
                found(protocol, settings);
            }
            takePlaceOfServer(protocol, settings.getServicesOrThrow(protocol.word()));
        }
        HostRequirements.requireUnconfigured(host, setup.build(), earlier.isPresent());
        new AccountRules(settings, host.accounts()).requireNoConflict();
        DesiredState.enable(settings, node.getCluster().getNode(), setup.build());
    }

    /// A new protocol takes over the configuration and the users of this machine's single gateway.
    private void found(GatewayProtocol protocol, GatewaySettings.Builder settings) throws IOException {
        var draft = directory.readDraft(protocol);
        var single = singleConfig(protocol);
        var config = draft.or(() -> single).orElse(sample(protocol));
        var review = ConfigReview.of(protocol, config, host);
        if (!config.equals(sample(protocol))) {
            ConfigTrial.require(review, protocol, config, draft.isPresent() ? directory.draft(protocol) : protocol.singleConfig());
        }
        settings.putServices(protocol.word(), GatewaySettings.Service.newBuilder().setConfig(config).putAllExportPaths(review.exportPaths())
                .setFoundingNode(draft.isEmpty() ? node.getCluster().getNode() : "").build());
        var accounts = new AccountRules(settings, host.accounts());
        if (protocol == GatewayProtocol.S3) {
            accounts.add(AccountRules.S3_USER, Optional.empty());
        } else if (protocol == GatewayProtocol.SMB && single.isPresent() && draft.isEmpty()) {
            var names = CtdbSecrets.passwords(protocol.singleConfig()).stream().map(SmbPassword::user).toList();
            for (var user : host.accounts().users(names)) {
                accounts.add(user.name(), Optional.empty());
            }
        }
    }

    private static Optional<String> singleConfig(GatewayProtocol protocol) throws IOException {
        return GatewayFiles.text(protocol.singleConfig()).map(text -> protocol == GatewayProtocol.S3 ? S3Config.shared(text) : text);
    }

    private String sample(GatewayProtocol protocol) throws IOException {
        try (var sample = Objects.requireNonNull(GatewayEnrolment.class.getResourceAsStream(protocol.fileName), protocol.fileName)) {
            var text = new String(sample.readAllBytes(), StandardCharsets.UTF_8).replace(SAMPLE_DIR, setup.getDir());
            return protocol == GatewayProtocol.S3 ? S3Config.shared(text) : text;
        }
    }

    private void takePlaceOfServer(GatewayProtocol protocol, GatewaySettings.Service service) throws IOException {
        var single = nodeUnit.replaceFirst("^(cairn[-@])?", "cairn-" + protocol.word() + "@");
        boolean hasSingle = displace(List.of(single));
        if (hasSingle && !service.getFoundingNode().equals(node.getCluster().getNode())) {
            throw new IOException(("%s has a configuration and users of its own, but the gateways have those in %s. To do without "
                    + "the former, run 'systemctl disable --now %1$s'. To take them over, run 'cairn gateway disable DIR' on each gateway, "
                    + "and delete that directory. Then repeat this command here").formatted(single, directory.path()));
        }
        var port = ":" + protocol.read(service.getConfig()).port();
        if (!displace(protocol.packageUnits()) && !hasSingle && !GatewayUnits.present().contains(protocol.unit())
                && !HostTools.run("ss", "-Hltn", "sport", "=", port).isEmpty()) {
            throw new IOException("another server listens on %s, which 'ss -ltnp' names; stop it, and repeat the command".formatted(port));
        }
    }

    /// Notes those of the units that are enabled or run, and returns whether there are any.
    private boolean displace(List<String> units) throws IOException {
        boolean any = false;
        for (var unit : units) {
            if (GatewayUnits.property(unit, "UnitFileState,ActiveState").lines()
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
    ///
    /// @param launcher makes the supervisor's launcher from the name of the node's unit
    public void start(Function<String, HostFiles.Launcher> launcher) throws IOException {
        var operations = host.operations();
        directory.create();
        operations.enrol(node.getCluster().getNode(), this::enrol);
        operations.change(settings -> {
            for (var protocol : GatewayProtocol.of(setup.getProtocolsList())) {
                if (Files.notExists(directory.draft(protocol))) {
                    writeDraft(protocol, settings);
                }
            }
        });
        operations.install(setup.build(), launcher.apply(nodeUnit));
    }

    private void writeDraft(GatewayProtocol protocol, GatewaySettings.Builder settings) throws IOException {
        var config = settings.getServicesOrThrow(protocol.word()).getConfig();
        var served = directory.mount().resolve(protocol == GatewayProtocol.S3 ? "s3" : "shared");
        if (config.equals(sample(protocol)) && Files.notExists(served)) {
            // versitygw gives objects the mode 644, so only their directory keeps them from the users of the mount and its snapshots.
            Files.setPosixFilePermissions(Files.createDirectory(served),
                    PosixFilePermissions.fromString(protocol == GatewayProtocol.S3 ? "rwx------" : "rwxr-xr-x"));
            if (protocol == GatewayProtocol.S3) {
                Files.setAttribute(served, "unix:uid", settings.getUsersOrThrow(AccountRules.S3_USER).getUid());
            }
        }
        GatewayFiles.write(directory.draft(protocol), config, Action.WriteFile.PRIVATE);
    }

    /// Whether [#enterSecrets] can run.
    public boolean hasJoined() throws IOException {
        return Ctdb.hasJoined() && GatewayProtocol.of(setup.getProtocolsList()).stream().allMatch(one -> Files.exists(one.runningConfig()));
    }

    /// Gives CTDB the passwords and the key of the single gateway, if this node has taken its place.
    public void enterSecrets() throws IOException {
        var name = node.getCluster().getNode();
        var samba = GatewayProtocol.SMB;
        boolean takesPasswords = Files.exists(samba.singleConfig()) && host.readDesired().settings()
                .getServicesOrDefault(samba.word(), GatewaySettings.Service.getDefaultInstance()).getFoundingNode().equals(name);
        host.operations().enterSecrets(name, takesPasswords ? CtdbSecrets.passwords(samba.singleConfig()) : List.of(),
                GatewayFiles.text(GatewayProtocol.S3.singleConfig()).flatMap(text -> new S3Config(text).variable(S3Config.ROOT_SECRET))
                        .map(S3Config.Variable::value));
    }
}
