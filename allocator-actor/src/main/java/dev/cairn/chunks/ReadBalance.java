package dev.cairn.chunks;

import dev.cairn.allocator.Stripes;
import dev.cairn.chunks.Route.Target;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;

/// Gives each stripe that is read to the copy whose disk has had the fewest lately. Safe for many threads.
final class ReadBalance {
    /// A stripe keeps its copy for so many others, because that disk's head and cache are there.
    private static final int REMEMBERED_STRIPES = 4096;
    private static final double DECAY = 0.85;

    private final SequencedMap<Long, Copy> chosen = new LinkedHashMap<>();
    private final Map<Integer, Double> loads = new HashMap<>();

    synchronized Target choose(long block, List<Target> targets) {
        var before = chosen.get(block / Stripes.BLOCKS);
        for (var target : targets) {
            if (target.copy().equals(before)) {
                return target;
            }
        }
        var best = Collections.min(targets, Comparator.comparingDouble(target -> loads.getOrDefault(target.copy().device(), 0.0)));
        loads.replaceAll((_, load) -> load * DECAY);
        loads.merge(best.copy().device(), 1.0, Double::sum);
        chosen.putLast(block / Stripes.BLOCKS, best.copy());
        if (chosen.size() > REMEMBERED_STRIPES) {
            chosen.pollFirstEntry();
        }
        return best;
    }
}
