package dev.cairn.node.cli.nodes;

import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.status.Condition;
import dev.cairn.node.systemd.BootUnit;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "down",
        description = {"Unmounts a volume, commits everything, and stops its node.", "",
            "Refuses while the mount is in use. The volume stays; 'up' mounts it again."})
final class DownCommand extends StateCommand {
    @Option(names = "--timeout", paramLabel = "SECONDS", converter = Seconds.class, defaultValue = "60",
            description = "How long to wait before giving up. Default: ${DEFAULT-VALUE}.")
    int timeoutSeconds;

    @Option(names = {"-l", "--lazy"},
            description = "Detach the mount even while it is in use; processes with open files get errors.")
    boolean lazy;

    @Option(names = "--no-at-boot", description = "Also undo the option --at-boot of 'up', so that the node stays down.")
    boolean notAtBoot;

    @Parameters(paramLabel = "DIR", arity = "0..1", description = "The mount point, instead of --state.")
    Path dir;

    @Override
    public void run() throws IOException {
        chooseNodeAt(dir);
        if (timeoutSeconds < 1) throw usage("--timeout is " + timeoutSeconds + ": want at least 1");
        var state = state();
        if (!state.exists()) throw new CommandFailure("there is no volume in " + state.dir(), null, Cairn.NOT_RUNNING);
        var mounts = NodeConfig.load(state.config()).mounts().stream().map(NodeConfig.Mount::dir).toList();
        StaleMounts.release(environment(), mounts, progress());
        if (notAtBoot) new BootSetup(this).disable();
        if (!state.nodeAlive()) {
            BootUnit.settle(state);
            for (var mount : mounts)
                if (!Relocation.isCopy(state.config()) && StaleMounts.detach(mount, progress())) print("removed the dead mount at %s", mount);
            print("not running");
            return;
        }
        stop(state, lazy, Duration.ofSeconds(timeoutSeconds), progress());
        print("stopped; everything is committed");
    }

    /// Returns when the node has ended with everything committed.
    static void stop(StateDirectory state, boolean lazy, Duration within, Progress progress) throws IOException {
        Optional<String> lost;
        try {
            lost = order(state, lazy, within, progress);
        } catch (SocketTimeoutException e) {
            throw notInTime(state);
        }
        if (!progress.await(within, () -> "waiting for the node to exit", () -> !state.nodeAlive())) throw notInTime(state);
        BootUnit.settle(state);
        if (lost.isPresent()) throw new CommandFailure("the node has stopped, " + lost.get());
    }

    private static Optional<String> order(StateDirectory state, boolean lazy, Duration within, Progress progress) throws IOException {
        // A node that has only just been started does not take orders yet.
        progress.await(within, () -> "waiting for the node to finish starting", () -> state.running().isPresent() || !state.nodeAlive());
        var running = state.running();
        if (running.isEmpty()) {
            if (state.nodeAlive()) throw notInTime(state);
            return Optional.empty();
        }
        try {
            return new NodeClient(running.get()).stop(lazy, within);
        } catch (CommandFailure refused) {
            throw MountUsers.explain(refused, NodeConfig.load(state.config()).mounts().stream().map(NodeConfig.Mount::dir).toList());
        }
    }

    private static CommandFailure notInTime(StateDirectory state) {
        if (state.isRestarting()) return new CommandFailure("the node is restarting; " + NodeProcess.DURING_RESTART);
        var pid = state.running().map(node -> "kill -9 " + node.pid() + " is safe: nothing that was synced is lost").orElse("its log says why");
        return new CommandFailure("the node is still stopping" + obstacle(state) + ", see " + state.log() + "; wait with 'cairn down --state STATE', or " + pid);
    }

    /// Empty when the node does not say.
    private static String obstacle(StateDirectory state) {
        try {
            var running = state.running();
            boolean lacksSlots = running.isPresent() && new NodeClient(running.get()).status().has(Condition.Name.SLOTS_MISSING);
            return lacksSlots ? " (its last changes can be committed only when most slots run, so start them)" : "";
        } catch (IOException e) {
            return " and does not answer (" + e.getMessage() + ")";
        }
    }
}
