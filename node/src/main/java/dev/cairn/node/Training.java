package dev.cairn.node;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.Cairn;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/// An ordinary day on a volume that is gone in the evening. `cairn prepare` has the JVM write down what it loads and compiles
/// meanwhile, and later starts take it from there. Twice, since a node and the commands are different JVMs: once the node is
/// in this one, once in a process of its own.
final class Training {
    private static final String SIZE = "256M";
    private static final Duration WORK = Duration.ofSeconds(5);
    private static final int FILES = 200, FILE_BYTES = 10_000;

    private final StateDirectory state, otherState;
    private final Path mount, otherMount;
    private CompletableFuture<LocalVolume> opened = new CompletableFuture<>();
    private CompletableFuture<LocalVolume> other;    // the volume on its second slot

    private Training(Path dir) throws IOException {
        state = new StateDirectory(Files.createDirectory(dir.resolve("state")));
        otherState = new StateDirectory(Files.createDirectory(dir.resolve("other-state")));
        mount = Files.createDirectory(dir.resolve("mount"));
        otherMount = Files.createDirectory(dir.resolve("other-mount"));
    }

    static int run(boolean nodeHere) throws IOException {
        var dir = Files.createTempDirectory("cairn-training-");
        try {
            var training = new Training(dir);
            boolean done = nodeHere ? training.withNodeHere() : training.withNodeElsewhere();
            return done ? Cairn.OK : Cairn.FAILED;
        } finally {
            FileTree.delete(dir);
        }
    }

    /// Starts `cairn prepare` at low priority if the launcher names a marker file. Deleting the marker makes this happen once for
    /// each build. The process inherits no descriptor, terminal or working directory, so nobody waits for it.
    static void startInBackgroundIfWanted() {
        var marker = System.getProperty("cairn.aot.wanted");
        try {
            if (marker == null || !Files.deleteIfExists(Path.of(marker))) return;
            // Where the kernel schedules by session (autogroup), nice alone counts only within the new session.
            var script = "echo 10 >/proc/self/autogroup; exec nice -n 10 \"$0\" prepare";
            new ProcessBuilder("setsid", "sh", "-c", script, System.getProperty("cairn.launcher"))
                    .directory(new File("/")).redirectInput(new File("/dev/null"))
                    .redirectOutput(ProcessBuilder.Redirect.DISCARD).redirectErrorStream(true).start();
            System.err.println("cairn: recording caches for faster starts in the background, for about a minute; the mount is usable now");
        } catch (IOException e) {
            System.err.println("cairn: cannot record caches for faster starts (" + e.getMessage() + "); 'cairn prepare' tries again");
        }
    }

    /// Where nothing can be mounted `up` fails, with most of what is to be recorded behind it.
    private boolean withNodeElsewhere() {
        if (cairn("up", "--state", state.dir().toString(), "--meta-size", SIZE, "--data-size", SIZE, mount.toString())) commands();
        return down();
    }

    /// The volume has a second slot and another mount there, so that what machines say to each other is recorded too.
    private boolean withNodeHere() throws IOException {
        makeVolume();
        other = background(() -> LocalVolume.open(config(otherState, 1, List.of()), otherState, new SimpleMeterRegistry(), _ -> {}));
        var node = start(List.of(new NodeConfig.Mount(mount, false, false)));
        if (!node.isDone()) {
            for (long end = System.nanoTime() + WORK.toNanos(); System.nanoTime() < end; ) useFiles();
            other.join().mount(new NodeConfig.Mount(otherMount, false, false), Optional.empty());
            for (long end = System.nanoTime() + WORK.toNanos(); System.nanoTime() < end; ) takeTurns();
            commands();
            other.join().unmount(otherMount, true);
        } else {
            System.err.println("nothing can be mounted here: using the volume without the kernel");
            opened = new CompletableFuture<>();
            node = start(List.of());
            useClient(opened.join());
        }
        boolean done = down() && node.join() == Cairn.OK;
        other.join().close();
        return done;
    }

