package dev.cairn.node;

import dev.cairn.block.QuorumSlot;
import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.VolumeClient;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.filesystem.values.Creator;
import dev.cairn.filesystem.values.Time;
import dev.cairn.linux.Libc;
import dev.cairn.linux.MountTable;
import dev.cairn.node.cli.Cairn;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.layout.OwnedDevices;
import dev.cairn.node.member.Founding;
import dev.cairn.node.member.JoinToken;
import dev.cairn.node.member.Joining;
import dev.cairn.node.member.Permission;
import dev.cairn.node.volume.LocalVolume;
import dev.cairn.quorum.journal.FileTree;
import dev.cairn.text.Bytes;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/// An ordinary day on a volume that is gone in the evening. `cairn prepare` has the JVM write down what it loads and compiles
/// meanwhile, and later starts take it from there. Twice, since a node and the commands are different JVMs: once the node is
/// in this one, once in a process of its own.
final class Training {
    private static final int STREAM_MIB = 32;
    private static final Duration STREAM_WORK = Duration.ofSeconds(3);
    private static final String SIZE = "256M";
    private static final Duration WORK = Duration.ofSeconds(5), CLUSTER_WORK = Duration.ofSeconds(20);
    /// An image may be built on a busy machine.
    private static final Duration CALL_WITHIN = Duration.ofMinutes(1);
    private static final int FILES = 200, FILE_BYTES = 10_000;

    private final StateDirectory state;
    private final Path mount, otherMount;
    private CompletableFuture<LocalVolume> opened = new CompletableFuture<>();
    private int addresses;

