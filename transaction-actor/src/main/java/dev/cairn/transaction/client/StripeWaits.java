package dev.cairn.transaction.client;

import dev.cairn.block.StreamWindow;
import java.util.ArrayDeque;
import org.jspecify.annotations.NullMarked;

/// Tells how long a stream's writes wait behind their own stripe. A stripe's first write waits only for what is shared: the link, the
/// CPUs and the work of others. A larger window would lengthen that wait and gain nothing. No clock, no threads.
@NullMarked
final class StripeWaits {
    /// The means cover so many stripes, as one collision with a commit says little.
    private static final int STRIPES = 8;
    private static final int WRITES_OF_STRIPE = 4;
    /// Where stripes share a link, a later write takes up to twice as long as the first one, because it waits for its disk's turn.
    private static final int SHARED_TIMES = 2;

    /// @param stripeBytes since its stripe has begun
    /// @param totalBytes  of all writes up to this one
    private record Write(long endByte, long stripeBytes, long totalBytes) {}

    /// Less than a stripe has followed each. An older write may be the end of the last round's stripe, behind which the next one begins.
    private final ArrayDeque<Write> recent = new ArrayDeque<>();
    private long totalBytes;
    private long firstNanos;
    private long meanNanos;
    /// How many the means cover so far.
    private int stripes;
    private int writes;

    /// Returns whether the write begins a stripe. A stream that stays on its disks begins one after each stripe's length.
    ///
    /// @param k the disks among which each block is divided
    boolean begin(long byteOffset, long bytes, int k) {
        long stripeBytes = recent.stream().filter(write -> write.endByte == byteOffset && write.stripeBytes < k * StreamWindow.STRIPE_BYTES)
                .mapToLong(Write::stripeBytes).findAny().orElse(0);
        totalBytes += bytes;
        recent.add(new Write(byteOffset + bytes, stripeBytes + bytes, totalBytes));
        recent.removeIf(write -> totalBytes - write.totalBytes >= StreamWindow.STRIPE_BYTES);
        return stripeBytes == 0;
    }

    /// @param waitedNanos without the link's round trip
    void ended(boolean isFirst, int k, long waitedNanos) {
        // If this mean followed a growing queue sooner than the other one, the window would grow with the queue.
        writes = Math.min(writes + 1, STRIPES * WRITES_OF_STRIPE * k);
        meanNanos += (waitedNanos - meanNanos) / writes;
        if (isFirst) {
            stripes = Math.min(stripes + 1, STRIPES);
            firstNanos += (waitedNanos - firstNanos) / stripes;
        }
    }

    /// See [StreamWindow.Path#stripeNanos].
    long stripeNanos() {
        // The mean write waits for half of its stripe.
        return stripes < STRIPES / 2 ? 0 : 2 * Math.max(0, meanNanos - SHARED_TIMES * firstNanos);
    }
}
