package dev.cairn.node.cli.nodes;

import dev.cairn.block.Formats;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.proto.RestartReply;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "restart",
        description = {"Restarts a node with the installed version of Cairn, and keeps its mount.", "",
                "Programs pause, and go on with their open files and locks. The node keeps its settings and its pid.",
                "The command first waits until the volume can spare this machine. If the installed version cannot",
                "take over, the old one serves on. See docs/operations/upgrading.md."})
final class RestartCommand extends StateCommand {
    private static final Duration ASK_AGAIN = Duration.ofMillis(500);
    /// Longer than all of the node's own limits together.
    private static final Duration ANSWER_WITHIN = Duration.ofMinutes(10);

    @Option(names = "--timeout", paramLabel = "SECONDS", converter = Seconds.class, defaultValue = "600",
            description = "How long to wait until the volume can spare this machine. Default: ${DEFAULT-VALUE}.")
    int timeoutSeconds;

    @Option(names = "--force", description = "Do not wait for that. Programs on other machines may then pause too.")
    boolean force;

    @Option(names = "--config", paramLabel = "CONFIG", description = "The node's configuration file, instead of DIR or --state.")
    Path config;

    @Parameters(paramLabel = "DIR", arity = "0..1", description = "The mount point, instead of --state.")
    Path dir;

    private String waitsFor = "";

    @Override
    public void run() throws IOException {
        findNode();
        var state = state();
        if (!state.nodeAlive()) {
            throw new CommandFailure("no node runs with the state in " + state.dir(), null, Cairn.NOT_RUNNING);
        }
        var process = new NodeProcess(environment(), state, progress());
        process.awaitAnswering();
        var before = node().status().report();
        if (!progress().await(Duration.ofSeconds(timeoutSeconds), () -> "waiting, " + waitsFor, this::begin)) {
            throw new CommandFailure("not restarted: " + waitsFor + "; try again later");
        }
        if (before.getMountsCount() > 0) {
            process.awaitUsable();
        } else {
            process.awaitStarted();
        }
        var version = node().status().report().getVersion();
        print("restarted with version %s%s", version,
                before.getMountsCount() == 0 ? "" : "; " + before.getMounts(0).getDir() + " stayed mounted");
        if (!version.equals(Formats.programVersion())) {
            progress().warn("this command has version %s, but the node comes from another installation"
                    .formatted(Formats.programVersion()));
        }
    }

    private void findNode() throws IOException {
        if (Stream.of(dir, config, stateOption).filter(Objects::nonNull).count() > 1) {
            throw usage("want only one of DIR, --state and --config");
        }
        if (dir != null) {
            stateOption = Path.of(NodeClient.mountedAt(environment(), environment().absolute(dir)).status().report().getState());
        } else if (config != null) {
            stateOption = NodeConfig.load(environment().absolute(config)).state();
        }
    }

    private NodeClient node() {
        return new NodeClient(state().running().orElseThrow(() -> new CommandFailure("the node has just ended; see " + state().log())));
    }

    private boolean begin() {
        if (!waitsFor.isEmpty()) {
            LockSupport.parkNanos(ASK_AGAIN.toNanos());
        }
        try {
            waitsFor = node().order("/restart?force=" + force, ANSWER_WITHIN, RestartReply.newBuilder()).getWaitsFor();
            return waitsFor.isEmpty();
        } catch (CommandFailure refused) {
            throw new CommandFailure("not restarted: " + (refused.getMessage().equals("there is no /restart")
                    ? "a node before version 0.4 cannot keep its mount; stop and start it instead" : refused.getMessage()), refused);
        } catch (IOException e) {
            // On a busy machine the node may end before its answer is out.
            if (state().nodeAlive() && state().running().isEmpty()) {
                return true;
            }
            throw new CommandFailure("the node does not answer: " + e.getMessage(), e);
        }
    }
}
