package dev.cairn.block;

import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Measures what a disk or a link moves while it has work, and so how much work makes a queue of a given time. No clock, no I/O.
///
/// A queue that is too short for the path makes the rate too low. But its work then ends within that time, so the queue may grow.
@NullMarked
public final class Throughput {
    /// Older work fades. A stall counts for no longer, so the rate recovers as quickly.
    private static final long MEMORY_NANOS = Duration.ofMillis(500).toNanos();

    private final long amountMin;
    private final long amountMax;
    private double amount;
    private double busyNanos;
    private int active;
    private long sinceNanos;

    public Throughput(long amountMin, long amountMax) {
        this.amountMin = amountMin;
        this.amountMax = amountMax;
    }

    public void began(long nowNanos) {
        if (active++ == 0) {
            sinceNanos = nowNanos;
        }
    }

    public void ended(long moved, long nowNanos) {
        active--;
        long tookNanos = Math.max(0, nowNanos - sinceNanos);
        sinceNanos += tookNanos;
        amount += (double) moved;
        busyNanos += (double) tookNanos;
        if (busyNanos > MEMORY_NANOS) {
            amount *= MEMORY_NANOS / busyNanos;
            busyNanos = (double) MEMORY_NANOS;
        }
    }

    /// Ends work that says nothing about the path.
    public void cancelled() {
        active--;
    }

    /// What the path moves in that time. The first measurements are not extrapolated.
    public long within(long nanos) {
        return Math.clamp((long) (amount * (double) nanos / Math.max(busyNanos, (double) nanos)), amountMin, amountMax);
    }
}
