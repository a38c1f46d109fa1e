package dev.cairn.it.stress;

import static dev.cairn.it.posix.Posix.SELF;

import dev.cairn.it.OnTwoMounts;
import dev.cairn.it.Scratch;
import dev.cairn.it.TestVolume;
import dev.cairn.node.cli.nodes.NodeOrders;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/// The real nodes of one volume, each with a mount.
abstract sealed class Nodes implements AutoCloseable permits PairNodes, OwnedNodes {
    /// No layout has less room for data.
    static final long DATA_BYTES = 256 << 20;

    /// Where one copy of a block is.
    record Place(Path device, long byteOffset, int k, int index) {}

    /// Whether several machines have disks of their own.
    boolean isCluster() {
        return false;
    }

    /// Of those that run.
    abstract int count();

    /// The nodes from this one on may stand still while node 0 goes on.
    abstract int firstDispensable();

    abstract Scratch scratch();

    abstract Path mount(int node);

    abstract StateDirectory state(int node);

    abstract long pid(int node);

    abstract void makeVolume() throws IOException;

    abstract void start(int node) throws IOException;

    /// Kills the node and takes its mount away, which ends every call that waits there.
    abstract void kill(int node);

    /// The copies of a file's first block.
    abstract List<Place> places(Path file) throws IOException;

    @Override
    public abstract void close() throws IOException;

    /// Another node, if there are several.
    int after(int node) {
        return (node + 1) % count();
    }

    NodeOrders orders(int node) {
        return new NodeOrders(state(node));
    }

    /// Runs a command in this JVM, in the node's mount.
    TestVolume.Ran cairn(int node, Object... words) {
        return OnTwoMounts.cairn(mount(node), Stream.of(words).map(Object::toString).toArray(String[]::new));
    }

    String status(int node) {
        var ran = cairn(node, "status", "--state", state(node).dir());
        return ran.out() + ran.err();
    }

    void signal(int node, int signal) {
        Answers.ok("kill", SELF.kill(pid(node), signal));
    }

    /// Saves each node's status and log for the person who reads a failure.
    Path keepLogs() throws IOException {
        var kept = Files.createDirectories(Path.of("target", "stress", scratch().dir.getFileName().toString()));
        for (int node = 0; node < count(); node++) {
            Files.writeString(kept.resolve(node + ".status"), status(node));
            if (Files.exists(state(node).log())) Files.copy(state(node).log(), kept.resolve(node + ".log"));
        }
        return kept.toAbsolutePath();
    }
}
