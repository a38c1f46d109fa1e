package dev.cairn.block;

import java.time.Duration;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The one throttle of all background work, for one disk or link. **A class may use all the time that the classes above it leave.
/// While one of those has work, a token bucket limits it to a fifth of the path's throughput.** No clock, no I/O.
@NullMarked
final class Throttle {
    /// A program's next call often follows the answer to its last one, and would wait for two seeks if other work began in between.
    /// So a class keeps its disk for as long as its last call took, up to this time.
    static final long ANTICIPATION_NANOS = Duration.ofMillis(5).toNanos();
    /// A quicker call has not moved a disk's head.
    private static final long SEEK_NANOS_MIN = Duration.ofMillis(1).toNanos();
    /// A small call that takes longer has waited for other calls.
    private static final long SEEK_NANOS_MAX = Duration.ofMillis(10).toNanos();
    /// A copy job turns from disk to disk. Streams would fill their window in each gap, and the job would wait behind all of it.
    private static final long URGENT_ANTICIPATION_NANOS = 2 * Throughput.TARGET_DELAY_NANOS;
    private static final double GUARANTEED_SHARE = 0.2;

    /// The state of one class.
    private static final class Bucket {
        final IoPriority priority;
        int runningCalls;
        long endedNanos;
        long anticipationNanos;
        double creditBytes;

        Bucket(IoPriority priority) {
            this.priority = priority;
        }

        boolean isActive(long nowNanos) {
            return runningCalls > 0 || Math.abs(nowNanos - endedNanos) < anticipationNanos;
        }
    }

    private final boolean isLocal;
    private final Throughput throughput;
    private final Bucket[] buckets = Stream.of(IoPriority.values()).map(Bucket::new).toArray(Bucket[]::new);
    private long filledNanos;

    Throttle(boolean isLocal, Throughput throughput) {
        this.isLocal = isLocal;
        this.throughput = throughput;
    }

    /// Whether a call has to wait. Time alone ends that wait.
    ///
    /// @param pending the classes that have waiting calls, or writes on their way from the page cache to the medium
    boolean holds(DeviceQueue.Entry entry, Set<IoPriority> pending, long nowNanos) {
        var priority = entry.call().operation().priority();
        // A mount takes a disk for dead when a program has waited for some seconds.
        if (priority == IoPriority.INTERACTIVE
                || (priority == IoPriority.STREAM && nowNanos - entry.sinceNanos() >= Throughput.STALL_NANOS)) {
            return false;
        }
        refill(nowNanos);
        for (var other : buckets) {
            if (priority.yieldsTo(other.priority) && (pending.contains(other.priority) || other.isActive(nowNanos))) {
                return bucket(priority).creditBytes <= 0;
            }
        }
        return false;
    }

    private void refill(long nowNanos) {
        double earnedBytes = GUARANTEED_SHARE * bytesIn(Math.max(-Throughput.TARGET_DELAY_NANOS, nowNanos - filledNanos));
        double burstBytes = bytesIn(Throughput.TARGET_DELAY_NANOS);
        filledNanos = nowNanos;
        for (var bucket : buckets) {
            bucket.creditBytes = Math.min(burstBytes, bucket.creditBytes + earnedBytes);
        }
    }

    private double bytesIn(long nanos) {
        return (double) throughput.windowBytes(Throughput.TARGET_DELAY_NANOS) * (double) nanos / (double) Throughput.TARGET_DELAY_NANOS;
    }

    @SuppressWarnings("EnumOrdinal") // The buckets are made from the enum's values.
    private Bucket bucket(IoPriority priority) {
        return buckets[priority.ordinal()];
    }

    /// Small calls do not fill a link, and the disk behind it has a throttle of its own.
    private boolean occupies(DeviceOperation operation) {
        return operation.priority() != IoPriority.INTERACTIVE || (isLocal && (operation.bytes() > 0 || operation.flushes()));
    }

    void started(DeviceOperation operation) {
        if (occupies(operation)) {
            var bucket = bucket(operation.priority());
            bucket.runningCalls++;
            // Time that nobody else wanted is free.
            if (bucket.creditBytes > 0) {
                bucket.creditBytes -= (double) operation.bytes();
            }
        }
    }

    void ended(DeviceOperation operation, long tookNanos, long nowNanos) {
        if (!occupies(operation)) {
            return;
        }
        var bucket = bucket(operation.priority());
        bucket.runningCalls--;
        boolean isUrgent = operation.priority() == IoPriority.URGENT;
        if (isUrgent || (isLocal && tookNanos >= SEEK_NANOS_MIN)) {
            bucket.endedNanos = nowNanos;
            bucket.anticipationNanos = isUrgent ? URGENT_ANTICIPATION_NANOS : Math.min(tookNanos, ANTICIPATION_NANOS);
        }
        if (isLocal && isSmallMaintenance(operation) && bucket.creditBytes > -operation.bytes()) {
            bucket.creditBytes -= bytesIn(Math.min(tookNanos, SEEK_NANOS_MAX));
        }
    }

    /// Whether this is a small read of background work, whose time is that of its seek rather than that of its bytes.
    static boolean isSmallMaintenance(DeviceOperation operation) {
        return operation instanceof DeviceOperation.Read read && read.uncached() && read.priority() != IoPriority.INTERACTIVE
                && read.bytes() < Disk.STREAM_READ_BYTES;
    }
}
