package dev.cairn.node.cli.nodes;

import com.google.protobuf.Message;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.CommandHistory;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.config.MountPoints;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.NodeInquiry;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.status.NodeStatus;
import dev.cairn.proto.CheckReport;
import dev.cairn.proto.NodeReport;
import dev.cairn.proto.OrderReply;
import dev.cairn.proto.ScrubReport;
import dev.cairn.proto.SecretChanged;
import dev.cairn.text.Json;
import java.io.IOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/// Talks to a running node through its admin HTTP. (HttpURLConnection because it starts in a tenth of the time of the
/// newer client, and a command lives no longer than that.)
///
/// @param readOnlyMount the mount by which the user has named the node, if that is read-only
record NodeClient(StateDirectory.Running node, Optional<Path> readOnlyMount) {
    private static final Duration ANSWER_WITHIN = Duration.ofSeconds(5), STARTING = Duration.ofSeconds(1);

    NodeClient(StateDirectory.Running node) {
        this(node, Optional.empty());
    }

    /// The same node, for orders that the user gives through the mount which has this path.
    NodeClient through(Path path) {
        return new NodeClient(node, MountTable.read().containing(path)
                .filter(mount -> mount.isCairn() && mount.options().contains("ro")).map(MountTable.Entry::dir));
    }

    /// The node of this user that serves the mount at `dir`.
    static Optional<StateDirectory> serving(Environment environment, Path dir) throws IOException {
        return serving(environment, inquiry(environment), List.of(dir), dir::equals);
    }

    /// For a command that goes on without the nodes that it cannot examine.
    static NodeInquiry inquiry(Environment environment) {
        return new NodeInquiry((_, why) -> environment.err().println("cairn: warning: " + why));
    }

    /// The node of this user that serves the mount which `path` is in.
    static Optional<StateDirectory> servingAround(Environment environment, Path path) throws IOException {
        var table = MountTable.read();
        var likely = table.containing(path).stream().flatMap(mount -> table.sameFileSystem(mount.dir()).stream())
                .filter(MountTable.Entry::isCairn).map(MountTable.Entry::dir).toList();
        var inquiry = inquiry(environment);
        var around = serving(environment, inquiry, likely,
                mount -> path.startsWith(mount) || table.sameFileSystem(mount).stream().anyMatch(bound -> path.startsWith(bound.dir())));
        return around.isPresent() ? around : at(environment, inquiry, path).filter(StateDirectory::nodeAlive);
    }

    /// The node of this user whose mount point, or a bind mount of it, is `dir`. The node may be starting, hanging or stopped, and the
    /// mount is asked nothing.
    private static Optional<StateDirectory> at(Environment environment, NodeInquiry inquiry, Path dir) throws IOException {
        var real = MountPoints.withoutLinks(dir);
        var table = MountTable.read();
        var same = Stream.concat(Stream.of(dir, real),
                table.sameFileSystem(real).stream().filter(MountTable.Entry::isCairn).map(MountTable.Entry::dir)).toList();
        Predicate<Path> isMeant = mount -> same.contains(mount) || same.contains(MountPoints.withoutLinks(mount));
        var answering = serving(environment, inquiry, same, isMeant);
        if (answering.isPresent()) return answering;
        var others = lastAt(environment, same);
        others.addAll(RunningNodes.of(environment.variables()).list(inquiry));
        var configured = inquiry.ask(others, node -> Optional.of(node).filter(_ -> configuredMounts(node).anyMatch(isMeant)));
        return configured.stream().min(Comparator.comparing(state -> !state.nodeAlive()));
    }

    private static List<StateDirectory> lastAt(Environment environment, List<Path> mounts) throws IOException {
        var nodes = new ArrayList<StateDirectory>();
        for (var mount : mounts) MountPoints.of(environment.variables()).find(mount).map(MountPoints.Entry::state).ifPresent(nodes::add);
        return nodes;
    }

    private static Stream<Path> configuredMounts(StateDirectory state) {
        try {
            return NodeConfig.load(state.config()).mounts().stream().map(NodeConfig.Mount::dir);
        } catch (NodeConfig.Invalid _) {
            return Stream.empty();    // another node's file, perhaps of a newer version, must not stop this command
        }
    }

