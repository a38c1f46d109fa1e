package dev.cairn.node.cli.nodes;

import dev.cairn.linux.Libc;
import dev.cairn.linux.NameService;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.ActivityReport;
import dev.cairn.text.Printable;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@NullMarked
@Command(name = "top", description = {"Shows who uses the cluster: calls and bytes by machine, user and program; file locks with their "
        + "holders and waiters; and deleted files that are still open.", "",
    "On a terminal it refreshes until Ctrl-C. Into a pipe it measures for one interval, and prints once. Calls that a kernel answers "
        + "from its caches do not count. Needs the user who runs the node, on a machine with the volume's secret."})
final class TopCommand extends StateCommand.Printing {
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(30);
    private static final int INTERVAL_SECONDS_MAX = 300;
    private static final long TIOCGWINSZ = 0x5413;

    private record Screen(int rows, int columns) {}

    @Option(names = "--interval", paramLabel = "SECONDS", converter = Seconds.class, description = "Measure for so long. Default: 2.")
    int intervalSeconds = 2;

    @Option(names = "--once", description = "Print all rows once, also on a terminal.")
    boolean once;

    @Parameters(paramLabel = "DIR", arity = "0..1", description = "The mount point, instead of --state.")
    @Nullable Path dir;

    private final Map<Long, String> userNames = new HashMap<>();

    @Override
    public void run() throws IOException, InterruptedException {
        if (intervalSeconds < 1 || intervalSeconds > INTERVAL_SECONDS_MAX) {
            throw usage("--interval: want 1 to " + INTERVAL_SECONDS_MAX + " seconds");
        }
        chooseNodeAt(dir);
        if (stateOption == null) {
            var running = RunningNodes.of(environment().variables()).list(NodeClient.inquiry(environment()));
            stateOption = running.size() == 1 ? running.getFirst().dir() : null;
        }
        var version = node().status().report().getVersion();
        if (version.matches("0\\.[0-8]\\..*")) {
            throw new CommandFailure("this machine's node runs Cairn " + version + ", which counts no calls; restart it with this version");
        }
        // The first question makes the mounts count.
        ask();
        if (json) {
            json(measure());
        } else if (once || screen().isEmpty()) {
            text(measure()).lines(Integer.MAX_VALUE).forEach(line -> print("%s", line));
        } else {
            draw(List.of("Measuring ..."));
            while (!environment().out().checkError()) {
                draw(nextFrame());
            }
        }
    }

    /// The node is looked up each time, because a restart may change its port.
    private NodeClient node() throws IOException {
        return new NodeClient(Optional.of(state()).filter(StateDirectory::exists).flatMap(StateDirectory::running).orElseThrow(() ->
                new CommandFailure("no node runs in " + state().dir() + "; name a mount point, or see 'cairn status'")));
    }

    private ActivityReport ask() throws IOException {
        return node().order("/top?interval=" + intervalSeconds * 1000, ANSWER_WITHIN, ActivityReport.newBuilder()).build();
    }

    private ActivityReport measure() throws IOException, InterruptedException {
        Thread.sleep(Duration.ofSeconds(intervalSeconds));
        return ask();
    }

    /// A failover or a restart must not end the display.
    private List<String> nextFrame() throws InterruptedException {
        try {
            return text(measure()).lines(screen().map(Screen::rows).orElse(0) - 2);
        } catch (IOException | CommandFailure e) {
            return List.of("There is no report: " + Printable.of(String.valueOf(e.getMessage())));
        }
    }

    private TopText text(ActivityReport report) {
        var unnamed = TopText.uids(report).filter(uid -> !userNames.containsKey(uid)).distinct().toList();
        unnamed.forEach(uid -> userNames.put(uid, uid.toString()));
        userNames.putAll(NameService.names("passwd", unnamed));
        return new TopText(report, userNames);
    }

    private void draw(List<String> lines) {
        var title = "At %tT, every %d s; Ctrl-C ends it".formatted(LocalTime.now(ZoneId.systemDefault()), intervalSeconds);
        screen().ifPresent(size -> environment().out().print(Stream.concat(Stream.of(title), lines.stream()).limit(size.rows - 1L)
                .map(line -> line.substring(0, Math.min(line.length(), size.columns - 1)) + "\033[K\n")
                .collect(Collectors.joining("", "\033[H", "\033[J"))));
    }

    /// Empty unless the output goes to a terminal that can be redrawn.
    private Optional<Screen> screen() {
        try (var arena = Arena.ofConfined()) {
            var size = arena.allocate(ValueLayout.JAVA_SHORT, 4);
            if (!printsToTerminal() || "dumb".equals(environment().variables().get("TERM")) || Libc.ioctl(1, TIOCGWINSZ, size) < 0) {
                return Optional.empty();
            }
            var screen = new Screen(size.getAtIndex(ValueLayout.JAVA_SHORT, 0), size.getAtIndex(ValueLayout.JAVA_SHORT, 1));
            return Optional.of(screen.rows > 0 && screen.columns > 0 ? screen : new Screen(24, 80));
        }
    }
}
