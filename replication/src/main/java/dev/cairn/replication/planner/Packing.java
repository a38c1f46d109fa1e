package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.Code;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.NullMarked;

/// Makes room for metadata out of gaps that are shorter than a block of metadata, during one step of [Placement]. The gaps of a chunk
/// give up their places, and the blocks at its end move there, on the same devices. No address changes, so snapshots do not notice.
///
///     before   AA..BB..CC..DD..
///     after    AACCBBDD            the second half is free when the new copies are verified
///
/// The new copies may take the places of the gaps in the same step, because they begin as missing, and nobody fills a copy before
/// that version is settled. Each gap costs up to two entries of the map, so this is the last resort.
@NullMarked
final class Packing {
    /// Of the gaps in a chunk, it takes the longest among so many.
    private static final int LOOKS_MAX = 4 * Gaps.COUNT_MAX;
    /// Less room may not hold one aligned block of metadata.
    private static final int GAIN_UNITS_MIN = 2;

    private record Candidate(Chunk chunk, long freeBlocks) {}

    private Packing() {}

    /// @param chunks of data, in use and with exactly the right copies
    static void pack(StepDraft draft, SpacePools pools, List<Chunk> chunks, long wantedBytes) {
        long blocksLeft = Math.min(wantedBytes / Role.DATA.blockBytes(), pools.dataFree().blocks() / 4);
        long gapsLeft = Gaps.countMax(draft.map);
        long looksLeft = 16L * LOOKS_MAX;
        var emptiestFirst = chunks.stream().map(chunk -> new Candidate(chunk, pools.freeBlocks(Role.DATA, chunk.blocks())))
                .sorted(Comparator.comparingLong(one -> -one.freeBlocks)).map(Candidate::chunk).toList();
        for (var chunk : emptiestFirst) {
            if (blocksLeft <= 0 || gapsLeft <= 0 || looksLeft <= 0) {
                return;
            }
            var seen = pools.dataFree().within(chunk.blocks().start(), chunk.blocks().end(), LOOKS_MAX);
            looksLeft -= seen.size();
            var gaps = new ExtentSet(Code.wholeSectors(chunk.widestK(), seen).stream()
                    .sorted(Comparator.comparingLong(gap -> -gap.count())).limit(gapsLeft).toList());
            // The last free blocks stay, because overwrites need them.
            if (gaps.blocks() >= Room.blocks(Role.DATA, (long) GAIN_UNITS_MIN * chunk.widestK())
                    && gaps.blocks() <= pools.dataFree().blocks() / 2) {
                blocksLeft -= gaps.blocks();
                gapsLeft -= gaps.extents();
                pack(draft, chunk, gaps);
            }
        }
    }

    private static void pack(StepDraft draft, Chunk chunk, ExtentSet gaps) {
        gaps.toList().forEach(gap -> draft.unplace(new Piece(chunk.part(gap.start(), gap.end()), true)));
        // The gaps before this tail have exactly as many blocks as the tail has outside its own gaps.
        var tail = new Extent(gaps.end() - gaps.blocks(), gaps.blocks());
        var targets = new ExtentSet(gaps.toList());
        for (var moving : gaps.outside(tail)) {
            long start = moving.start();
            for (var target : targets.takeLowest(moving.count())) {
                draft.shiftCopies(new Piece(chunk.part(start, start + target.count()), false), target.start() - start);
                start += target.count();
            }
        }
        draft.waitsForRoom = true;
    }
}
