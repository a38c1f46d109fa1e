package dev.cairn.block;

import org.jspecify.annotations.NullMarked;

/// The rule for how much a mount's streams may have under way, in reads and in writes. `docs/design/windows.md` has the reasons.
/// No clock, no I/O.
@NullMarked
public final class StreamWindow {
    /// What a stream puts on one disk before it goes on to others.
    public static final long STRIPE_BYTES = 4 << 20;
    /// The window for a single disk nearby: one stripe at work, and the next one waiting.
    public static final long NEAR_BYTES = 2 * STRIPE_BYTES;

    /// Three of the kernel's writes, and their unaligned ends.
    private static final long BYTES_MIN = 1600 << 10;
    /// Each transfer in flight takes a thread.
    private static final long BYTES_MAX = 128 << 20;
    /// The frames and fragments of the transfers need as much again, and other nodes' calls a quarter.
    private static final int PART_OF_MEMORY = 8;

    /// What lies between a mount and its streams' blocks.
    ///
    /// @param stripes        how many keep all disks busy
    /// @param roundTripNanos see [BlockDevice#roundTripNanos]
    /// @param stripeNanos    the time that a stripe takes at its own disk, without the wait for anything that all stripes share
    public record Path(int stripes, long roundTripNanos, long stripeNanos) {}

    private final Throughput throughput;
    private final long bytesMax;

    /// @param copies of each byte that are in memory during a transfer
    public StreamWindow(long directMemoryBytes, int copies) {
        bytesMax = Math.max(Math.min(directMemoryBytes / PART_OF_MEMORY, BYTES_MAX) / copies, NEAR_BYTES);
        throughput = new Throughput(0, bytesMax);
    }

    /// Has to hear of the streams' transfers.
    public Throughput throughput() {
        return throughput;
    }

    /// The bound of memory, which no window exceeds.
    public long bytesMax() {
        return bytesMax;
    }

    public long bytes(Path path) {
        // Half the target delay keeps the links busy, and a commit has to wait for the disks too.
        return Math.max(Math.clamp(throughput.windowBytes(Throughput.TARGET_DELAY_NANOS / 2), BYTES_MIN, NEAR_BYTES), fillBytes(path));
    }

    /// What has to be in flight to keep the disks and the link busy. As on a link, one stripe's time only sustains the present rate, and
    /// the second lets it grow.
    public long fillBytes(Path path) {
        long movedBytes = path.stripeNanos == 0 ? 0 : 2 * throughput.windowBytes(path.stripeNanos);
        long ofDisks = Math.min(Throughput.withNextCall(movedBytes), path.stripes * STRIPE_BYTES);
        return Math.min(ofDisks + throughput.fillBytes(path.roundTripNanos), bytesMax);
    }
}
