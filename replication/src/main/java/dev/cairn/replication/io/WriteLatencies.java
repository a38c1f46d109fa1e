package dev.cairn.replication.io;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.NullMarked;

/// How long the writes of this mount's streams have lately waited at each disk. A write ends in the page cache unless the disk's
/// window is full, so this shows what other machines and copy jobs ask of the disks. Safe for many threads.
@NullMarked
public final class WriteLatencies {
    /// The mean covers several stripes, so that one collision with another stream does not upset the rotation of the disks.
    private static final int WRITES = 32;

    private final Map<Integer, Long> meanNanosByDevice = new ConcurrentHashMap<>();

    public void record(int device, long tookNanos) {
        meanNanosByDevice.merge(device, tookNanos / WRITES, (mean, part) -> mean - mean / WRITES + part);
    }

    public long meanNanos(int device) {
        return meanNanosByDevice.getOrDefault(device, 0L);
    }
}
