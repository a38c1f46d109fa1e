package dev.cairn.transaction.client;

import dev.cairn.replication.map.ChunkMap;
import org.jspecify.annotations.NullMarked;

/// Says how many copy jobs a machine runs at once.
@NullMarked
record CopyJobLimit(String nodeId, int cores, long directMemoryBytes) {
    /// A job reads one disk, and writes another.
    private static final int DISKS_PER_JOB = 2;
    /// The throttle does not see busy CPUs, so half of them stay free for programs.
    private static final int CORES_PER_JOB = 2;
    /// A job with 8+3 parity takes up to a quarter of this.
    private static final long MEMORY_BYTES_PER_JOB = 256 << 20;

    static CopyJobLimit ofThisMachine(String nodeId) {
        return new CopyJobLimit(nodeId, Runtime.getRuntime().availableProcessors(), Runtime.getRuntime().maxMemory());
    }

    int jobsMax(ChunkMap map) {
        long disks = map.devices().stream().filter(device -> device.getNodeId().equals(nodeId)).count();
        long affordable = Math.min(cores / CORES_PER_JOB, directMemoryBytes / MEMORY_BYTES_PER_JOB);
        return (int) Math.max(1, Math.min(disks / DISKS_PER_JOB, affordable));
    }
}
