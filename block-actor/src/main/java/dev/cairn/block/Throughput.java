package dev.cairn.block;

import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Measures what a disk, a link or a mount's buffer moves while it has work, and so how much work makes a queue of a given time.
/// No clock, no I/O.
///
/// A queue that is too short for the path makes the rate too low. But its work then ends within that time, so the queue may grow.
@NullMarked
public final class Throughput {
    /// How long a stream's queue may be on any path. People take a tenth of a second as instant, and a commit passes three queues.
    public static final long TARGET_DELAY_NANOS = Duration.ofMillis(100).toNanos();
    /// Work that is older has stalled, and other work no longer waits for it.
    public static final long STALL_NANOS = Duration.ofSeconds(1).toNanos();
    /// The rate is a mean of several windows. A stall counts for no longer, so the rate recovers as quickly.
    private static final long MEMORY_NANOS = 4 * TARGET_DELAY_NANOS;
    /// On a full link the second round trip's bytes wait in a queue, and the recall of a lock waits behind them.
    private static final long LINK_QUEUE_NANOS_MAX = 2 * TARGET_DELAY_NANOS;
    /// No hard disk reads 1 GB/s, so a quicker read has come from the page cache, or from a device that needs no short queue.
    private static final long CACHED_BYTES_PER_NANO = 1;

    private static final class Mean {
        private final double memoryNanos;
        private double bytes;
        private double busyNanos;

        Mean(long memoryNanos) {
            this.memoryNanos = (double) memoryNanos;
        }

        void add(long movedBytes, long tookNanos) {
            bytes += (double) movedBytes;
            busyNanos += (double) tookNanos;
            if (busyNanos > memoryNanos) {
                bytes *= memoryNanos / busyNanos;
                busyNanos = memoryNanos;
            }
        }

        long bytesIn(long nanos) {
            return (long) (bytes * (double) nanos / Math.max(busyNanos, (double) nanos));
        }

        /// Extends the rate to a time that is longer than the memory.
        long projectedBytesIn(long nanos) {
            return (long) (bytes * (double) nanos / Math.max(busyNanos, Math.min((double) nanos, memoryNanos)));
        }
    }

    private final long windowBytesMin;
    private final long windowBytesMax;
    private final Mean steady = new Mean(MEMORY_NANOS);
    /// With the steady mean alone, a stream on a long link would need seconds to reach its speed.
    private final Mean recent = new Mean(TARGET_DELAY_NANOS);
    private int active;
    private long sinceNanos;

    public Throughput(long windowBytesMin, long windowBytesMax) {
        this.windowBytesMin = windowBytesMin;
        this.windowBytesMax = windowBytesMax;
    }

    /// Whether a read was too quick for a hard disk.
    public static boolean isCached(long bytes, long tookNanos) {
        return bytes > tookNanos * CACHED_BYTES_PER_NANO;
    }

    public void began(long nowNanos) {
        if (active++ == 0) {
            sinceNanos = nowNanos;
        }
    }

    public void ended(long movedBytes, long nowNanos) {
        active--;
        long tookNanos = Math.max(0, nowNanos - sinceNanos);
        sinceNanos += tookNanos;
        steady.add(movedBytes, tookNanos);
        recent.add(movedBytes, tookNanos);
    }

    /// Ends work that says nothing about the path.
    public void cancelled() {
        active--;
    }

    /// What has to be in flight to fill a link. One round trip only sustains the present rate, and the second lets it grow, as in BBR.
    public long fillBytes(long roundTripNanos) {
        long nanos = roundTripNanos + Math.min(roundTripNanos, LINK_QUEUE_NANOS_MAX);
        long movedBytes = roundTripNanos == 0 ? 0 : Math.max(steady.projectedBytesIn(nanos), 2 * recent.bytesIn(roundTripNanos));
        return Math.min(withNextCall(movedBytes), windowBytesMax);
    }

    /// Adds up to one call, because a window of two calls would otherwise seldom reach the third.
    static long withNextCall(long bytes) {
        return bytes + Math.min(bytes, IoScheduler.TRACK_BYTES);
    }

    /// What the path moves in that time. The first measurements are not extrapolated.
    public long windowBytes(long nanos) {
        return Math.clamp(steady.bytesIn(nanos), windowBytesMin, windowBytesMax);
    }
}