    /// As [#at], and fails if there is none.
    static StateDirectory stateAt(Environment environment, Path dir) throws IOException {
        var found = at(environment, inquiry(environment), dir);
        if (found.isPresent()) return found.get();
        var mounted = MountTable.read();
        var missing = MountPoints.of(environment.variables()).find(dir).map(MountPoints.Entry::state)
                .filter(state -> Files.notExists(state.dir()) && !mounted.cairnAt(dir));
        throw missing.map(state -> new CommandFailure(("%s is not the mount point of a Cairn volume now: it was last mounted by the node in %s, "
                + "which is not there; mount its disk or bring that directory back").formatted(dir, state.dir()))).orElseGet(() -> noNode(dir));
    }

    /// As [#stateAt], for a node that runs.
    static NodeClient mountedAt(Environment environment, Path dir) throws IOException {
        return new NodeClient(stateAt(environment, dir).running().orElseThrow(() -> noNode(dir))).through(MountPoints.withoutLinks(dir));
    }

    private static CommandFailure noNode(Path dir) {
        return new CommandFailure(MountTable.read().at(dir).filter(MountTable.Entry::isCairn)
                .map(mount -> howToReach(mount, ThisUser.uid())).orElse(dir + " is not the mount point of a Cairn volume"));
    }

    /// For a user who finds a mount, but not its node.
    static String howToReach(MountTable.Entry mount, int uid) {
        var owner = mount.options().stream().filter(option -> option.startsWith("user_id=")).map(option -> option.substring("user_id=".length()))
                .findFirst().filter(other -> !other.equals(Integer.toUnsignedString(uid)));
        if (owner.isPresent()) {
            return "%s is mounted by %s, and only that user can ask its node: run the command with %s".formatted(mount.dir(),
                    owner.get().equals("0") ? "root" : "user " + owner.get(), owner.get().equals("0") ? "sudo" : "sudo -i -u \\#" + owner.get());
        }
        return "no node of this user answers for " + mount.dir() + ": if one is starting or busy, try again; if a container serves the mount, "
                + "put \"docker exec NAME\" before the command";
    }

    /// @param likely mount points whose last nodes are asked first. As a rule, no other volume's node is then waited for
    private static Optional<StateDirectory> serving(Environment environment, NodeInquiry inquiry, List<Path> likely, Predicate<Path> mount)
            throws IOException {
        NodeInquiry.Question<StateDirectory> serves = node -> Optional.ofNullable(mountsOf(node, 1).stream().anyMatch(mount) ? node : null);
        var last = lastAt(environment, likely);
        var found = inquiry.ask(last, serves).stream().findFirst();
        return found.isPresent() ? found : inquiry.ask(RunningNodes.of(environment.variables()).list(inquiry).stream()
                .filter(node -> !last.contains(node)).toList(), serves).stream().findFirst();
    }

    /// None for a node that hangs, is ending, or has a network of its own: commands for other nodes work all the same.
    static List<Path> mountsOf(StateDirectory node, int retries) throws IOException {
        var running = node.running();
        try {
            return running.isPresent() ? new NodeClient(running.get()).servedMounts() : List.of();
        } catch (SocketException | SocketTimeoutException _) {
            return List.of();
        } catch (IOException e) {
            // A node that ends cuts its answer short, and refuses the next connection.
            if (retries == 0) throw e;
            return mountsOf(node, retries - 1);
        }
    }

    private record Answer(int code, String body) {
        <B extends Message.Builder> B read(B into) throws IOException {
            try {
                return Json.read(body, into);
            } catch (IOException e) {
                throw new IOException("cannot parse the node's answer: " + e.getMessage(), e);
            }
        }
    }

    NodeStatus status() throws IOException {
        return status("/status");
    }

    /// A node of Cairn 0.7 or earlier has none.
    NodeStatus statusWithEvents() throws IOException {
        return status("/status?events=true&files_in_use=true");
    }

    private NodeStatus status(String path) throws IOException {
        return new NodeStatus(call("GET", path, ANSWER_WITHIN).read(NodeReport.newBuilder()).build());
    }

