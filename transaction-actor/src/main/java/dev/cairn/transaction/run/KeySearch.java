package dev.cairn.transaction.run;

import dev.cairn.transaction.items.Key;
import java.util.BitSet;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.PriorityQueue;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Lets a walk skip the keys of which no version passes a filter. Runs never change, so it remembers their blocks without such an item,
/// and later walks on any thread do not read those. Nothing is skipped in a run that is damaged or cannot be read.
public final class KeySearch {
    /// A few MiB of heap, for up to a TiB of runs.
    private static final int RUNS_MAX = 1 << 14;
    private static final int BLOCKS_PER_STEP = 16;

    /// Picks versions of items. A deletion has an empty value.
    public interface Filter {
        boolean passes(byte type, byte[] bytes, int valueStart, int valueLength);
    }

    /// What is known of a run's data blocks. The sets are guarded by this.
    private static final class Known {
        final BitSet examined = new BitSet();
        final BitSet withoutMatch = new BitSet();
        volatile boolean damaged;
    }

    /// The run has no match between the walk's last key and `key`.
    ///
    /// @param settled reading on would not move `key`
    private record Position(Run run, Key key, boolean settled) {}

    private final Key last;
    private final Filter filter;
    /// By run id, the least recently used first. Guarded by this.
    private final LinkedHashMap<Long, Known> byRun = new LinkedHashMap<>(16, 1, true);

    /// @param last walks end with this key
    public KeySearch(Key last, Filter filter) {
        this.last = last;
        this.filter = filter;
    }

    /// @param other null, or another version of the manifest. Keys that only their common runs have are the same in both, and are skipped
    public Walk walk(RunSet runs, RunSet other, BlockCache cache) {
        return new Walk(other == null ? runs.all() : Stream.concat(without(runs, other), without(other, runs)), cache);
    }

    private Stream<Run> without(RunSet runs, RunSet other) {
        var firstKeys = other.all().collect(Collectors.toMap(run -> run.id, run -> run.firstKey));
        return runs.all().filter(run -> !run.firstKey.equals(firstKeys.get(run.id)) || known(run).damaged);
    }

    /// Later walks read every block again, and so meet new damage.
    public synchronized void forget() {
        byRun.clear();
    }

    private synchronized Known known(Run run) {
        var known = byRun.computeIfAbsent(run.id, _ -> new Known());
        if (run.ref.getLostItems() > 0) {
            known.damaged = true;
        }
        if (byRun.size() > RUNS_MAX) {
            byRun.pollFirstEntry();
        }
        return known;
    }

    private int firstMatch(ItemBlock block, int from) {
        for (int i = from; i < block.count(); i++) {
            if (filter.passes(block.type(i), block.raw(), block.valueStart(i), block.valueLength(i))) {
                return i;
            }
        }
        return -1;
    }

    /// Belongs to one thread, which may wait for the device.
    public final class Walk {
        private final PriorityQueue<Position> positions = new PriorityQueue<>(Comparator.comparing(Position::key));
        private final BlockCache cache;
        private final Needs needs = new Needs();
        private int blocksLeft;

        private Walk(Stream<Run> runs, BlockCache cache) {
            this.cache = cache;
            runs.forEach(run -> add(run, run.firstKey, false));
        }

        /// Returns a key such that nothing from `from` up to before it passes the filter, or null if nothing at all does. The key
        /// need not pass it either, because one call reads only a few blocks.
        ///
        /// @param from never less than in the call before
        public Key skip(Key from) {
            blocksLeft = BLOCKS_PER_STEP;
            while (!positions.isEmpty()) {
                var least = positions.peek();
                if (least.key.compareTo(from) < 0) {
                    add(positions.remove().run, from, false);
                } else if (least.settled || blocksLeft == 0) {
                    return least.key;
                } else {
                    advance(positions.remove().run, least.key);
                }
            }
            return null;
        }

        private void add(Run run, Key key, boolean settled) {
            if (key.compareTo(run.lastKey) <= 0 && key.compareTo(last) <= 0) {
                positions.add(new Position(run, key, settled));
            }
        }

        private void advance(Run run, Key from) {
            var known = known(run);
            // The walks of several disks arrive together, and one of them reads for all.
            synchronized (known) {
                needs.clear();
                while (!known.damaged && !tryAdvance(run, known, from)) {
                    known.damaged = known.damaged || !cache.loadHere(needs).complete();
                    needs.begin();
                }
                if (known.damaged) {
                    add(run, from, true);
                }
            }
        }

        /// False when a block is missing, or has losses.
        private boolean tryAdvance(Run run, Known known, Key from) {
            var index = run.dataBlocks == 1 ? null : (RunIndex) cache.get(run, run.indexOrdinal(), needs);
            if (index == null && run.dataBlocks > 1) {
                needs.note(run, run.indexOrdinal());
                return false;
            }
            if (index != null && !index.substitutes.isEmpty()) {
                known.damaged = true;
                return false;
            }
            int ordinal = index == null ? 0 : Math.max(index.blockOf(from), run.trimmed);
            if (!known.withoutMatch.get(ordinal)) {
                var block = examine(run, known, ordinal, index);
                if (block == null) {
                    return false;
                }
                int match = known.withoutMatch.get(ordinal) ? -1 : firstMatch(block, block.lowerBound(from));
                if (match >= 0) {
                    add(run, block.key(match), true);
                    return true;
                }
            }
            int next = known.withoutMatch.nextClearBit(ordinal + 1);
            if (next < run.dataBlocks) {
                add(run, index.firstKey(next), false);
            }
            return true;
        }

        private ItemBlock examine(Run run, Known known, int ordinal, RunIndex index) {
            var block = run.inline != null ? run.inline : cache.items(run, ordinal, index, needs);
            if (block == null) {
                needs.note(run, ordinal, index);
            } else if (!known.examined.get(ordinal)) {
                blocksLeft--;
                known.examined.set(ordinal);
                known.withoutMatch.set(ordinal, firstMatch(block, 0) < 0);
                known.damaged = block.hasLosses();
            }
            return known.damaged ? null : block;
        }
    }
}
