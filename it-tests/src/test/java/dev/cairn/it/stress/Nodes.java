package dev.cairn.it.stress;

import static dev.cairn.it.posix.Posix.SELF;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.VolumeDevices;
import dev.cairn.it.OnTwoMounts;
import dev.cairn.it.Scratch;
import dev.cairn.it.TestVolume;
import dev.cairn.linux.MountCalls;
import dev.cairn.node.StateDirectory;
import dev.cairn.node.cli.nodes.NodeOrders;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.RecordedState;
import dev.cairn.quorum.state.Runs;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/// The real nodes of one volume, each with a mount. The first ones have a quorum slot and the devices; the others are served by them.
/// A single node has an exclusive volume, as `cairn up` makes it.
final class Nodes implements AutoCloseable {
    static final long DATA_BYTES = 256 << 20;

    final int slots, count;
    final Scratch scratch = new Scratch();
    final Path dataDevice = scratch.dir.resolve("data");
    private final Path metaDevice = scratch.dir.resolve("meta");
    private final List<Integer> ports = new ArrayList<>();
    private final Process[] processes;

    Nodes(int slots, int served) throws IOException {
        this.slots = slots;
        count = slots + served;
        processes = new Process[count];
    }

    /// Another node, if there are several.
    int after(int node) {
        return (node + 1) % count;
    }

    Path mount(int node) {
        return scratch.dir.resolve("m" + node);
    }

    StateDirectory state(int node) {
        return new StateDirectory(scratch.dir.resolve("state" + node));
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

    void makeVolume() throws IOException {
        var mkfs = new ArrayList<Object>(List.of("mkfs", scratch.file("meta", 512 << 20), scratch.file("data", DATA_BYTES)));
        if (count == 1) mkfs.add("--exclusive");
        for (int slot = 0; slot < slots; slot++) {
            ports.add(Scratch.freePort());
            mkfs.add("-Q%d,127.0.0.1,%d".formatted(slot, ports.getLast()));
        }
        cairn(0, mkfs.toArray()).orFail();
        for (int node = 0; node < count; node++) configure(node);
        // Slots wait for each other, and a served node needs the secret that slot 0 writes.
        for (int node = 0; node < slots; node++) launch(node);
        for (int node = 0; node < slots; node++) awaitMount(node);
        for (int node = slots; node < count; node++) start(node);
    }

    private void configure(int node) throws IOException {
        var hosts = ports.stream().map(port -> "\"127.0.0.1:" + port + "\"").collect(Collectors.joining(","));
        var volume = node < slots ? "slot = %d, volume { meta = \"%s\", data = \"%s\" }".formatted(node, metaDevice, dataDevice)
                : "volume { hosts = [%s], secret = \"%s\" }".formatted(hosts, state(0).dir().resolve("secret"));
        Files.createDirectory(mount(node));
        state(node).create();
        // The transport io-uring has too few requests under way for a volume with an archive.
        Files.writeString(state(node).config(), "cairn { state = \"%s\", %s, mounts = [{ dir = \"%s\", transport = dev-fuse }] }"
                .formatted(state(node).dir(), volume, mount(node)));
    }

    void start(int node) throws IOException {
        launch(node);
        awaitMount(node);
    }

    private void launch(int node) throws IOException {
        var builder = new ProcessBuilder(TestVolume.launcher(), "node", state(node).config().toString()).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(state(node).log().toFile()));
        // The optimising compiler would take a third of a short-lived node's time.
        builder.environment().put("CAIRN_HEAP", "512m -XX:TieredStopAtLevel=1");
        processes[node] = builder.start();
    }

    private void awaitMount(int node) {
        Run.await("the mount of node " + node, () -> {
            if (!processes[node].isAlive()) throw new AssertionError("node " + node + " has ended: " + state(node).failure());
            return orders(node).serves();
        });
    }

    void signal(int node, int signal) {
        Answers.ok("kill", SELF.kill(processes[node].pid(), signal));
    }

    /// Kills the node and takes its mount away, which ends every call that waits there.
    void kill(int node) {
        processes[node].destroyForcibly();
        MountCalls.umount2(mount(node).toString(), MountCalls.MNT_FORCE | MountCalls.MNT_DETACH);
        Run.await("the end of node " + node, () -> !processes[node].isAlive());
    }

    /// Zeroes one of the first blocks of the journal on the metadata device, and returns its number. No slot may run.
    long zeroJournalBlock(int choice) throws IOException {
        try (var devices = VolumeDevices.open(metaDevice, dataDevice); var arena = Arena.ofConfined()) {
            var pairs = LogScan.of(devices.metadata(), devices.data(), devices.label().fsid()).newest().orElseThrow().blocks();
            long block = pairs.get(choice / 2 % 2).copies().get(choice % 2);
            devices.metadata().write(block * MetadataBlock.BYTES, arena.allocate(MetadataBlock.BYTES));
            return block;
        }
    }

    /// Zeroes the first copy of a block of some run, and returns its number; -1 when no block has two copies. No slot may run.
    long zeroMetadataCopy(int choice) throws IOException {
        try (var devices = VolumeDevices.open(metaDevice, dataDevice); var arena = Arena.ofConfined()) {
            var state = RecordedState.read(devices.metadata(), devices.data(), devices.label().fsid());
            var blocks = state.manifest().getRunsList().stream().flatMap(run -> Runs.liveBlocks(run).stream()).map(Extent::start)
                    .filter(block -> state.chunks().chunkAt(Role.METADATA, block).copies().size() > 1).toList();
            if (blocks.isEmpty()) {
                return -1;
            }
            long block = blocks.get(choice % blocks.size());
            devices.metadata().write(block * MetadataBlock.BYTES, arena.allocate(MetadataBlock.BYTES));
            return block;
        }
    }

    /// Saves each node's status and log for the person who reads a failure.
    Path keepLogs() throws IOException {
        var kept = Files.createDirectories(Path.of("target", "stress", scratch.dir.getFileName().toString()));
        for (int node = 0; node < count; node++) {
            Files.writeString(kept.resolve(node + ".status"), status(node));
            if (Files.exists(state(node).log())) Files.copy(state(node).log(), kept.resolve(node + ".log"));
        }
        return kept.toAbsolutePath();
    }

    @Override
    public void close() throws IOException {
        try (scratch) {
            IntStream.range(0, count).filter(node -> processes[node] != null).forEach(this::kill);
        }
    }
}
