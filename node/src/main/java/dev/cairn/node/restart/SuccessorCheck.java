package dev.cairn.node.restart;

import com.typesafe.config.ConfigFactory;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.config.ClientKey;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.node.config.ThisUser;
import dev.cairn.node.layout.PairNames;
import dev.cairn.node.layout.VolumeFiles;
import dev.cairn.quorum.slots.QuorumNode;
import dev.cairn.text.Bytes;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// What the installed version tries, in a process of its own beside the node that is about to restart. Every rule that can stand here
/// does, because it then also guards the restart of an older version.
@NullMarked
public record SuccessorCheck(StateDirectory state) {
    private static final Duration HANGS_AFTER = Duration.ofSeconds(20);
    /// For the small files of a start, and a new segment of the journal.
    private static final long FREE_BYTES_MIN = 16 << 20;

    /// Prints the verdict, and returns the exit code.
    public int run() {
        try {
            check();
            System.out.println(Successor.AGREED);
            return 0;
        } catch (IOException | NodeConfig.Invalid e) {
            System.out.println(e instanceof NoSuchFileException ? e.getMessage() + " is missing" : e.getMessage());
            return 1;
        }
    }

    private void check() throws IOException {
        for (var jar : Stream.of(System.getProperty("java.class.path").split(":")).map(Path::of).filter(Files::isRegularFile).toList()) {
            JarChecksums.verify(jar);
        }
        var handover = new Handover(state);
        var running = handover.read();
        var node = state.running().orElseThrow(() -> new IOException("the node has ended"));
        state.create();
        requireRoom();
        var settings = new ChangedSettings(running, wanted(running, handover.configFile(), node.pid()));
        var config = settings.merged();
        if (config.fenceCommand().isPresent()) {
            TrustedPath.requireCommand(config.fenceCommand().get());
        }
        requireHeap(Math.max(handover.heapBytesMin(), config.cacheBytes() > running.cacheBytes() ? 2 * config.cacheBytes() : 0));
        requireBindable(config.http(), running.http(), node.http());
        QuorumNode.startMounts(ConfigFactory.empty()).terminate();
        var hanging = HangingDisks.of(node.pid(), HANGS_AFTER);
        if (hanging.isPresent()) {
            throw new IOException(hanging.get());
        }
        VolumeFiles.require(config.volume(), state);
        ClientKey.requireReadOnlyMounts(config);
        // An edited file takes full effect only at the next start, which would fail.
        ClientKey.requireReadOnlyMounts(settings.wanted());
        handover.configure(config);
        state.store(state.restartNotes().getFileName().toString(), String.join("\n", settings.notes()));
    }

    private NodeConfig wanted(NodeConfig running, Optional<Path> startedWith, long pid) throws IOException {
        var known = startedWith.or(state::origin);
        var file = known.orElse(state.config());
        var started = ProcessHandle.of(pid).flatMap(process -> process.info().startInstant()).orElse(Instant.MIN);
        // Version 0.4 does not say whether the node came from node.conf, so there only an edit counts.
        if (!Files.exists(file) || (known.isEmpty() && Files.getLastModifiedTime(file).toInstant().isBefore(started))) {
            return running;
        }
        TrustedPath.require(file);
        var wanted = NodeConfig.load(file);
        return wanted.volume().equals(running.volume()) ? wanted : PairNames.locate(wanted);
    }

    private void requireRoom() throws IOException {
        var dir = state.dir().toFile();
        if ((ThisUser.isRoot() ? dir.getFreeSpace() : dir.getUsableSpace()) < FREE_BYTES_MIN) {
            throw new IOException("the disk of %s is full; free %s there".formatted(dir, Bytes.human(FREE_BYTES_MIN)));
        }
    }

    private static void requireHeap(long bytes) throws IOException {
        if (Runtime.getRuntime().maxMemory() < bytes) {
            throw new IOException("the node and its cache need a heap of %s; raise CAIRN_HEAP".formatted(Bytes.human(bytes)));
        }
    }

    /// Where the node's own listener is in the way, only the address can be tried.
    ///
    /// @param present host and port at which the node answers
    static void requireBindable(NodeConfig.Http http, NodeConfig.Http running, String present) throws IOException {
        try {
            var address = InetAddress.getByName(http.address());
            boolean isOwn = present.endsWith(":" + http.port()) && overlaps(address, running.address(), present);
            new ServerSocket(isOwn ? 0 : http.port(), 1, address).close();
        } catch (IOException e) {
            throw new IOException("cannot listen on %s:%d for HTTP: %s".formatted(http.address(), http.port(), e.getMessage()), e);
        }
    }

    private static boolean overlaps(InetAddress wanted, String configured, String present) throws IOException {
        var bound = InetAddress.getByName(present.substring(0, present.lastIndexOf(':')));
        // A node that listens on all addresses announces the loopback address.
        return wanted.isAnyLocalAddress() || wanted.equals(bound)
                || (bound.isLoopbackAddress() && InetAddress.getByName(configured).isAnyLocalAddress());
    }
}
