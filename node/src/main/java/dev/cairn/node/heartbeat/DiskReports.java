package dev.cairn.node.heartbeat;

import dev.cairn.block.DeviceGate;
import dev.cairn.block.DeviceHealth;
import dev.cairn.block.DiskIdentity;
import dev.cairn.node.layout.NodeDevices;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.DiskFacts;
import dev.cairn.proto.NodeSummary;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.replication.map.Availability;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.util.Threads;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/// What tells an operator which disk to pull: each node describes its own disks in its summary, and any node shows them all.
final class DiskReports {
    /// A younger call is not yet worth showing in place of the mean.
    private static final Duration HANGS_AFTER = Duration.ofSeconds(1);

    private final NodeDevices devices;
    /// By number. A dead disk keeps its entry, because the kernel has forgotten it when the operator looks.
    private final Map<Integer, DiskIdentity> identities = new ConcurrentHashMap<>();
    private final Map<Integer, Long> openings = new ConcurrentHashMap<>();

    DiskReports(NodeDevices devices) {
        this.devices = devices;
    }

    /// Of the disks that this node opens, by their numbers. Does not wait.
    Map<Integer, DiskFacts> own(CopiesReport report) {
        var facts = new HashMap<Integer, DiskFacts>();
        report.getDevicesList().stream().map(CopiesReport.Device::getDevice)
                .forEach(device -> devices.ownGate(device).ifPresent(gate -> facts.put(device.getNr(), describe(device, gate))));
        return facts;
    }

    private DiskFacts describe(VolumeDevice device, DeviceGate gate) {
        // The path of a device that is out may lead to another disk.
        if (Availability.isIn(device) && !Objects.equals(openings.put(device.getNr(), device.getOpening()), device.getOpening())) {
            var path = Path.of(ChunkMap.isOwned(device) ? device.getPath() : gate.name());
            Threads.start("cairn-disk-identity", () -> identities.put(device.getNr(), DiskIdentity.of(path)));
        }
        var identity = identities.getOrDefault(device.getNr(), DiskIdentity.UNKNOWN);
        var health = gate.health();
        var latency = health.oldest().map(DeviceHealth.Ongoing::lasts).filter(age -> age.compareTo(HANGS_AFTER) > 0).orElse(gate.latency());
        return DiskFacts.newBuilder().setModel(identity.model()).setSerial(identity.serial()).setErrors(health.failures().count())
                .setLatencyMicros(TimeUnit.MICROSECONDS.convert(latency)).build();
    }

    /// Of a device that several nodes open, this node's own view counts, and otherwise the newest.
    void addTo(ClusterCopies.Builder copies, CopiesReport report, List<NodeSummary> nodes) {
        var facts = own(report);
        nodes.stream().sorted(Comparator.comparingLong(NodeSummary::getAgeMillis))
                .forEach(node -> node.getDisksMap().forEach(facts::putIfAbsent));
        copies.getDevicesBuilderList().forEach(row -> Optional.ofNullable(facts.get(row.getNr())).ifPresent(row::setDisk));
    }
}
