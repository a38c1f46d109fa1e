package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountNamespaces;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "umount",
        description = {"Unmounts a directory and waits until everything is committed.", "",
            "A node that 'cairn mount' started exits; one that 'cairn up' or 'cairn node' started keeps running.",
            "Refuses while the mount is in use, also through a bind mount or in a container, and names who uses it."})
final class UmountCommand extends Cairn.Subcommand {
    private static final Duration EXITS_WITHIN = Duration.ofSeconds(20);

    @Option(names = "--timeout", paramLabel = "SECONDS", converter = Seconds.class,
            defaultValue = "60", description = "How long to wait. Default: ${DEFAULT-VALUE}.")
    int timeoutSeconds;

    @Option(names = {"-l", "--lazy"},
            description = "Detach the mount even while it is in use; processes with open files get errors.")
    boolean lazy;

    @Option(names = "--detach",
            description = "As umount -l: remove the mount point now. Open files keep working, and the node commits when the last one is closed.")
    boolean detach;

    @Parameters(paramLabel = "DIR", description = "The mount point.")
    Path dirArgument;

    @Override
    public void run() throws IOException {
        if (timeoutSeconds < 1) throw usage("--timeout is " + timeoutSeconds + ": want at least 1");
        if (lazy && detach) throw usage("want --lazy or --detach, not both");
        var dir = environment().absolute(dirArgument);
        var within = Duration.ofSeconds(timeoutSeconds);
        var node = NodeClient.serving(environment(), dir);
        if (node.isEmpty()) {
            if (StaleMounts.detach(dir, progress())) return;
            if (!MountTable.read().cairnAt(dir) && stopWaitingNode(dir, within)) return;
            if (!MountTable.read().cairnAt(dir)) throw new CommandFailure(dir + " is not a Cairn mount");
            if (!ThisUser.isRoot()) throw new CommandFailure(dir + " is served by a node of another user: unmount it as that user");
            // Its node sees that the mount has gone, and commits.
            StaleMounts.takeAway(dir, lazy || detach, progress());
            return;
        }
        if (detach) {
            detach(dir, node.get());
            return;
        }
        var running = node.get().running().orElseThrow(() -> new CommandFailure("the node of " + dir + " has just ended; try again"));
        Optional<String> lost;
        try {
            lost = new NodeClient(running).unmount(dir, lazy, within);
        } catch (SocketTimeoutException e) {
            throw new CommandFailure(dir + " is still being unmounted, see " + node.get().log(), e);
        } catch (CommandFailure refused) {
            throw MountUsers.explain(refused, List.of(dir));
        }
        boolean ends = NodeConfig.load(node.get().config()).stopWhenUnmounted();
        if (ends && !progress().await(within, () -> "waiting for the node to exit", () -> !node.get().nodeAlive()))
            throw new CommandFailure(lost.orElse(dir + " is unmounted and committed") + "; its node is still stopping, see " + node.get().log());
        if (lost.isPresent()) throw new CommandFailure(lost.get());
    }

    private void detach(Path dir, StateDirectory node) throws IOException {
        var mount = MountTable.read().at(dir).filter(MountTable.Entry::isCairn).orElseThrow(() -> new CommandFailure(dir + " is detached already"));
        boolean idle = !MountUsers.exist(dir) && MountNamespaces.read().outliving(mount).isEmpty();
        StaleMounts.takeAway(dir, true, progress());
        // A script may mount again at once. A node that cannot commit is left to go on trying: umount -l does not hang.
        if (idle && NodeConfig.load(node.config()).stopWhenUnmounted()) {
            progress().await(EXITS_WITHIN, () -> "waiting for the node to exit", () -> !node.nodeAlive());
        }
    }

    /// Stops the node of a `cairn mount` that still waits for other slots. Returns false when there is none.
    private boolean stopWaitingNode(Path dir, Duration within) throws IOException {
        var inquiry = NodeClient.inquiry(environment());
        for (var node : inquiry.ask(RunningNodes.of(environment().variables()).list(inquiry),
                one -> Optional.of(one).filter(_ -> one.exists() && endsWithMount(NodeConfig.load(one.config()), dir)))) {
            var running = node.running();
            if (running.isEmpty()) continue;
            new NodeClient(running.get()).stop(lazy, within);
            if (!progress().await(within, () -> "waiting for the node to exit", () -> !node.nodeAlive()))
                throw new CommandFailure("the node that was about to mount " + dir + " is still stopping, see " + node.log());
            return true;
        }
        return false;
    }

    private static boolean endsWithMount(NodeConfig config, Path dir) {
        return config.stopWhenUnmounted() && config.mounts().stream().anyMatch(mount -> mount.dir().equals(dir));
    }
}
