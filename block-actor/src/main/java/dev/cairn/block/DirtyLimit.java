package dev.cairn.block;

import java.time.Duration;
import java.util.HashSet;
import java.util.Set;

/// Bounds what a device's writes leave in the page cache. Linux would take gigabytes, and the next flush would look like a stall.
///
/// Writes collect in a window while the previous window is written back. The window's size follows the device's speed, in bytes and
/// in seeks: a hard disk needs as long for a hundred scattered blocks as for a hundred megabytes. No clock, no I/O.
final class DirtyLimit {
    /// For the write-back of one window. A flush finds two windows at most.
    private static final Duration TARGET = Duration.ofMillis(500);
    /// Writes within one such region cost one seek.
    private static final long REGION_BYTES = 1 << 20;
    /// A disk's own cache takes a small window at once, so the speed of a window says little about a much larger one.
    private static final double GROWTH_MAX = 4;

    private static final class Measure {
        private final long min;
        private final long max;
        private long limit;
        private long inWriteBack;

        Measure(long min, long first, long max) {
            this.min = min;
            this.max = max;
            limit = first;
        }

        void adapt(double factor) {
            long proven = Math.clamp((long) (inWriteBack * factor), min, max);
            limit = factor < 1 ? Math.min(limit, proven) : Math.max(limit, proven);
        }
    }

    private final Measure bytes = new Measure(2L << 20, 32L << 20, 1L << 30);
    private final Measure seeks = new Measure(16, 128, 1 << 16);
    private Set<Long> regions = new HashSet<>();
    private long windowBytes;

    void add(DeviceOperation.Write write) {
        windowBytes += write.bytes();
        regions.add(write.byteOffset() / REGION_BYTES);
    }

    long windowBytes() {
        return windowBytes;
    }

    boolean isReached() {
        return windowBytes >= bytes.limit || regions.size() >= seeks.limit;
    }

    void flushBegan() {
        windowBytes = 0;
        // Clearing would walk the table of the largest window at each flush.
        regions = new HashSet<>();
    }

    void writeBackBegan() {
        bytes.inWriteBack = windowBytes;
        seeks.inWriteBack = regions.size();
        flushBegan();
    }

    void writeBackEnded(long tookNanos) {
        double factor = Math.min(GROWTH_MAX, (double) TARGET.toNanos() / Math.max(1, tookNanos));
        bytes.adapt(factor);
        seeks.adapt(factor);
    }
}
