package dev.cairn.replication.io;

import dev.cairn.allocator.Stripes;
import dev.cairn.replication.io.Route.Target;
import dev.cairn.replication.map.Copy;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;

/// Gives each stripe that is read to the copies whose disks have had the fewest lately. Safe for many threads.
final class ReadBalance {
    /// A stripe keeps its copies for so many others, because their disks' heads and caches are there.
    private static final int REMEMBERED_STRIPES = 4096;
    private static final double DECAY = 0.85;
    /// The largest window has so many.
    private static final int LATEST_STRIPES = 32;

    /// The stripe that was read last is at the end.
    private final SequencedMap<Long, List<Copy>> chosen = new LinkedHashMap<>();
    private final Map<Integer, Double> loads = new HashMap<>();
    private int disksInUse;

    /// The disks of the latest stripes, weighted by their shares. A disk that only stands in for a slow one now and then adds no speed.
    synchronized int disksInUse() {
        return disksInUse;
    }

    /// The inverse Simpson index, which is the plain count if all shares are equal.
    private int countDisks() {
        var stripesByDisk = new HashMap<Integer, Integer>();
        var latest = chosen.sequencedValues().reversed().iterator();
        for (int i = 0; i < LATEST_STRIPES && latest.hasNext(); i++) {
            latest.next().forEach(copy -> stripesByDisk.merge(copy.device(), 1, Integer::sum));
        }
        double sum = 0;
        double squares = 0;
        for (int count : stripesByDisk.values()) {
            sum += count;
            squares += count * count;
        }
        return (int) Math.round(sum * sum / squares);
    }

    /// Orders the targets that cost the same. The reader asks the first k.
    ///
    /// @param targets sorted by their cost
    synchronized void sort(long block, List<Target> targets, Comparator<Target> byCost) {
        int k = targets.getFirst().copy().k();
        long stripe = block / Stripes.BLOCKS / k * k;
        var before = chosen.getOrDefault(stripe, List.of());
        targets.sort(byCost.thenComparingDouble(one -> before.contains(one.copy()) ? -1 : loads.getOrDefault(one.copy().device(), 0.0)));
        var best = targets.stream().limit(k).map(Target::copy).toList();
        if (!before.containsAll(best)) {
            loads.replaceAll((_, load) -> load * DECAY);
            best.forEach(copy -> loads.merge(copy.device(), 1.0, Double::sum));
        }
        chosen.putLast(stripe, best);
        if (chosen.size() > REMEMBERED_STRIPES) {
            chosen.pollFirstEntry();
        }
        disksInUse = countDisks();
    }
}
