package dev.cairn.node.restart;

import dev.cairn.block.Formats;
import dev.cairn.fuse.mount.FuseSession;
import dev.cairn.linux.TrustedPath;
import dev.cairn.node.config.NodeConfig;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.SavedMount;
import dev.cairn.proto.SavedNode;
import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// What passes from one program of a node's process to the next: two files in the state directory, and the kernel's connection. It owns
/// that connection while no session does, and closing it then ends the mount.
public final class Handover implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Handover.class);
    private static final int VERSION = 1;
    private static final long HEAP_BYTES_SPARE = 128 << 20;
    private static final String CONFIG = "restart.conf";
    private static final String SAVED = "restart.state";

    private final StateDirectory state;
    private final RestartLock lock;
    /// See [#configFile].
    private String configFile;
    /// Null when there is nothing to take over, or not any more.
    private volatile SavedNode inherited;
    private volatile SavedMount.Connection unserved;
    private volatile Successor successor;
    private volatile boolean cancelled;

    public Handover(StateDirectory state) {
        this(state, state.config());
    }

    public Handover(StateDirectory state, Path configFile) {
        this.state = state;
        this.configFile = configFile.toString();
        lock = new RestartLock(state);
    }

    // ---- the predecessor

    /// Returns the installed program if it can take over from a node like this.
    Successor check(NodeConfig config, SavedNode.Builder saved, Optional<String> heap) throws IOException {
        var next = Successor.installed(state, !saved.hasMount() ? List.of()
                : List.of(config.mounts().getFirst().dir(), Path.of(saved.getMount().getConnection().getPoint())), heap);
        if (heap.isPresent() && !heap.get().equals(System.getenv(StateDirectory.HEAP_VARIABLE))) {
            saved.setHeapBytesMin(neededHeapBytes());
        }
        configure(config);
        write(saved.setConfigFile(configFile));
        Files.deleteIfExists(state.restartNotes());
        next.check();
        return next;
    }

    private static long neededHeapBytes() {
        var runtime = Runtime.getRuntime();
        runtime.gc();
        return Math.min(runtime.maxMemory(), HEAP_BYTES_SPARE + 2 * (runtime.totalMemory() - runtime.freeMemory()));
    }

    /// Sets what the successor starts with.
    void configure(NodeConfig config) throws IOException {
        state.store(CONFIG, config.toHocon());
    }

    /// The point of no return: the successor starts when the node has ended.
    void order(Successor next, SavedNode.Builder saved) throws IOException {
        write(saved);
        synchronized (this) {
            if (cancelled) {
                throw new IOException("the node is stopping");
            }
            lock.take();
            unserved = saved.hasMount() ? saved.getMount().getConnection() : null;
            successor = next;
        }
    }

    public boolean isOrdered() {
        return successor != null;
    }

    /// The node is to end for good.
    public synchronized void cancel() {
        cancelled = true;
    }

    /// Returns unless a restart is ordered.
    public void executeSuccessor() throws IOException {
        if (isOrdered() && !cancelled) {
            LOG.info("restarting: {} takes over", successor.program().getFirst());
            successor.execute(unserved == null ? -1 : unserved.getFd(), lock.descriptors());
        }
    }

    private void write(SavedNode.Builder saved) throws IOException {
        AtomicFile.replace(state.dir().resolve(SAVED), Files.createTempFile(state.dir(), SAVED, ".new"), file -> {
            try (var out = new CheckedOutputStream(Files.newOutputStream(file), new CRC32C())) {
                saved.setVersion(VERSION).build().writeTo(out);
                out.write(ByteBuffer.allocate(Integer.BYTES).putInt((int) out.getChecksum().getValue()).array());
            }
        });
    }

    // ---- the successor

    /// Returns the predecessor's configuration, and throws if this version cannot go on with what the predecessor has saved.
    public NodeConfig read() throws IOException {
        TrustedPath.requireWithEntries(state.dir(), List.of(CONFIG, SAVED));
        byte[] bytes = Files.readAllBytes(state.dir().resolve(SAVED));
        int length = Math.max(0, bytes.length - Integer.BYTES);
        var checksum = new CRC32C();
        checksum.update(bytes, 0, length);
        if (length == 0 || ByteBuffer.wrap(bytes).getInt(length) != (int) checksum.getValue()) {
            throw new IOException(state.dir().resolve(SAVED) + " is damaged");
        }
        var saved = SavedNode.parser().parseFrom(bytes, 0, length);
        if (saved.getFormat() > Formats.NEWEST) {
            throw new IOException(Formats.tooNew(saved.getFormat()));
        }
        if (saved.getVersion() > VERSION || (saved.hasMount() && !FuseSession.negotiated(saved.getMount().getConnection()).isSupported())) {
            throw new IOException("version " + Formats.programVersion() + " lacks features that the running mount uses");
        }
        inherited = saved;
        configFile = saved.getConfigFile();
        return NodeConfig.load(state.dir().resolve(CONFIG));
    }

    /// The file that the node was started with, unless version 0.4 has started it.
    Optional<Path> configFile() {
        return configFile.isEmpty() ? Optional.empty() : Optional.of(Path.of(configFile));
    }

    /// After [#read].
    long heapBytesMin() {
        return inherited.getHeapBytesMin();
    }

    /// As [#read], in the process that has the connection.
    public NodeConfig take() throws IOException {
        var config = read();
        unserved = inherited().map(SavedMount::getConnection).orElse(null);
        lock.inherit();
        deleteFiles();
        return config;
    }

    /// Valid until the mount is served.
    public boolean isSuccessor() {
        return inherited != null;
    }

    /// The node has started, so the restart is over.
    public void finish() {
        lock.release();
    }

    /// The mounts to start with. A restart does not mount what was not mounted.
    public List<NodeConfig.Mount> mounts(NodeConfig config) {
        return inherited == null || inherited.hasMount() ? config.mounts() : List.of();
    }

    public Optional<SavedMount> inherited() {
        return Optional.ofNullable(inherited).filter(SavedNode::hasMount).map(SavedNode::getMount);
    }

    /// A session has the connection now.
    public void served() {
        inherited = null;
        unserved = null;
    }

    private void deleteFiles() throws IOException {
        Files.deleteIfExists(state.dir().resolve(SAVED));
        Files.deleteIfExists(state.dir().resolve(CONFIG));
    }

    @Override
    public void close() throws IOException {
        if (unserved != null) {
            LOG.error("the restart was not finished, so programs that use {} get errors; their changes are committed", unserved.getPoint());
            FuseSession.abandon(unserved);
        }
        deleteFiles();
    }
}
