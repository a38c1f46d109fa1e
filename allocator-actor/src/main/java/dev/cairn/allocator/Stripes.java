package dev.cairn.allocator;

import dev.cairn.chunks.Chunk;
import dev.cairn.chunks.Copy;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongFunction;

/// Chooses where the streams of a mount go on, so that they use all disks in turn. A stripe is an ordinary extent.
public final class Stripes {
    /// 4 MiB: longer than a seek on a hard disk, and short enough for the kernel to read several ahead.
    public static final int BLOCKS = 1024;
    private static final int CANDIDATES_MAX = 128;

    private final LongFunction<Chunk> chunks;
    /// By device, the number of its last stripe.
    private final Map<Integer, Long> lastStripe = new HashMap<>();
    private long stripeCount;

    /// @param chunks gives the chunk of a data block; null when the block has none, or the volume has no further disks
    public Stripes(LongFunction<Chunk> chunks) {
        this.chunks = chunks;
    }

    boolean applyAt(long block) {
        return chunks.apply(block) != null;
    }

    /// The first block of a free stripe on the devices that have had none for the longest time; 0 when there is none.
    long next(ExtentSet free) {
        Chunk best = null;
        double leastLoad = Double.MAX_VALUE;
        var place = free.firstFit(BLOCKS, 0);
        for (int i = 0; place != null && i < CANDIDATES_MAX; i++) {
            var chunk = chunks.apply(place.start());
            if (chunk != null && load(chunk) < leastLoad) {
                leastLoad = load(chunk);
                best = chunk.part(place.start(), chunk.blocks().end());
            }
            place = free.firstFit(BLOCKS, chunk == null ? place.end() : chunk.blocks().end());
        }
        if (best == null) {
            return 0;
        }
        best.copies().forEach(copy -> lastStripe.put(copy.device(), stripeCount));
        stripeCount++;
        return best.blocks().start();
    }

    private double load(Chunk chunk) {
        return chunk.copies().stream().map(Copy::device).filter(lastStripe::containsKey)
                .mapToDouble(nr -> 1.0 / (stripeCount - lastStripe.get(nr))).sum();
    }
}
