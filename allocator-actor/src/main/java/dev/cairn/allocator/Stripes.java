package dev.cairn.allocator;

import dev.cairn.block.Extent;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntToLongFunction;
import java.util.function.LongFunction;
import java.util.stream.IntStream;

/// Chooses where the streams of a mount go on, so that they use all disks in turn, and busy ones less often.
/// A stripe is an ordinary extent.
public final class Stripes {
    /// 4 MiB: longer than a seek on a hard disk, and short enough for the kernel to read several ahead.
    public static final int BLOCKS = 1024;
    private static final int CANDIDATES_MAX = 128;
    /// A device's weight doubles with each such delay beyond the latency of the quickest device.
    private static final double DOUBLING_NANOS = 15e6;
    /// Even the busiest device gets some stripes, which show when it has recovered.
    private static final double WEIGHT_MAX = 4;

    /// A range of data blocks that lies on one set of devices.
    public interface Region {
        Extent blocks();

        IntStream deviceNumbers();
    }

    private final LongFunction<Region> chunks;
    private final IntToLongFunction latencyNanos;
    /// By device, the number of its last stripe.
    private final Map<Integer, Long> lastStripe = new HashMap<>();
    private long stripeCount;

    /// @param chunks gives the chunk of a data block; null when the block has none, or the volume has no further disks
    /// @param latencyNanos gives the time that a stream's writes lately take at a device
    public Stripes(LongFunction<Region> chunks, IntToLongFunction latencyNanos) {
        this.latencyNanos = latencyNanos;
        this.chunks = chunks;
    }

    boolean applyAt(long block) {
        return chunks.apply(block) != null;
    }

    /// The first block of a free stripe on the devices that have had none for the longest time; 0 when there is none.
    long next(ExtentSet free) {
        Region best = null;
        long start = 0;
        double leastLoad = Double.MAX_VALUE;
        long leastNanos = lastStripe.keySet().stream().mapToLong(latencyNanos::applyAsLong).min().orElse(0);
        var place = free.firstFit(BLOCKS, 0);
        for (int i = 0; place != null && i < CANDIDATES_MAX; i++) {
            var chunk = chunks.apply(place.start());
            if (chunk != null && load(chunk, leastNanos) < leastLoad) {
                leastLoad = load(chunk, leastNanos);
                best = chunk;
                start = place.start();
            }
            place = free.firstFit(BLOCKS, chunk == null ? place.end() : chunk.blocks().end());
        }
        if (best == null) {
            return 0;
        }
        best.deviceNumbers().forEach(nr -> lastStripe.put(nr, stripeCount));
        stripeCount++;
        return start;
    }

    private double load(Region chunk, long leastNanos) {
        return chunk.deviceNumbers().filter(lastStripe::containsKey)
                .mapToDouble(nr -> weight(latencyNanos.applyAsLong(nr) - leastNanos) / (double) (stripeCount - lastStripe.get(nr))).sum();
    }

    private static double weight(long excessNanos) {
        return Math.min(WEIGHT_MAX, StrictMath.pow(2, (double) excessNanos / DOUBLING_NANOS));
    }
}
