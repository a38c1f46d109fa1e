package dev.cairn.node.cli.nodes;

import dev.cairn.gateway.DesiredState;
import dev.cairn.gateway.GatewayProtocol;
import dev.cairn.gateway.GatewayState;
import dev.cairn.gateway.HostFiles;
import dev.cairn.gateway.host.ConfigTrial;
import dev.cairn.gateway.host.Ctdb;
import dev.cairn.gateway.host.GatewayEnrolment;
import dev.cairn.gateway.host.GatewayFiles;
import dev.cairn.gateway.host.GatewaySupervisor;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.node.systemd.ServiceManager;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySettingsOrBuilder;
import dev.cairn.text.Reason;
import java.io.IOException;
import java.net.Inet4Address;
import java.nio.file.Path;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@NullMarked
@Command(name = "gateway", synopsisSubcommandLabel = "ACTION",
        subcommands = {GatewayCommand.Enable.class, GatewayCommand.Disable.class, GatewayCommand.Move.class, GatewayCommand.Reload.class,
            GatewayUserCommand.class, GatewayKeyCommand.class, GatewayCommand.Run.class},
        description = {"Serves SMB, NFS and S3 at one address, which moves to another machine when its holder fails.", "",
            "See docs/guides/shared-address.md."})
final class GatewayCommand extends Cairn.Group {
    /// CTDB's number of an enabled machine, by its node's name or its host name.
    private static int numberOf(GatewaySettingsOrBuilder settings, String node) {
        var enabled = settings.getMachinesList().stream().filter(GatewaySettings.Machine::getEnabled).toList();
        var named = enabled.stream().filter(machine -> machine.getNode().matches(Pattern.quote(node) + "(-\\p{XDigit}{8})?")).toList();
        return named.stream().filter(_ -> named.size() == 1).map(settings.getMachinesList()::indexOf).findFirst()
                .orElseThrow(() -> new CommandFailure("%s is no gateway; the gateways are: %s".formatted(node, enabled.isEmpty() ? "none"
                        : enabled.stream().map(GatewaySettings.Machine::getNode).collect(Collectors.joining(", ")))));
    }

    @Command(name = "enable", description = {"Makes this machine one of those that can have the address.", "",
        "The first machine names the protocols, and takes over the configuration, users and key of its single gateway.",
        "A further protocol is added for all gateways, and each then needs the command again. It sets the mount option gateway."})
    static final class Enable extends GatewayAction {
        @Option(names = "--smb", description = "Serve SMB with Samba.")
        boolean smb;

        @Option(names = "--nfs", description = "Serve NFS 4 with NFS-Ganesha.")
        boolean nfs;

        @Option(names = "--s3", description = "Serve S3 with versitygw.")
        boolean s3;

        @Parameters(index = "0", paramLabel = "ADDRESS", description = "A free IPv4 address in a network of all gateways.")
        String address = "";

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount point, which is the same on all gateways.")
        Path dir = Path.of("");

        @Override
        Path givenDir() {
            return dir;
        }

        @Override
        void act() throws IOException {
            var literal = parsed(() -> Inet4Address.ofLiteral(address).getHostAddress(),
                    _ -> "want an IPv4 address such as 192.0.2.10, without a prefix length, and not " + address);
            var mount = NodeConfig.load(NodeClient.stateAt(environment(), dir()).config()).mountAt(dir());
            if (mount.readOnly() || mount.localLocks() || !mount.allowOther()) {
                throw new CommandFailure("a gateway needs a mount with allow_other, and without ro and local_locks; mount the volume anew");
            }
            var asked = Stream.of(GatewayProtocol.values()).filter(protocol -> switch (protocol) {
                case SMB -> smb;
                case NFS -> nfs;
                case S3 -> s3;
            }).toList();
            var report = node().status().report();
            var enrolment = new GatewayEnrolment(report, dir(), literal, asked);
            if (!hasGatewayOption() && runCommand("restart", "-o", "gateway", dir().toString()) != Cairn.OK) {
                throw new CommandFailure("the mount lacks the option gateway; set it, and repeat the command");
            }
            var launcher = System.getProperty("cairn.launcher");
            enrolment.start(nodeUnit -> new HostFiles.Launcher(launcher, BootUnit.argument(launcher),
                    BootUnit.programVariables(environment().variables()), nodeUnit));
            if (!await("CTDB", enrolment::hasJoined, joined -> joined)) {
                throw new CommandFailure("CTDB has not come up, and 'cairn status DIR' says why; repeat the command, "
                        + "or undo it with 'cairn gateway disable DIR'");
            }
            enrolment.enterSecrets();
            var self = report.getCluster().getNode();
            show(awaitGateways(shared -> shared.getHolder().equals(self)
                    || (!shared.getHolder().isEmpty() && SharedAddressView.nodesIn(shared, GatewayState.STANDBY).contains(self))));
        }
    }

