package dev.cairn.it.stress;

import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.it.OwnedCluster;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.it.Scratch;
import dev.cairn.node.config.StateDirectory;
import dev.cairn.proto.AdminRequest;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.ClusterDevice;
import dev.cairn.proto.MapExtents;
import dev.cairn.text.Json;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// Three machines with disks of their own, as `cairn up --listen` and `--join` make them. One of them may be away.
sealed class OwnedNodes extends Nodes permits ParityNode, ProductionSite {
    /// Each machine has one disk of this size, and perhaps a smaller one.
    static final long DISK_BYTES = 512 << 20;
    private static final int MACHINES = 3;

    /// Those that run. Their numbers change when one leaves.
    final List<Machine> machines = new ArrayList<>();
    /// It has been killed, and still has its files. Null while all machines run.
    Machine away;
    /// The second in which a rebuild has begun that no scrub has followed yet, or 0.
    long rebuildSecond;
    final OwnedCluster cluster = new OwnedCluster();
    private int namesGiven;

    OwnedNodes() throws IOException {}

    @Override
    boolean isCluster() {
        return true;
    }

    @Override
    int count() {
        return machines.size();
    }

    @Override
    int firstDispensable() {
        return 1;
    }

    @Override
    Scratch scratch() {
        return cluster.scratch;
    }

    @Override
    Path mount(int node) {
        return machines.get(node).mount;
    }

    @Override
    StateDirectory state(int node) {
        return machines.get(node).state;
    }

    @Override
    long pid(int node) {
        return machines.get(node).pid();
    }

    @Override
    void makeVolume() throws IOException {
        var first = newMachine();
        first.found(upOptions(first));
        machines.add(first);
        while (count() < MACHINES) {
            join();
        }
    }

    /// The machines from this one on may be killed.
    int firstMortal() {
        return 0;
    }

    long diskBytes() {
        return DISK_BYTES;
    }

    /// Makes a new machine's disks, and returns the options of its first `cairn up`.
    Object[] upOptions(Machine machine) throws IOException {
        return new Object[] {"--device", newDisk(machine, diskBytes())};
    }

    /// The time on the machines.
    Instant now() {
        return Instant.now();
    }

    Machine newMachine() throws IOException {
        return cluster.machine("m" + namesGiven++);
    }

    Path newDisk(Machine machine, long bytes) throws IOException {
        return machine.disk("disk" + namesGiven++, bytes);
    }

    void join() throws IOException {
        var machine = newMachine();
        machine.join(machines.getLast().invite(), upOptions(machine)).orFail();
        machines.add(machine);
    }

    @Override
    void start(int node) {
        machines.get(node).up().orFail();
    }

    @Override
    void kill(int node) {
        machines.get(node).kill();
    }

    ClusterCopies copies() throws IOException {
        return Json.read(cairn(0, "device", "list", "--json", mount(0)).orFail().out(), ClusterCopies.newBuilder()).build();
    }

    List<ClusterDevice> devices(Machine machine) throws IOException {
        return copies().getDevicesList().stream().filter(device -> Path.of(device.getPath()).startsWith(machine.home)).toList();
    }

    @Override
    List<Place> places(Path file) throws IOException {
        var paths = copies().getDevicesList().stream().collect(Collectors.toMap(ClusterDevice::getNr, ClusterDevice::getPath));
        var request = AdminRequest.newBuilder().setMapExtents(MapExtents.newBuilder().setCopies(true)).build();
        return AdminIoctl.call(file, request).getMapExtents().getRows(0).getPlaces().getCopiesList().stream()
                .map(copy -> new Place(Path.of(paths.get(copy.getDevice())), copy.getByteOffset(),
                        Math.max(1, copy.getFragment().getK()), copy.getFragment().getIndex())).toList();
    }

    @Override
    public void close() throws IOException {
        try (cluster) {
            machines.stream().filter(machine -> machine.state.nodeAlive()).forEach(Machine::kill);
        }
    }
}
