package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.VolumeSecret;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.node.stopped.StoppedVolume;
import dev.cairn.proto.SecretChanged;
import java.io.IOException;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "secret",
        description = {"Prints or changes the volume's secret. Anybody who has it can mount the volume over the network, and read and change everything.", "",
            "Keep it in a file that only its owner can read, for 'cairn mount -o secret=FILE HOST:/ DIR'.", "",
            "With --new, all running nodes get a new secret, except those named by --without. A volume with several slots pauses for",
            "some seconds. A machine that can still open the devices can read the new secret there. All client keys end. The command can be repeated."})
final class SecretCommand extends StateCommand.Printing {
    private static final Duration WITHIN = Duration.ofMinutes(10);

    @Option(names = "--new", description = "Change the secret; the old one is refused from then on.")
    boolean change;

    @Option(names = "--without", paramLabel = "NODE", split = ",", description = "Leave this node out. --dry-run lists the ids.")
    List<String> without = List.of();

    @Option(names = "--dry-run", description = "Only list the nodes that would get the new secret.")
    boolean dryRun;

    @Parameters(arity = "0..2", paramLabel = "DIR | META DATA", description = "A mount of yours, or the two devices while no node uses them.")
    List<Path> where = List.of();

    @Override
    public void run() throws Exception {
        if (where.isEmpty() == (stateOption == null)) throw usage("want DIR, or META and DATA, or --state");
        if (!change && (dryRun || json || !without.isEmpty())) throw usage("--without, --dry-run and --json go with --new");
        var node = node();
        if (!change) print("%s", node.isPresent() ? node.get().secret() : VolumeSecret.of(VolumeFiles.label(volume(where), state())));
        else if (node.isPresent()) report(changeAt(node.get()));
        else changeStopped();
    }

    /// Empty for a volume that is stopped.
    private Optional<StateDirectory> node() throws IOException {
        if (where.size() != 1) return Optional.of(state()).filter(state -> where.isEmpty() && state.running().isPresent());
        var dir = environment().absolute(where.getFirst());
        return Optional.of(NodeClient.servingAround(environment(), dir).orElseThrow(
                () -> new CommandFailure("no node of yours on this machine serves " + dir + "; only the mount's owner can get the secret")));
    }

    private SecretChanged changeAt(StateDirectory state) throws Exception {
        var node = new NodeClient(state.running().orElseThrow(() -> new CommandFailure("the node has just ended; start it, and try again")));
        try {
            return progress().during(() -> "waiting for the nodes to take the new secret", () -> node.changeSecret(without, dryRun, WITHIN));
        } catch (SocketException | SocketTimeoutException e) {
            throw new CommandFailure("the node has not answered, so the secret may have changed or not; repeat the command", e);
        }
    }

    private void changeStopped() throws IOException {
        if (dryRun || !without.isEmpty()) throw usage("--without and --dry-run need a running node: a stopped volume gives its new secret to nobody");
        StoppedVolume.changeSecret(volume(where).pair());
        if (json) json(SecretChanged.newBuilder().setChanged(true));
        else print("The volume has a new secret. Print it by the same command without --new, and give it to each node that has no devices.");
    }

    private void report(SecretChanged changed) {
        failIf(changed.getUnsettledCount() > 0);
        if (json) {
            json(changed);
            return;
        }
        print(changed.getChanged() ? "The volume has a new secret. These nodes have it:" : "Nothing is changed. These nodes would get the new secret:");
        for (var node : changed.getRecipientsList()) {
            print("  %s  %s", node.getId(), node.getAddress().isEmpty() ? "has the server" : "from " + node.getAddress());
        }
        if (changed.getLeftOutCount() > 0) print("Left out: %s", String.join(", ", changed.getLeftOutList()));
        if (changed.getEndedClientsCount() > 0) print("These client keys end with the old secret, and their machines need new ones: %s",
                String.join(", ", changed.getEndedClientsList()));
        for (var node : changed.getMissedList()) print("Node %s is not running. Write the new secret to its secret file before it starts.", node);
        for (int slot : changed.getSilentSlotsList()) print("Slot %d does not answer. It takes the new secret from the devices when it runs.", slot);
        changed.getUnsettledList().forEach(why -> progress().warn(advice().complete(why)));
    }
}