    @Command(name = "disable", description = {"Undoes 'enable' on this machine. Another gateway takes the address, if there is one.", "",
        "For a later 'enable', the volume keeps the exports and users, and the last gateway keeps the passwords and keys."})
    static final class Disable extends GatewayAction.AtDir {
        @Option(names = "--node", paramLabel = "NODE", description = "Strike another machine off the list, because it is gone for good.")
        @Nullable String other;

        @Override
        void actWithoutVolume(CommandFailure why) throws IOException {
            var _ = host().operations().uninstall(setup().filter(_ -> other == null).orElseThrow(() -> why), false);
            throw new CommandFailure("this machine is no gateway any more, but the volume still lists it; repeat the command later, or run "
                    + "'cairn gateway disable --node NODE DIR' on another machine. The cause: " + why.getMessage(), why);
        }

        @Override
        void act() throws IOException {
            var cluster = node().status().report().getCluster();
            var self = cluster.getNode();
            var present = settings();
            var gone = other == null ? self : present.getMachines(numberOf(present, other)).getNode();
            if (!gone.equals(self)) {
                if (cluster.getSharedAddress().getGatewaysList().stream()
                        .anyMatch(row -> row.getNode().equals(gone) && !row.getState().equals(GatewayState.DOWN))) {
                    throw new CommandFailure(gone + " still runs; run 'cairn gateway disable DIR' there");
                }
                host().operations().change(settings -> DesiredState.disable(settings, gone));
                print("%s is no gateway any more.", gone);
                return;
            }
            try {
                if (present.getMachinesCount() > 0) {
                    host().operations().change(settings -> DesiredState.disable(settings, self));
                }
            } catch (IOException e) {
                actWithoutVolume(new CommandFailure(Reason.of(e), e));
            }
            var setup = setup();
            if (setup.isEmpty()) {
                print("This machine is no gateway of %s.", dir());
                return;
            }
            var remaining = settings().getMachinesList().stream().filter(GatewaySettings.Machine::getEnabled)
                    .map(GatewaySettings.Machine::getNode).toList();
            var singles = host().operations().uninstall(setup.get(), Stream.of(GatewayState.HOLDER, GatewayState.STANDBY)
                    .flatMap(state -> SharedAddressView.nodesIn(cluster.getSharedAddress(), state).stream()).anyMatch(remaining::contains));
            boolean wasLast = remaining.isEmpty();
            print("%s %s now.", wasLast ? "No machine serves" : "Only the other gateways serve", setup.get().getAddress());
            if (wasLast && !singles.isEmpty()) {
                print("To return to the single gateway, with its earlier passwords and key: systemctl enable --now %s",
                        String.join(" ", singles));
            } else {
                advise("If no other server uses this mount, 'cairn restart -o nogateway DIR' makes it faster.");
            }
        }
    }

    @Command(name = "move", description = "Moves the address away from this machine, as before its maintenance.")
    static final class Move extends GatewayAction.AtDir {
        @Option(names = "--to", paramLabel = "NODE", description = "Move it to this standby instead, wherever it is.")
        @Nullable String to;

        @Override
        void act() throws IOException {
            requireRunningGateway();
            var cluster = node().status().report().getCluster();
            var shared = cluster.getSharedAddress();
            var standbys = SharedAddressView.nodesIn(shared, GatewayState.STANDBY);
            var name = Optional.ofNullable(to).or(() -> Stream.concat(Stream.of(shared.getHolder()), standbys.stream())
                            .filter(node -> !node.isEmpty() && !node.equals(cluster.getNode())).findFirst())
                    .orElseThrow(() -> new CommandFailure("no machine could take the address; 'cairn status DIR' says why"));
            var settings = settings();
            int number = numberOf(settings, name);
            var target = settings.getMachines(number).getNode();
            if (!target.equals(shared.getHolder())) {
                if (!standbys.contains(target)) {
                    throw new CommandFailure(target + " could not take the address now; 'cairn status DIR' says why");
                }
                Ctdb.move(shared.getAddress(), number);
            }
            show(awaitAddress(now -> now.getHolder().equals(target)
                    && now.getGatewaysList().stream().anyMatch(row -> row.getNode().equals(target) && row.getGeneration() > 0)));
        }
    }

    @Command(name = "reload",
            description = "Checks smb.conf, ganesha.conf and s3.env in DIR/.cairn/gateway, and gives them to all gateways.")
    static final class Reload extends GatewayAction.AtDir {
        @Override
        void act() throws IOException {
            requireRunningGateway();
            host().operations().recordSecrets();
            ConfigTrial.acceptDrafts(host()).forEach(progress()::warn);
            show(awaitGateways());
        }
    }

    @Command(name = "run", description = "Supervises CTDB and the servers. Only the unit that 'enable' writes runs it.")
    static final class Run extends Cairn.Subcommand {
        @Override
        public void run() throws IOException {
            var setup = GatewayFiles.setup().filter(_ -> environment().variables().containsKey("WATCHDOG_USEC")).orElseThrow(() ->
                    new CommandFailure("only %s runs this; see 'cairn gateway enable --help'".formatted(HostFiles.SUPERVISOR_UNIT)));
            new GatewaySupervisor(setup).runForEver(new ServiceManager(environment().variables())::ping);
        }
    }
}
