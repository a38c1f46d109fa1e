package dev.cairn.replication.io;

import dev.cairn.proto.VolumeDevice;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// How long the writes of this mount's streams have lately waited at each node. A write ends in the page cache unless the disk's
/// window is full, so this shows what other machines and copy jobs ask of the disks. Safe for many threads.
///
/// The disks of a node share one figure, unless one is far slower, as the source of a rebuild is. Otherwise chance would upset
/// their rotation, which costs about 50 % more seeks.
@NullMarked
public final class WriteLatencies {
    /// About twenty stripes, so that one collision with another stream changes little.
    private static final int NODE_WRITES = 96;
    private static final int DISK_WRITES = 16;
    /// A disk's figure may exceed its node's by so much through chance.
    private static final long NOISE_NANOS = 30_000_000;

    private record DiskLatency(String node, long meanNanos) {}

    private final Map<Integer, DiskLatency> byDevice = new HashMap<>();
    private final Map<String, Long> meanNanosByNode = new HashMap<>();

    public synchronized void record(VolumeDevice device, long tookNanos) {
        var node = device.getNodeId();
        long nodeNanos = meanNanosByNode.getOrDefault(node, 0L);
        long diskNanos = byDevice.getOrDefault(device.getNr(), new DiskLatency(node, 0)).meanNanos;
        meanNanosByNode.put(node, nodeNanos + (tookNanos - nodeNanos) / NODE_WRITES);
        byDevice.put(device.getNr(), new DiskLatency(node, diskNanos + (tookNanos - diskNanos) / DISK_WRITES));
    }

    public synchronized long meanNanos(int device) {
        var disk = byDevice.get(device);
        return disk == null ? 0 : Math.max(meanNanosByNode.getOrDefault(disk.node, 0L), disk.meanNanos - NOISE_NANOS);
    }
}