    /// Whether it can be used. Waits a while for one that is starting.
    boolean ready() throws IOException {
        return call("GET", "/ready?within=" + STARTING.toMillis(), ANSWER_WITHIN).code == 200;
    }

    /// Directories of its mounts, serving or about to.
    List<Path> servedMounts() throws IOException {
        return status().report().getMountsList().stream().map(mount -> Path.of(mount.getDir())).toList();
    }

    void mount(Path dir, Duration within) throws IOException {
        order("/mount?dir=" + encoded(dir), within, OrderReply.newBuilder());
    }

    /// What has become of changes that could not be committed, if there were any.
    Optional<String> unmount(Path dir, boolean lazy, Duration within) throws IOException {
        return lost(order("/unmount?dir=" + encoded(dir) + "&lazy=" + lazy, within, OrderReply.newBuilder()));
    }

    private static Optional<String> lost(OrderReply.Builder reply) {
        return Optional.of(reply.getLost()).filter(lost -> !lost.isEmpty());
    }

    /// As [#unmount] of all there is.
    Optional<String> stop(boolean lazy, Duration within) throws IOException {
        return lost(order("/stop?lazy=" + lazy, within, OrderReply.newBuilder()));
    }

    /// @param action start, status or stop, with further parameters
    ScrubReport scrub(String action) throws IOException {
        return order("/scrub?do=" + action, Duration.ofMinutes(1), ScrubReport.newBuilder()).build();
    }

    SecretChanged changeSecret(List<String> without, boolean dryRun, Duration within) throws IOException {
        return order("/secret?dry_run=%s&without=%s".formatted(dryRun, URLEncoder.encode(String.join(",", without), StandardCharsets.UTF_8)),
                within, SecretChanged.newBuilder()).build();
    }

    /// What a check of the volume has found.
    ///
    /// @param recount mend totals as well
    CheckReport check(boolean recount, Duration within) throws IOException {
        return order("/check?recount=" + recount, within, CheckReport.newBuilder()).build();
    }

    /// Returns when the node has done it. `AdminHttp` lists the paths.
    ///
    /// @param into an empty builder of the answer
    /// @throws CommandFailure with the node's own words when it refuses
    <B extends Message.Builder> B order(String path, Duration within, B into) throws IOException {
        var through = readOnlyMount.map(dir -> (path.contains("?") ? "&" : "?") + "read_only_mount=" + encoded(dir));
        var full = path + through.orElse("");
        var command = CommandHistory.running().map(record -> (full.contains("?") ? "&" : "?") + "command="
                + Base64.getUrlEncoder().withoutPadding().encodeToString(record.toByteArray()));
        var answer = call("POST", full + command.orElse(""), within);
        if (answer.code != 200) throw new CommandFailure(answer.read(OrderReply.newBuilder()).getRefused());
        return answer.read(into);
    }

    private Answer call(String method, String path, Duration within) throws IOException {
        var connection = (HttpURLConnection) URI.create("http://" + node.http() + path).toURL().openConnection(java.net.Proxy.NO_PROXY);
        connection.setRequestMethod(method);
        connection.setConnectTimeout((int) ANSWER_WITHIN.toMillis());
        connection.setReadTimeout((int) within.toMillis());
        connection.setRequestProperty("Authorization", "Bearer " + node.token());
        if (method.equals("POST")) {
            connection.setDoOutput(true);
            connection.setFixedLengthStreamingMode(0);
            connection.getOutputStream().close();
        }
        try {
            int code = connection.getResponseCode();
            try (var body = code < 400 ? connection.getInputStream() : connection.getErrorStream()) {
                return new Answer(code, body == null ? "" : new String(body.readAllBytes(), StandardCharsets.UTF_8));
            }
        } catch (ConnectException refused) {
            throw refused;
        } catch (SocketException e) {
            throw new SocketException("the node with process %d has closed the connection without an answer (%s); see its node.log"
                    .formatted(node.pid(), e.getMessage()), e);
        } finally {
            connection.disconnect();
        }
    }

    private static String encoded(Path dir) {
        return URLEncoder.encode(dir.toString(), StandardCharsets.UTF_8);
    }
}
