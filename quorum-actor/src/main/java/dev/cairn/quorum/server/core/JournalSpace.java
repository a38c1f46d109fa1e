package dev.cairn.quorum.server.core;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.Extent;
import dev.cairn.proto.ServerEvent.JournalResized;
import dev.cairn.quorum.journal.BlockPair;
import dev.cairn.quorum.journal.DeviceLog;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.function.LongPredicate;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/// Decides which metadata blocks the journal owns, and which of them its next generation gets. The journal needs room for two
/// generations, because the current one stays whole until the next is durable. Each has two copies, so it owns four blocks for each
/// pair of a generation.
///
/// @param current the generation that counts now; empty if there is none
public record JournalSpace(ServerState state, List<BlockPair> current) {
    private static final int BLOCKS_PER_PAIR = 4;
    private static final int USUAL_PART_OF_DEVICE = 128;
    private static final int USUAL_PAIRS_MIN = 2;
    private static final int USUAL_PAIRS_MAX = 32;
    /// An image also lists the blocks that are being added for it.
    private static final int IMAGE_MARGIN_PART = 256;
    private static final int IMAGE_MARGIN_BYTES = 1024;

    /// The pairs of a generation while the state is small.
    private long usualPairs() {
        return Math.clamp(state.pools().policy().metadataBlocks() / USUAL_PART_OF_DEVICE, USUAL_PAIRS_MIN, USUAL_PAIRS_MAX);
    }

    private static long leastPairs(long imageBytes) {
        return DeviceLog.pairsFor(imageBytes + imageBytes / IMAGE_MARGIN_PART + IMAGE_MARGIN_BYTES);
    }

    private long blocksFor(long pairs) {
        return 2 * pairs + 2 * Math.max(pairs, current.size());
    }

    public boolean hasUsualSize() {
        return state.journalBlocks().blocks() == BLOCKS_PER_PAIR * usualPairs();
    }

    /// Whether blocks can be released only after the next generation has begun.
    public boolean isCurrentOversized() {
        return current.size() > state.journalBlocks().blocks() / BLOCKS_PER_PAIR;
    }

    /// How many more free blocks a volume without a journal on its device needs to get one.
    public static long blocksLacking(ServerState state) {
        long free = state.pools().metadataAvail().blocks() + state.pools().metadataFreed().blocks();
        return Math.max(0, BLOCKS_PER_PAIR * leastPairs(state.snapshot().getSerializedSize()) - free);
    }

    /// By how much the image may grow before it fills the next generation.
    public long slackBytes(long imageBytes) {
        return DeviceLog.bytesIn(Math.min(spare().count() / 2, state.journalBlocks().blocks() / BLOCKS_PER_PAIR - 1) + 1) - imageBytes;
    }

    /// Grows well before the image fills a generation, and then by a step. It takes the blocks that deleting and merging need only for
    /// an image that would not fit otherwise.
    ///
    /// @param usable says which free blocks may be written now
    public Optional<JournalResized> growth(long imageBytes, LongPredicate usable) {
        long least = leastPairs(imageBytes);
        long owned = state.journalBlocks().blocks();
        if (owned >= blocksFor(Math.max(usualPairs(), least + least / 4 + 1))) {
            return Optional.empty();
        }
        var pools = state.pools();
        long essential = (owned == 0 ? BLOCKS_PER_PAIR * least : 2 * least + 2 * Math.max(1L, current.size())) - owned;
        long neededToDelete = pools.policy().mergeFloor() + pools.policy().metadataTarget();
        long affordable = (pools.metadataFreeBlocks() - neededToDelete) / BLOCKS_PER_PAIR * BLOCKS_PER_PAIR;
        long count = Math.max(essential, Math.min(blocksFor(wantedPairs(least)) - owned, affordable));
        // The end of the device is far from the labels, and from where runs are written first.
        var chosen = Stream.of(pools.metadataAvail(), pools.metadataFreed()).flatMap(pool -> pool.toList().stream())
                .sorted(Comparator.comparingLong(Extent::start).reversed()).flatMap(JournalSpace::downwards)
                .filter(usable::test).limit(Math.max(0, count)).toList().reversed();
        if (chosen.isEmpty() || chosen.size() < essential) {
            return Optional.empty();
        }
        var resized = JournalResized.newBuilder();
        // A granted extent must lie in one pool.
        for (var pool : List.of(pools.metadataAvail(), pools.metadataFreed())) {
            resized.addAllAdded(extents(chosen.stream().filter(block -> pool.contains(block, 1))));
        }
        for (int head = 0; owned == 0 && head < BLOCKS_PER_PAIR; head++) {
            resized.addHeads(chosen.get(head * (chosen.size() / BLOCKS_PER_PAIR)));
        }
        return Optional.of(resized.build());
    }

