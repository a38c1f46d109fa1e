package dev.cairn.it.stress;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.block.MetadataBlock;
import dev.cairn.block.VolumeDevices;
import dev.cairn.fuse.wire.OlderKernel;
import dev.cairn.it.Scratch;
import dev.cairn.it.TestVolume;
import dev.cairn.linux.MountCalls;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.quorum.journal.LogScan;
import dev.cairn.quorum.server.persistence.RecordedState;
import dev.cairn.quorum.state.Runs;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/// Nodes on the two devices of `mkfs`. The first ones have a quorum slot and the devices; the others are served by them.
/// A single node has an exclusive volume, as `cairn up` makes it.
final class PairNodes extends Nodes {
    final int slots;
    private final int count;
    private final Scratch scratch = new Scratch();
    private final Path dataDevice = scratch.dir.resolve("data");
    private final Path metaDevice = scratch.dir.resolve("meta");
    private final List<Integer> ports = new ArrayList<>();
    private final Process[] processes;

    PairNodes(int slots, int served) throws IOException {
        this.slots = slots;
        count = slots + served;
        processes = new Process[count];
    }

    @Override
    int count() {
        return count;
    }

    @Override
    int firstDispensable() {
        return slots;
    }

    @Override
    Scratch scratch() {
        return scratch;
    }

    @Override
    Path mount(int node) {
        return scratch.dir.resolve("m" + node);
    }

    @Override
    StateDirectory state(int node) {
        return new StateDirectory(scratch.dir.resolve("state" + node));
    }

    @Override
    long pid(int node) {
        return processes[node].pid();
    }

    @Override
    List<Place> places(Path file) throws IOException {
        return List.of(new Place(dataDevice, ScrubSteps.extents(file).getFirst().getPhysical() * Run.BLOCK, 1, 0));
    }

    @Override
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

    @Override
    void start(int node) throws IOException {
        launch(node);
        awaitMount(node);
    }

    private void launch(int node) throws IOException {
        var builder = new ProcessBuilder(TestVolume.launcher(), "node", state(node).config().toString()).redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(state(node).log().toFile()));
        // The optimising compiler would take a third of a short-lived node's time.
        builder.environment().put("CAIRN_HEAP", "512m " + TestVolume.QUICK_START);
        // The other layouts and the long form have all features of this machine's kernel.
        if (count() > 1 && !Boolean.getBoolean("cairn.long")) builder.environment().putIfAbsent(OlderKernel.VARIABLE, "6.1");
        processes[node] = builder.start();
    }

    private void awaitMount(int node) {
        Run.await("the mount of node " + node, () -> {
            if (!processes[node].isAlive()) throw new AssertionError("node " + node + " has ended: " + state(node).failure());
            return orders(node).serves();
        });
    }

    @Override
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

    @Override
    public void close() throws IOException {
        try (scratch) {
            IntStream.range(0, count).filter(node -> processes[node] != null).forEach(this::kill);
        }
    }
}
