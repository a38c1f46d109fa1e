package dev.cairn.chunks;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.NullMarked;

/// How long the writes of this mount's streams have lately waited for each device. A write ends in the page cache unless the disk's
/// window is full, so this shows what other machines and copy jobs ask of the disk. Safe for many threads.
@NullMarked
public final class WriteLatencies {
    /// About ten stripes, so that one collision with another stream changes little.
    private static final double REMEMBERED_WRITES = 48;

    private final Map<Integer, Double> meanNanos = new ConcurrentHashMap<>();

    public void record(int device, long tookNanos) {
        meanNanos.compute(device, (_, mean) -> mean == null ? 0 : mean + ((double) tookNanos - mean) / REMEMBERED_WRITES);
    }

    public long meanNanos(int device) {
        return meanNanos.getOrDefault(device, 0.0).longValue();
    }
}
