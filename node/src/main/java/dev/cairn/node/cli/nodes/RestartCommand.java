package dev.cairn.node.cli.nodes;

import dev.cairn.block.Formats;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.proto.RestartReply;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(name = "restart",
        description = {"Restarts a node with the installed version of Cairn, and keeps its mount.", "",
                "Programs pause, and go on with their open files and locks. The node keeps its pid. It takes CAIRN_HEAP",
                "and the changed settings that the kernel does not hold, and the command names the others.",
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

    @Option(names = "-o", paramLabel = "OPTIONS", description = "Options to change, as in 'cairn mount --help'. Later starts keep them.")
    List<String> options = List.of();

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
        var unchanged = applyOptions();
        try {
            if (!progress().await(Duration.ofSeconds(timeoutSeconds), () -> "waiting, " + waitsFor, this::begin)) {
                throw new CommandFailure("not restarted: " + waitsFor + "; try again later");
            }
        } catch (CommandFailure refused) {
            if (unchanged.isPresent()) {
                state.store(state.config().getFileName().toString(), unchanged.get());
            }
            throw refused;
        }
        if (before.getMountsCount() > 0) {
            process.awaitSuccessor();
        } else {
            process.awaitStarted();
        }
        var version = node().status().report().getVersion();
        print("restarted with version %s%s", version,
                before.getMountsCount() == 0 ? "" : "; " + before.getMounts(0).getDir() + " stayed mounted");
        reportSettings();
        if (!version.equals(Formats.programVersion())) {
            progress().warn("this command has version %s, but the node comes from another installation"
                    .formatted(Formats.programVersion()));
        }
    }

    /// Returns the text that `node.conf` had before.
    private Optional<String> applyOptions() throws IOException {
        if (options.isEmpty()) {
            return Optional.empty();
        }
        var present = NodeConfig.load(state().config());
        if (state().origin().isPresent() || present.mounts().isEmpty()) {
            throw usage("-o is not for a node with a configuration file of its own; edit " + state().origin().orElse(state().config()));
        }
        var text = Files.readString(state().config());
        state().configure(parsed(() -> MountArguments.amend(present, options, environment())));
        return Optional.of(text);
    }

    private void reportSettings() throws IOException {
        if (Files.exists(state().restartNotes())) {
            Files.readAllLines(state().restartNotes()).forEach(note -> print("%s", note));
        }
        state().takeWarning().map(advice()::complete).ifPresent(progress()::warn);
        if (!state().heap(environment().variables()).equals(state().heap(Map.of()))) {
            progress().warn("version 0.4 has passed on its own heap; repeat the command for that of CAIRN_HEAP");
        }
    }

    private void findNode() throws IOException {
        if (Stream.of(dir, config, stateOption).filter(Objects::nonNull).count() > 1) {
            throw usage("want only one of DIR, --state and --config");
        }
        chooseNodeAt(dir);
        if (config != null) {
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
            var heap = state().heap(environment().variables()).map(size -> "&heap=" + URLEncoder.encode(size, StandardCharsets.UTF_8));
            waitsFor = node().order("/restart?force=" + force + heap.orElse(""), ANSWER_WITHIN, RestartReply.newBuilder()).getWaitsFor();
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