    private Training(Path dir) throws IOException {
        state = new StateDirectory(Files.createDirectory(dir.resolve("state")));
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

    /// Without /dev/fuse, as while an image is built, `up` fails before it makes a volume. The cache is still worth having.
    private boolean withNodeElsewhere() {
        if (cairn("up", "--state", state.dir().toString(), "--meta-size", SIZE, "--data-size", SIZE, mount.toString())) commands();
        return !state.exists() || down();
    }

    private boolean withNodeHere() throws IOException {
        makeVolume();
        var node = start(List.of(new NodeConfig.Mount(mount, false, false)));
        boolean mounts = !node.isDone();
        if (mounts) {
            for (long end = System.nanoTime() + WORK.toNanos(); System.nanoTime() < end; ) useFiles();
            useStreams(mount, List.of(state.dataImage()));
            commands();
        } else {
            System.err.println("nothing can be mounted here: using the volume without the kernel");
            node = start(List.of());
            useClient(opened.join());
        }
        boolean done = down() && node.join() == Cairn.OK;
        if (done) useCluster(mounts);
        return done;
    }

    /// Two machines with their own disks, so that both sides of what machines say to each other are recorded.
    private void useCluster(boolean mounts) throws IOException {
        var founder = member("founder");
        var joiner = member("joiner");
        new Founding(founder).create(freeAddress(), List.of(founder.diskImage()), OptionalLong.empty(), false);
        var first = open(founder);
        try (Closeable _ = () -> first.close(false)) {
            first.register("training").mount().stop().toCompletableFuture().join();
            var token = ((OwnedDevices) first.devices()).inviter().invite(Duration.ofMinutes(5)).getToken();
            var joining = new Joining(joiner, JoinToken.parse(token), freeAddress(), false);
            joining.run(List.of(joiner.diskImage()), joining.checkPorts(), Permission.NONE);
            var second = open(joiner);
            try (Closeable _ = () -> second.close(false)) {
                if (!mounts) {
                    useClient(second);
                    return;
                }
                first.mount(new NodeConfig.Mount(otherMount, false, false), Optional.empty(), _ -> {});
                second.mount(new NodeConfig.Mount(mount, false, false), Optional.empty(), _ -> {});
                for (long end = System.nanoTime() + CLUSTER_WORK.toNanos(); System.nanoTime() < end; ) takeTurns();
                useStreams(otherMount, List.of(founder.diskImage(), joiner.diskImage()));
                first.unmount(otherMount, true);
                second.unmount(mount, true);
            }
        }
    }

    private StateDirectory member(String name) throws IOException {
        var member = new StateDirectory(Files.createDirectory(state.dir().resolveSibling(name)));
        makeImage(member.diskImage(), "2G");
        return member;
    }

    private LocalVolume open(StateDirectory member) throws IOException {
        return LocalVolume.open(config(member, List.of()).asMember(), member, new SimpleMeterRegistry(), _ -> {});
    }

    private void makeVolume() throws IOException {
        for (var device : List.of(state.metaImage(), state.dataImage())) makeImage(device, SIZE);
        var slot = freeAddress();
        cairn("mkfs", "-Q", "0,%s,%d".formatted(slot.address(), slot.port()), state.metaImage().toString(), state.dataImage().toString());
    }

    private static void makeImage(Path image, String size) throws IOException {
        try (var file = new RandomAccessFile(image.toFile(), "rw")) {
            file.setLength(Bytes.parse(size));
        }
    }

    /// Other connections of this machine take their ports from 127.0.0.1.
    private QuorumSlot freeAddress() throws IOException {
        var address = "127.0.1." + ++addresses;
        try (var free = new ServerSocket(0, 1, InetAddress.ofLiteral(address))) {
            return new QuorumSlot(0, address, free.getLocalPort());
        }
    }

    /// Returns when the node has mounted, if it has to, and takes orders, or has ended.
    private CompletableFuture<Integer> start(List<NodeConfig.Mount> mounts) throws IOException {
        var config = config(state, mounts);
        state.configure(config);
        // The end of a node that could not mount must not fail the future of the next one.
        var volume = opened = new CompletableFuture<>();
        var node = background(() -> NodeRunner.run(config, System.getenv(), running -> volume.complete(running.volume())));
        node.whenComplete((_, failure) -> volume.completeExceptionally(failure != null ? failure : new IOException("the node has ended")));
        while (!node.isDone() && (state.running().isEmpty() || !mounts.isEmpty() && !MountTable.read().cairnAt(mount))) {
            LockSupport.parkNanos(10_000_000);
        }
        return node;
    }

    private NodeConfig config(StateDirectory of, List<NodeConfig.Mount> mounts) {
        return new NodeConfig(of.dir(), 0, new NodeConfig.Devices(state.metaImage(), state.dataImage()), mounts, NodeConfig.LogLevel.WARN);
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
        cairn("mirror", "status", mount.toString());
        cairn("status", "--json", "--state", state.dir().toString());
    }

    private boolean down() {
        return cairn("down", "--lazy", "--state", state.dir().toString());
    }

    private static boolean cairn(String... command) {
        return Commands.run(command) == Cairn.OK;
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

    /// Without this, a node's first gigabytes would wait for the JVM's compilers.
    private void useStreams(Path reader, List<Path> images) throws IOException {
        var piece = ByteBuffer.allocateDirect(1 << 20);
        try (var file = FileChannel.open(mount.resolve("stream"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            for (int i = 0; i < STREAM_MIB; i++) file.write(piece.clear());
            file.force(false);
        }
        for (long end = System.nanoTime() + STREAM_WORK.toNanos(); System.nanoTime() < end; ) {
            images.forEach(Training::dropCache);
            dropCache(reader.resolve("stream"));
            try (var file = FileChannel.open(reader.resolve("stream"))) {
                for (int i = 0; i < STREAM_MIB; i++) file.read(piece.clear());
            }
        }
        Files.delete(mount.resolve("stream"));
    }

    /// After a failure the training only misses the reads from the disk.
    private static void dropCache(Path file) {
        int fd = Libc.open(file.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (fd < 0) return;
        Libc.dropCache(fd);
        Libc.close(fd);
    }

    private void takeTurns() throws IOException {
        Path here = mount.resolve("file"), there = otherMount.resolve("file");
        Files.write(here, new byte[FILE_BYTES]);
        Files.readAllBytes(there);
        Files.write(there, new byte[FILE_BYTES], StandardOpenOption.APPEND);
        Files.readAttributes(here, "unix:*");
        Files.move(here, mount.resolve("moved"));
        Files.delete(otherMount.resolve("moved"));
        for (int i = 0; i < 10; i++)
            Files.write(mount.resolve("synced" + i), new byte[FILE_BYTES / 2], StandardOpenOption.CREATE, StandardOpenOption.DSYNC);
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
        client.commit(CALL_WITHIN, () -> "the training's changes");
        registered.mount().stop().toCompletableFuture().join();
    }

    private static void call(VolumeClient client, Consumer<Tx> body) throws IOException {
        client.run("training", Operation.Hold.ALLOCATE, body, CALL_WITHIN, () -> "a call of the training");
    }
}
