package dev.cairn.gateway.host;

import dev.cairn.gateway.CtdbView;
import dev.cairn.linux.ChildProcess;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Asks and orders this machine's CTDB, through ctdb(1).
@NullMarked
public final class Ctdb {
    private static final List<String> FLAGS = List.of("Disconnected", "Unknown", "Banned", "Disabled", "Unhealthy", "Stopped");

    private Ctdb() {}

    /// Empty if CTDB does not answer. A question may also wait for a machine that has just died, and the last answer then stays.
    ///
    /// @param holds this machine has the address
    static Optional<CtdbView> ask(CtdbView last, boolean holds) throws IOException {
        // This waits for the leader's next broadcast.
        boolean isLeaderless = holds && !query("leader").output().strip().matches("\\d+");
        // The exit code has the members' flags.
        var members = table(query("nodestatus", "all").output()).stream()
                .map(row -> new CtdbView.Member("0".equals(row.get("Disconnected")), "0".equals(row.get("Inactive")),
                        FLAGS.stream().noneMatch(flag -> "1".equals(row.get(flag))))).toList();
        if (members.isEmpty()) {
            return query("runstate").code() != 0 ? Optional.empty()
                    : Optional.of(new CtdbView(last.members(), last.holder(), last.joined(), isLeaderless));
        }
        int holder = table(query("ip").output()).stream().map(row -> row.getOrDefault("Node", "")).filter(nr -> nr.matches("-?\\d{1,4}"))
                .mapToInt(Integer::parseInt).findFirst().orElse(last.holder());
        return Optional.of(new CtdbView(members, holder, last.joined() || hasJoined(), isLeaderless));
    }

    public static boolean hasJoined() throws IOException {
        return query("runstate", "startup", "running").code() == 0;
    }

    /// A CTDB that does not answer counts too.
    static boolean isRecovering() throws IOException {
        return !HostTools.attempt("ctdb", "-T", "3", "status").output().contains("Recovery mode:NORMAL");
    }

    private static ChildProcess.Result query(String... words) throws IOException {
        return HostTools.attempt(Stream.concat(Stream.of("ctdb", "-X", "-T", "3"), Stream.of(words)).toArray(String[]::new));
    }

    private static List<Map<String, String>> table(String output) {
        var lines = output.lines().filter(line -> line.startsWith("|")).map(line -> line.substring(1).split("\\|", -1)).toList();
        return lines.stream().skip(1).filter(row -> row.length == lines.getFirst().length).map(row -> IntStream.range(0, row.length)
                .boxed().collect(Collectors.toMap(column -> lines.getFirst()[column], column -> row[column]))).toList();
    }

    /// CTDB moves nothing by itself for twice the time limit of this command.
    public static void move(String address, int number) throws IOException {
        HostTools.run("ctdb", "-t", "8", "moveip", address, Integer.toString(number));
    }
}
