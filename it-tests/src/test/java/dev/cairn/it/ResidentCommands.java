package dev.cairn.it;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.it.TestVolume.Ran;
import dev.cairn.linux.FileNames;
import dev.cairn.node.Commands;
import dev.cairn.node.cli.Environment;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/// Runs commands in the JVM of the test, because a new JVM costs one to three seconds of CPU time. Nodes stay processes of their own.
/// Tests of the launcher, of signals and of the manual's lines do not come here.
final class ResidentCommands {
    /// These only talk to a node or a mount.
    private static final Set<String> CLIENTS = Set.of("status", "sync", "df", "stat", "statfs", "fiemap", "walk-inodes", "usage",
            "snapshot", "scrub", "device", "copies", "resize", "umount", "down", "invite", "sum", "quota", "ino-path", "changes", "find",
            "get-attr-x", "get-referring-entries", "read-xattr-totals", "read-xattr-index", "search-xattrs", "data-waiting", "audit",
            "restart", "compare", "acknowledge");
    /// These may lock devices. The locks belong to the process, so only one of them runs here at a time.
    private static final Set<String> LOCKING = Set.of("up", "mount", "mkfs", "check", "quorum", "upgrade");
    private static final Semaphore DEVICES = new Semaphore(1);
    /// A real command is no faster. A node's status follows its mount only with the next tick.
    private static final long START_MILLIS = 500;
    private static final Duration SCRIPT_COMMAND_WITHIN = Duration.ofMinutes(3);

    private static Path script;

    static {
        System.setProperty("cairn.launcher", TestVolume.launcher());
    }

    private ResidentCommands() {}

    /// Empty when the command needs a process of its own.
    static Optional<Ran> tryRun(Duration limit, Path cwd, Map<String, String> variables, List<String> words) {
        return tryRun(limit, cwd, variables, words, UTF_8);
    }

    private static Optional<Ran> tryRun(Duration limit, Path cwd, Map<String, String> variables, List<String> words, Charset output) {
        var name = words.isEmpty() ? "" : words.getFirst();
        // An upgrade of a stopped volume runs a node in the command's process.
        boolean locks = LOCKING.contains(name) && !(name.equals("upgrade") && words.contains("--state")) && DEVICES.tryAcquire();
        if (!locks && !CLIENTS.contains(name)) {
            return Optional.empty();
        }
        var all = new HashMap<>(System.getenv());
        all.putAll(variables);
        return Optional.of(CompletableFuture.supplyAsync(() -> {
            try {
                return run(cwd, all, words, output);
            } finally {
                DEVICES.release(locks ? 1 : 0);
            }
        }, CompletableFuture.delayedExecutor(START_MILLIS, TimeUnit.MILLISECONDS, Thread.ofPlatform().daemon()::start))
                .completeOnTimeout(new Ran(-1, "", " (timed out)"), limit.toSeconds(), TimeUnit.SECONDS).join());
    }

    /// Runs any command at once, on this thread, as a user who has `cairn` on the path.
    static Ran run(Path cwd, Map<String, String> variables, List<String> words) {
        return run(cwd, variables, words, UTF_8);
    }

    private static Ran run(Path cwd, Map<String, String> variables, List<String> words, Charset output) {
        var all = new HashMap<>(variables);
        all.put("PATH", TestVolume.repositoryRoot() + ":" + System.getenv("PATH"));
        var out = new ByteArrayOutputStream();
        var err = new ByteArrayOutputStream();
        var environment = new Environment(new PrintStream(out, true, UTF_8), new PrintStream(err, true, UTF_8), all, cwd, AdminIoctl::call);
        int code = Commands.run(environment, words.toArray(String[]::new));
        return new Ran(code, out.toString(output), err.toString(output));
    }

    /// A stand-in for the launcher, through which a script's commands come here. See `resident.py`.
    static synchronized Path script() {
        if (script == null) {
            try {
                var dir = Files.createTempDirectory("cairn-commands-");
                var socket = dir.resolve("socket");
                var server = ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(UnixDomainSocketAddress.of(socket));
                script = Files.createSymbolicLink(dir.resolve("cairn"),
                        TestVolume.repositoryRoot().resolve("it-tests/src/test/resources/dev/cairn/it/resident.py"));
                var launcher = Files.createSymbolicLink(dir.resolve("launcher"), Path.of(TestVolume.launcher()));
                List.of(dir, socket, script, launcher).forEach(path -> path.toFile().deleteOnExit());
                Thread.ofPlatform().daemon().start(() -> serve(server));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }
        return script;
    }

    private static void serve(ServerSocketChannel server) {
        try (SocketChannel client = server.accept()) {
            Thread.ofPlatform().daemon().start(() -> serve(server));
            var words = List.of(FileNames.text(Channels.newInputStream(client).readAllBytes()).split("\0", -1));
            // This charset keeps every byte of a name that is no UTF-8.
            var answer = tryRun(SCRIPT_COMMAND_WITHIN, Path.of(words.getFirst()), TestVolume.SHORT_LIVED, words.subList(1, words.size()),
                    ISO_8859_1).map(ran -> ran.code() + " " + encoded(ran.out()) + " " + encoded(ran.err())).orElse("declined");
            Channels.newOutputStream(client).write(answer.getBytes(UTF_8));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String encoded(String text) {
        return Base64.getEncoder().encodeToString(text.getBytes(ISO_8859_1));
    }
}
