package dev.cairn.node.gateway;

import dev.cairn.linux.ChildProcess;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Asks and orders this machine's CTDB, through ctdb(1).
@NullMarked
public final class Ctdb {
    static final String UNIT = "cairn-gateway-ctdb.service";
    static final Path CONFIG = Path.of("/etc/ctdb");
    static final Path NODES = CONFIG.resolve("nodes");
    private static final List<String> FLAGS = List.of("Disconnected", "Unknown", "Banned", "Disabled", "Unhealthy", "Stopped");

    /// @param active  it takes part in the databases
    /// @param healthy it may have the address
    record Member(boolean connected, boolean active, boolean healthy) {
        static final Member ABSENT = new Member(false, false, false);
    }

    /// @param members by their numbers
    /// @param holder  the number of the member with the address, or -1
    /// @param joined  its first recovery is over, so it has the cluster's databases
    record Cluster(List<Member> members, int holder, boolean joined) {
        static final Cluster UNKNOWN = new Cluster(List.of(), -1, false);

        Member member(int number) {
            return number >= 0 && number < members.size() ? members.get(number) : Member.ABSENT;
        }

        boolean anyBesides(int number, Predicate<Member> test) {
            return IntStream.range(0, members.size()).anyMatch(other -> other != number && test.test(members.get(other)));
        }
    }

    private Ctdb() {}

    /// Empty if CTDB does not answer. A question may also wait for a machine that has just died, and the last answer then stays.
    static Optional<Cluster> ask(Cluster last) throws IOException {
        // The exit code has the members' flags.
        var members = table(query("nodestatus", "all").output()).stream().map(row -> new Member("0".equals(row.get("Disconnected")),
                "0".equals(row.get("Inactive")), FLAGS.stream().noneMatch(flag -> "1".equals(row.get(flag))))).toList();
        if (members.isEmpty()) {
            return query("runstate").code() == 0 ? Optional.of(last) : Optional.empty();
        }
        int holder = table(query("ip").output()).stream().map(row -> row.getOrDefault("Node", "")).filter(nr -> nr.matches("-?\\d{1,4}"))
                .mapToInt(Integer::parseInt).findFirst().orElse(last.holder);
        return Optional.of(new Cluster(members, holder, last.joined || hasJoined()));
    }

    public static boolean hasJoined() throws IOException {
        return query("runstate", "startup", "running").code() == 0;
    }

    /// Waits for the leader's next broadcast.
    static boolean hearsLeader() throws IOException {
        return query("leader").output().strip().matches("\\d+");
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
