package dev.cairn.node.cli.nodes;

import dev.cairn.gateway.CredentialId;
import dev.cairn.gateway.DesiredState;
import dev.cairn.gateway.GatewayState;
import dev.cairn.gateway.host.Ctdb;
import dev.cairn.gateway.host.GatewayFiles;
import dev.cairn.gateway.host.GatewayHost;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.node.cluster.SharedAddressView;
import dev.cairn.node.config.Advice;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.status.Condition;
import dev.cairn.node.systemd.BootUnit;
import dev.cairn.proto.ClusterReport;
import dev.cairn.proto.GatewaySettings;
import dev.cairn.proto.GatewaySetup;
import dev.cairn.proto.SharedAddress;
import dev.cairn.util.Poll;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// What the actions of `cairn gateway` share.
@NullMarked
abstract class GatewayAction extends VolumeCommand {
    private static final Duration WITHIN = Duration.ofMinutes(3);
    private static final Duration ASK_AGAIN = Duration.ofMillis(300);
    /// A fault from before the command needs a moment to leave the summaries.
    private static final Duration FAULT_HOLDS = Duration.ofSeconds(5);
    /// A gateway with a fault may never follow.
    private static final Duration FAULTY_WITHIN = Duration.ofSeconds(40);

    abstract Path givenDir();

    abstract void act() throws IOException;

    @Override
    public final void run() throws IOException {
        BootUnit.obstacle().ifPresent(needed -> {
            throw new CommandFailure("a shared address needs " + needed);
        });
        try {
            if (!node().status().serves()) {
                throw new CommandFailure("the volume does not answer; 'cairn status %s' says why".formatted(Advice.quote(dir())));
            }
        } catch (CommandFailure why) {
            actWithoutVolume(why);
            return;
        }
        // The first question tells the advice and the events which mount is meant.
        var _ = hasGatewayOption();
        act();
    }

    void actWithoutVolume(CommandFailure why) throws IOException {
        throw why;
    }

    final boolean hasGatewayOption() {
        return ask(dir(), request -> request.getStatVolumeBuilder().setWithoutSeq(true)).getStatVolume().getGateway();
    }

    final Path dir() {
        return MountPoints.withoutLinks(environment().absolute(givenDir()));
    }

    final NodeClient node() throws IOException {
        return NodeClient.mountedAt(environment(), dir());
    }

    final GatewayHost host() {
        return new GatewayHost(dir());
    }

    final GatewaySettings settings() throws IOException {
        return host().readDesired().settings();
    }

    final Optional<GatewaySetup> setup() throws IOException {
        return GatewayFiles.setup().filter(found -> Path.of(found.getDir()).equals(dir()));
    }

    final void requireRunningGateway() throws IOException {
        if (setup().isEmpty() || !Ctdb.hasJoined()) {
            throw new CommandFailure(DesiredState.isInUse(settings())
                    ? "no gateway runs on this machine; run the command on the holder or a standby, which 'cairn status DIR' names"
                    : "the volume has no shared address; see 'cairn gateway enable --help'");
        }
    }

    /// Waits until the goal is reached, and all running gateways serve with the present settings and keys.
    final SharedAddress awaitGateways(Predicate<SharedAddress> goal) throws IOException {
        var desired = host().readDesired();
        var keys = desired.secretKinds().stream().filter(CredentialId.Kind.KEY::equals).collect(Collectors.toSet());
        long generation = desired.settings().getGeneration() + host().readStore(keys).keyGeneration();
        return awaitAddress(goal.and(shared -> shared.getGatewaysList().stream()
                .allMatch(row -> GatewayState.hasFollowed(row, generation, desired.credentialChanges()))));
    }

    final SharedAddress awaitGateways() throws IOException {
        return awaitGateways(shared -> !shared.getHolder().isEmpty());
    }

    /// A gateway's fault ends the wait, and is printed.
    final SharedAddress awaitAddress(Predicate<SharedAddress> goal) throws IOException {
        var node = node();
        long beganNanos = System.nanoTime();
        Predicate<ClusterReport> isDone = report -> goal.test(report.getSharedAddress());
        var cluster = await("the gateways", () -> node.status().report().getCluster(), report -> faults(report).isEmpty()
                ? isDone.test(report) : System.nanoTime() - beganNanos > (isDone.test(report) ? FAULT_HOLDS : FAULTY_WITHIN).toNanos());
        faults(cluster).forEach(progress()::warn);
        if (!isDone.test(cluster)) {
            throw new CommandFailure("the change is made, but not every gateway has followed yet; 'cairn status DIR' shows their state");
        }
        return cluster.getSharedAddress();
    }

    /// Returns the last answer, also when the time is over.
    final <T> T await(String whom, Poll.Attempt<T, IOException> question, Predicate<T> isGood) throws IOException {
        return progress().during(() -> "waiting for " + whom, () -> new Poll(WITHIN, ASK_AGAIN).until(question, isGood));
    }

    private static List<String> faults(ClusterReport cluster) {
        return cluster.getConditionsList().stream().filter(found -> found.getName().equals(Condition.Name.GATEWAY_FAILING.text()))
                .map(found -> "on %s, %s".formatted(String.join(", ", found.getNodesList()), found.getWhat())).toList();
    }

    final void show(SharedAddress shared) {
        print("%s", SharedAddressView.text(shared));
    }

    abstract static class AtDir extends GatewayAction {
        @Parameters(paramLabel = "DIR", description = "The mount point.")
        Path dir = Path.of("");

        @Override
        Path givenDir() {
            return dir;
        }
    }

    static final class JsonOption {
        @Option(names = "--json", description = "Print JSON.")
        boolean isSet;
    }

    abstract static class Named extends GatewayAction {
        @Parameters(index = "0", paramLabel = "NAME", description = "The name.")
        String name = "";

        @Parameters(index = "1", paramLabel = "DIR", description = "The mount point.")
        Path dir = Path.of("");

        @Override
        Path givenDir() {
            return dir;
        }
    }
}
