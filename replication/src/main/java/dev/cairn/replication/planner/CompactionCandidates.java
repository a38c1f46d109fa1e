package dev.cairn.replication.planner;

import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.replication.map.Chunk;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.NullMarked;

/// The chunks that compaction could empty, in the order in which it would. A chunk is **drained** when only snapshots have blocks in
/// it, and becomes free when those expire.
@NullMarked
final class CompactionCandidates {
    /// @param liveBytes of files as they are now
    /// @param keptBytes that only snapshots have
    record Candidate(Chunk chunk, long liveBytes, long keptBytes, boolean drained, boolean degraded) {}

    /// A degraded chunk comes early, because an empty chunk needs no rebuild.
    private static final Comparator<Candidate> BEST_FIRST = Comparator.<Candidate, Boolean>comparing(one -> !one.drained)
            .thenComparing(one -> !one.degraded).thenComparingDouble(one -> (double) one.liveBytes / one.chunk.bytes());

    /// Of all chunks whose blocks may move, also of those for which the gaps are too few.
    final long movableBytes;
    private final List<Candidate> fitting = new ArrayList<>();

    /// @param snapshotCount a chunk with a block of the oldest so many snapshots stays
    /// @param gapBytes      that moves may fill, in all occupied chunks
    CompactionCandidates(List<Chunk> chunks, SpacePools pools, Spread spread, int snapshotCount, long gapBytes) {
        var all = new ArrayList<Candidate>();
        for (var chunk : chunks) {
            var blocks = chunk.blocks();
            long used = pools.usedDataBlocks(blocks);
            if (pools.dataSnapshots().oldestHaveNoneOf(snapshotCount, blocks, used)) {
                long kept = pools.dataSnapshots().kept().blocksWithin(blocks.start(), blocks.end());
                all.add(new Candidate(chunk, (used - kept) * Role.DATA.blockBytes(), kept * Role.DATA.blockBytes(),
                        used == kept && kept + pools.freeBlocks(Role.DATA, blocks) == blocks.count(),
                        chunk.staying().stream().filter(spread::isUsable).count() < spread.copies(Role.DATA)));
            }
        }
        all.sort(BEST_FIRST);
        movableBytes = bytes(all);
        long leftBytes = gapBytes;
        for (var one : all) {
            // The chunk's own gaps are lost, and its live blocks fill others.
            long costBytes = one.chunk.bytes() - one.keptBytes;
            if (one.drained || costBytes <= leftBytes) {
                leftBytes -= costBytes;
                fitting.add(one);
            }
        }
    }

    private static long bytes(List<Candidate> candidates) {
        return candidates.stream().mapToLong(one -> one.chunk.bytes()).sum();
    }

    /// The size of the chunks whose blocks the gaps of the others hold.
    long gainBytes() {
        return bytes(fitting);
    }

    /// The best chunks, until they have this size together.
    List<Candidate> first(long bytesMin) {
        int count = 0;
        for (long bytes = 0; bytes < bytesMin && count < fitting.size(); count++) {
            bytes += fitting.get(count).chunk.bytes();
        }
        return fitting.subList(0, count);
    }

    /// The drained ones, and the first of the others whose cost the budget covers.
    static List<Candidate> affordable(List<Candidate> wanted, ToLongFunction<Candidate> costBytes, long budgetBytes) {
        long leftBytes = budgetBytes;
        var chosen = new ArrayList<Candidate>();
        for (var one : wanted) {
            leftBytes -= costBytes.applyAsLong(one);
            if (one.drained || leftBytes >= 0) {
                chosen.add(one);
            }
        }
        return chosen;
    }
}