    /// Records may take half as much as the image, so that images cost at most twice the writing of records.
    private long wantedPairs(long leastPairs) {
        return Math.max(usualPairs(), leastPairs + leastPairs / 2 + 1);
    }

    /// @param kept blocks that must stay the journal's
    public Optional<JournalResized> shrinkage(long imageBytes, ExtentSet kept) {
        long pairs = wantedPairs(leastPairs(imageBytes));
        long excess = state.journalBlocks().blocks() - blocksFor(pairs);
        if (excess <= 0 || (pairs > usualPairs() && excess < blocksFor(pairs) / 3)) {
            return Optional.empty();
        }
        var released = extents(spare().filter(block -> !kept.contains(block, 1)).limit(excess));
        return released.isEmpty() ? Optional.empty() : Optional.of(JournalResized.newBuilder().addAllReleased(released).build());
    }

    /// The blocks of the next generation. Empty if the image does not fit.
    public List<BlockPair> next(long imageBytes) {
        var spare = spare().toList();
        long least = DeviceLog.pairsFor(imageBytes);
        int pairs = (int) Math.min(spare.size() / 2 + 1L, Math.max(least, state.journalBlocks().blocks() / BLOCKS_PER_PAIR));
        if (state.journalBlocks().isEmpty() || pairs < least) {
            return List.of();
        }
        var next = new ArrayList<BlockPair>();
        next.add(heads().stream().filter(head -> !current.contains(head)).findFirst().orElseThrow());
        // The highest ones, so that the lowest can be released.
        var used = spare.subList(spare.size() - 2 * (pairs - 1), spare.size());
        for (int i = 0; i < pairs - 1; i++) {
            next.add(new BlockPair(used.get(i), used.get(pairs - 1 + i)));
        }
        return Collections.unmodifiableList(next);
    }

    /// The two pairs at which generations begin, in turn.
    public List<BlockPair> heads() {
        var blocks = state.journalHeads();
        return blocks.isEmpty() ? List.of()
                : List.of(new BlockPair(blocks.get(0), blocks.get(1)), new BlockPair(blocks.get(2), blocks.get(3)));
    }

    /// Whether the state knows these blocks as a generation of its journal.
    public boolean owns(List<BlockPair> generation) {
        return heads().contains(generation.getFirst()) && generation.stream().flatMap(pair -> pair.copies().stream())
                .allMatch(block -> block >= 0 && state.journalBlocks().contains(block, 1));
    }

    /// The journal's blocks without the heads and the current generation, lowest first.
    private Stream<Long> spare() {
        var taken = new HashSet<>(state.journalHeads());
        current.forEach(pair -> taken.addAll(pair.copies()));
        return state.journalBlocks().toList().stream().flatMap(extent -> LongStream.range(extent.start(), extent.end()).boxed())
                .filter(block -> !taken.contains(block));
    }

    private static Stream<Long> downwards(Extent extent) {
        return LongStream.range(0, extent.count()).mapToObj(i -> extent.end() - 1 - i);
    }

    private static List<dev.cairn.proto.Extent> extents(Stream<Long> blocks) {
        var set = new ExtentSet();
        blocks.forEach(block -> set.add(block, 1));
        return Extent.messages(set.toList());
    }
}