    private void makeVolume() throws IOException {
        for (var device : List.of(state.metaImage(), state.dataImage()))
            try (var file = new RandomAccessFile(device.toFile(), "rw")) {
                file.setLength(Bytes.parse(SIZE));
            }
        int port;
        try (var free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        cairn("mkfs", "-Q", "0,127.0.0.1," + port, "-Q", "1,127.0.0.2," + port, state.metaImage().toString(), state.dataImage().toString());
    }

    /// Returns when the node has mounted, if it has to, and takes orders, or has ended.
    private CompletableFuture<Integer> start(List<NodeConfig.Mount> mounts) throws IOException {
        var config = config(state, 0, mounts);
        state.configure(config);
        var node = background(() -> NodeRunner.run(config, System.getenv(), running -> opened.complete(running.volume())));
        node.whenComplete((_, failure) -> opened.completeExceptionally(failure != null ? failure : new IOException("the node has ended")));
        while (!node.isDone() && (state.running().isEmpty() || !mounts.isEmpty() && !MountTable.read().cairnAt(mount))) {
            if (other.isCompletedExceptionally()) other.join();    // nobody serves a volume with one of two slots
            LockSupport.parkNanos(10_000_000);
        }
        return node;
    }

    private NodeConfig config(StateDirectory of, int slot, List<NodeConfig.Mount> mounts) {
        return new NodeConfig(of.dir(), slot, new NodeConfig.Devices(state.metaImage(), state.dataImage()), mounts, NodeConfig.LogLevel.WARN);
    }

    private static <T> CompletableFuture<T> background(Callable<T> work) {
        var done = new CompletableFuture<T>();
        Thread.ofPlatform().start(() -> {
            try {
                done.complete(work.call());
            } catch (Throwable e) {
                done.completeExceptionally(e);
            }
        });
        return done;
    }

    private void commands() {
        for (var command : List.of("sync", "df", "stat")) cairn(command, mount.toString());
        cairn("walk-inodes", "meta_seq", "0", "-1", mount.toString());
        cairn("status", "--json", "--state", state.dir().toString());
    }

    private boolean down() {
        return cairn("down", "--lazy", "--state", state.dir().toString());
    }

    private static boolean cairn(String... command) {
        return Cairn.run(command) == Cairn.OK;
    }

    private void useFiles() throws IOException {
        var dir = Files.createDirectory(mount.resolve("dir"));
        var bytes = new byte[FILE_BYTES];
        for (int i = 0; i < FILES; i++) Files.write(dir.resolve("new" + i), bytes);
        try (var names = Files.list(dir)) {
            for (var file : names.toList()) Files.readAttributes(file, "unix:*");
        }
        for (int i = 0; i < FILES; i++) Files.readAllBytes(dir.resolve("new" + i));
        for (int i = 0; i < FILES; i++) Files.move(dir.resolve("new" + i), dir.resolve("old" + i));
        for (int i = 0; i < FILES; i += 10) Files.write(dir.resolve("old" + i), bytes, StandardOpenOption.APPEND, StandardOpenOption.DSYNC);
        for (int i = 0; i < FILES; i++) Files.delete(dir.resolve("old" + i));
        Files.delete(dir);
    }

    private void takeTurns() throws IOException {
        Path here = mount.resolve("file"), there = otherMount.resolve("file");
        Files.write(here, new byte[FILE_BYTES]);
        Files.readAllBytes(there);
        Files.write(there, new byte[FILE_BYTES], StandardOpenOption.APPEND);
        Files.readAttributes(here, "unix:*");
        Files.move(here, mount.resolve("moved"));
        Files.delete(otherMount.resolve("moved"));
    }

    private static void useClient(LocalVolume volume) throws IOException {
        var registered = volume.register("training");
        var client = registered.client();
        var caller = new Creator(ThisUser.uid(), ThisUser.gid(), 0);
        for (long end = System.nanoTime() + WORK.toNanos(); System.nanoTime() < end; ) {
            byte[] name = "new".getBytes(StandardCharsets.UTF_8), other = "old".getBytes(StandardCharsets.UTF_8);
            var now = Time.now();
            call(client, tx -> Namespace.create(tx, Inode.ROOT_INO, name, 0644, caller, now));
            call(client, tx -> Namespace.lookup(tx, Inode.ROOT_INO, name));
            call(client, tx -> Namespace.rename(tx, Inode.ROOT_INO, name, Inode.ROOT_INO, other, 0, caller, now));
            call(client, tx -> Namespace.unlink(tx, Inode.ROOT_INO, other, now));
        }
        client.commit(WORK, () -> "the training's changes");
        registered.mount().stop().toCompletableFuture().join();
    }

    private static void call(VolumeClient client, Consumer<Tx> body) throws IOException {
        client.run("training", Operation.Hold.ALLOCATE, body, WORK, () -> "a call of the training");
    }
}
