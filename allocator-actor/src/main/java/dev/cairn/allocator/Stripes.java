package dev.cairn.allocator;

import dev.cairn.block.Extent;
import dev.cairn.block.StreamWindow;
import dev.cairn.block.Throughput;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntToLongFunction;
import java.util.function.LongFunction;
import java.util.stream.IntStream;

/// Chooses where the streams of a mount go on, so that they use all disks in turn, and busy ones less often.
/// A stripe is an ordinary extent.
public final class Stripes {
    /// 4 MiB: longer than a seek on a hard disk, and short enough for the kernel to read several ahead.
    public static final int BLOCKS = (int) (StreamWindow.STRIPE_BYTES >> 12);
    private static final int CANDIDATES_MAX = 128;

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
        var place = free.firstFit(BLOCKS, 0);
        for (int i = 0; place != null && i < CANDIDATES_MAX; i++) {
            var chunk = chunks.apply(place.start());
            if (chunk != null && load(chunk) < leastLoad) {
                leastLoad = load(chunk);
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

    /// A device counts once more for each target delay that its writes wait.
    private double load(Region chunk) {
        return chunk.deviceNumbers().filter(lastStripe::containsKey).mapToDouble(nr ->
                (1 + (double) latencyNanos.applyAsLong(nr) / Throughput.TARGET_DELAY_NANOS) / (stripeCount - lastStripe.get(nr))).sum();
    }
}
