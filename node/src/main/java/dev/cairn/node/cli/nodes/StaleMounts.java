package dev.cairn.node.cli.nodes;

import dev.cairn.linux.MountCalls;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.cli.Progress;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.RunningNodes;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/// What a killed node leaves behind: a mount point at which every call fails with "transport endpoint is not connected".
final class StaleMounts {
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(30), WATCHDOG_WITHIN = Duration.ofSeconds(5);

    private StaleMounts() {}

    /// Ends killed nodes that hang without a watchdog.
    /// Their devices and ports are free then, and who waited for them gets an error. Only root can do that;
    /// others are told what root has to do.
    ///
    /// @param own the mount points that the command is about. A node with other ones gets less time, and does not fail the command
    static void release(Environment environment, List<Path> own, Progress progress) throws IOException {
        // Without a configuration in its state directory it was started by `cairn node` of Cairn 0.2, and will be again.
        // The configuration of a healthy node is not read: it may be of a newer version, or be edited just now.
        var hanging = NodeClient.inquiry(environment).ask(RunningNodes.of(environment.variables()).killed(), state ->
                Optional.of(state).filter(_ -> state.exists() && state.killedNodeHangs())
                        .map(_ -> Map.entry(state, NodeConfig.load(state.config()).mounts())));
        for (var node : hanging) {
            boolean isOwn = node.getValue().stream().map(NodeConfig.Mount::dir).anyMatch(own::contains);
            try {
                release(environment, node.getKey(), node.getValue(), isOwn ? ENDS_WITHIN : WATCHDOG_WITHIN, progress);
            } catch (CommandFailure | UncheckedIOException e) {
                if (isOwn) throw e;
                progress.warn(e.getMessage());
            }
        }
    }

    /// The same for one node, if it hangs.
    static void release(Environment environment, StateDirectory state, List<NodeConfig.Mount> mounts, Progress progress) {
        release(environment, state, mounts, ENDS_WITHIN, progress);
    }

    private static void release(Environment environment, StateDirectory state, List<NodeConfig.Mount> mounts, Duration within,
            Progress progress) {
        if (!state.killedNodeHangs()) return;
        // The watchdog kills the gateways before it aborts the mount. After an earlier abort, they would send their clients errors.
        if (progress.await(WATCHDOG_WITHIN, () -> "waiting for the killed node to end", () -> !state.nodeAlive())) return;
        if (!ThisUser.isRoot()) {
            for (var mount : mounts) environment.err().printf("cairn: the node of %1$s was killed and cannot end; as root: umount -f %1$s%n", mount.dir());
            return;
        }
        for (var mount : mounts) MountCalls.umount2(mount.dir().toString(), MountCalls.MNT_FORCE);
        if (!progress.await(within, () -> "waiting for the killed node to end", () -> !state.nodeAlive()))
            throw new CommandFailure("the killed node of " + state.dir() + " has not ended within " + within.toSeconds() + " s; the kernel's log may say why");
    }

    /// Takes a dead mount away; false when there is none. One that answers is left alone, as is one that does not answer
    /// in time: somebody may be serving it.
    static boolean detach(Path dir, Progress progress) throws IOException {
        if (!MountTable.read().cairnAt(dir) || !dead(dir)) return false;
        takeAway(dir, true, progress);
        return true;
    }

    /// Whoever serves it; by the kernel alone, without umount(8)'s helper, which would ask this program. With millions of
    /// inodes in the kernel's memory it takes a while.
    static void takeAway(Path dir, boolean lazy, Progress progress) throws IOException {
        var command = new ArrayList<>(ThisUser.isRoot() ? List.of("umount", "-i") : List.of("fusermount3", "-u"));
        if (lazy) command.add(ThisUser.isRoot() ? "-l" : "-z");
        command.add(dir.toString());
        var process = new ProcessBuilder(command).redirectErrorStream(true).start();
        progress.await(Duration.ofDays(1), () -> "waiting for the kernel to drop its caches of the mount at " + dir, () -> !process.isAlive());
        if (process.isAlive()) throw new CommandFailure(dir + " has not been unmounted within a day");
        // One line, which fits into the pipe.
        var said = new String(process.getInputStream().readAllBytes()).strip();
        if (process.exitValue() != 0) throw new CommandFailure(dir + " cannot be unmounted: " + said);
    }

    // statfs(2) always asks the file system; attributes might still come from the kernel's memory.
    static boolean dead(Path dir) {
        var answer = new CompletableFuture<Boolean>();
        Threads.start("cairn-mount-probe", () -> {
            try {
                answer.complete(Files.getFileStore(dir).getTotalSpace() < 0);
            } catch (IOException notConnected) {
                answer.complete(true);
            }
        });
        return answer.completeOnTimeout(false, 5, TimeUnit.SECONDS).join();
    }
}
