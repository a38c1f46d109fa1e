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
    /// What is left of a stripe's load after a window of others.
    private static final double IN_USE_LOAD = Math.pow(DECAY, 32);

    private final SequencedMap<Long, List<Copy>> chosen = new LinkedHashMap<>();
    private final Map<Integer, Double> loads = new HashMap<>();

    /// The disks that have had one of the latest stripes.
    synchronized int disksInUse() {
        return (int) loads.values().stream().filter(load -> load > IN_USE_LOAD).count();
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
        if (before.containsAll(best)) {
            return;
        }
        loads.replaceAll((_, load) -> load * DECAY);
        best.forEach(copy -> loads.merge(copy.device(), 1.0, Double::sum));
        chosen.putLast(stripe, best);
        if (chosen.size() > REMEMBERED_STRIPES) {
            chosen.pollFirstEntry();
        }
    }
}
