package dev.cairn.replication.planner;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.RebuildForecast;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import dev.cairn.replication.planner.CompactionCandidates.Candidate;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// One look at how the used data lies in its chunks. It says which free chunks refills should spare, which chunks compaction should
/// empty, and whether a rebuild would fit. A chunk is **occupied** unless it is wholly free, and then needs all its room on the disks.
@NullMarked
public final class Occupancy {
    /// Bounds the message of a round.
    private static final int ROUND_CHUNKS_MAX = 4096;
    /// Moves beside snapshots leave this much of the volume free. At 5 %, a tier takes the volume for nearly full.
    private static final int FREE_PERCENT_MIN = 7;
    /// The room for a rebuild is low from here on.
    private static final int LOW_FROM_PERCENT = 90;

    /// @param round           the chunks to empty now
    /// @param draining        the chunks that become free when snapshots expire, if refills spare them
    /// @param rebuildGaps     the round must not fill these
    /// @param besideSnapshots the round's chunks are draining too
    /// @param blocked         lasting snapshots keep compaction from its goal
    public record Plan(List<Extent> round, List<Extent> draining, List<Extent> rebuildGaps, boolean besideSnapshots, boolean blocked) {
        public static final Plan NONE = of(List.of(), false);

        static Plan of(List<Extent> round, boolean blocked) {
            return new Plan(round, List.of(), List.of(), false, blocked);
        }
    }

    private final ChunkMap map;
    private final SpacePools pools;
    private final Spread spread;
    private final Predicate<Extent> mayMove;
    private final List<Chunk> occupied = new ArrayList<>();
    private final List<Chunk> free = new ArrayList<>();
    private final long totalBytes;
    private final long occupiedBytes;
    private final long usedBytes;
    private final long writersBytes;
    private final OptionalLong afterLossBytes;
    private final OptionalLong limitBytes;
    /// The sizes to which the occupied chunks should shrink, the smallest first.
    private final long[] goalsBytes;
    private final int lastingCount;
    /// By the number of snapshots whose blocks stay.
    private final Map<Integer, CompactionCandidates> candidates = new HashMap<>();

    /// @param spread       has a usable device
    /// @param mayMove      whether some mount could empty these blocks, if no snapshot has them
    /// @param lastingCount all snapshots but the oldest so many will expire
    public Occupancy(ChunkMap map, SpacePools pools, Spread spread, Predicate<Extent> mayMove, int lastingCount) {
        this.lastingCount = lastingCount;
        this.map = map;
        this.pools = pools;
        this.spread = spread;
        this.mayMove = mayMove;
        Piece.of(map, pools, spread, Role.DATA).forEach(piece -> (piece.free ? free : occupied).add(piece.chunk));
        occupiedBytes = occupied.stream().mapToLong(Chunk::bytes).sum();
        totalBytes = pools.placedDataBlocks() * Role.DATA.blockBytes();
        usedBytes = pools.usedDataBlocks(new Extent(0, pools.end(Role.DATA))) * Role.DATA.blockBytes();
        writersBytes = spread.dataCapacityBytes() / 100 * Spares.WRITERS_RESERVE_PERCENT;
        afterLossBytes = spread.layout(Role.DATA).fatalDisks() < 2 ? OptionalLong.empty()
                : RebuildRoom.capacityBytes(map.devices(), map.policy(), pools, 1);
        var besideMetadata = LongStream.of(0, MetadataDemand.expectedBlocks(pools))
                .map(blocks -> Math.max(blocks, pools.policy().metadataBlocks())).distinct()
                .map(blocks -> spread.dataCapacityBytes(blocks * Role.METADATA.blockBytes()));
        limitBytes = RebuildRoom.dataLimitBytes(map.devices(), map.policy(), pools);
        goalsBytes = Stream.of(besideMetadata, afterLossBytes.stream(), limitBytes.stream()).flatMapToLong(one -> one).sorted().toArray();
    }

    public List<Extent> freeChunks() {
        return free.stream().map(Chunk::blocks).toList();
    }

    /// The free chunks that the goals need, from the highest address down. While twice as many are free, writers may choose any.
    public List<Extent> neededFreeChunks() {
        long neededBytes = totalBytes - goalsBytes[0];
        return totalBytes - occupiedBytes > 2 * neededBytes ? List.of() : first(freeChunks().reversed(), neededBytes);
    }

    private static List<Extent> first(List<Extent> ranges, long bytesMin) {
        int count = 0;
        for (long bytes = 0; bytes < bytesMin && count < ranges.size(); count++) {
            bytes += bytes(ranges.get(count).count());
        }
        return ranges.subList(0, count);
    }

    private static long bytes(long blocks) {
        return blocks * Role.DATA.blockBytes();
    }

    private CompactionCandidates candidates(int snapshotCount) {
        // Two kinds of chunk are not worth emptying. The chunk at block 0 keeps its disk space even when it is empty. And moving
        // data out of a chunk with too few reachable copies would block the compaction until a disk returns.
        return candidates.computeIfAbsent(snapshotCount, _ -> new CompactionCandidates(occupied.stream()
                .filter(chunk -> chunk.blocks().start() > 0 && mayMove.test(chunk.blocks()) && Copy.areDecodable(map.copiesIn(chunk)))
                .toList(), pools, spread, snapshotCount, occupiedBytes - usedBytes - slackBytes()));
    }

    /// The chunks that are free as soon as their blocks have moved.
    private CompactionCandidates withoutSnapshots() {
        return candidates(pools.dataSnapshots().count());
    }

    /// The gaps that compaction leaves, so that programs and the moves themselves find blocks.
    private long slackBytes() {
        return writersBytes + MetadataDemand.mountCount(pools) * pools.policy().dataLowMark() * Role.DATA.blockBytes();
    }

    /// Whether the occupied chunks miss a goal. Only then does [#compactedBytes] matter.
    public boolean isCrowded() {
        return occupiedBytes > goalsBytes[0];
    }

    /// What the occupied chunks take after all compaction that waits for no snapshot.
    public long compactedBytes() {
        return occupiedBytes - withoutSnapshots().gainBytes();
    }

    private boolean fitsAfterExpiry(long bytes) {
        return occupiedBytes - candidates(lastingCount).gainBytes() <= bytes;
    }

    private boolean fitsInto(long bytes, Gaps.Length length) {
        return occupiedBytes <= bytes || !new Gaps(map, pools, spread, occupied, length).atLeast(occupiedBytes - bytes).isEmpty();
    }

    /// Whether a few long gaps or compaction can bring the occupied chunks down to this size, at the latest when snapshots expire.
    public boolean canShrinkTo(long bytes) {
        return fitsInto(bytes, Gaps.Length.LONG) || compactedBytes() <= bytes || fitsAfterExpiry(bytes);
    }

    /// Whether the volume can afford to store further blocks twice. The snapshots also keep the metadata that a move replaces.
    public boolean mayMoveBesideSnapshots() {
        return spareBytes() > 0;
    }

    /// The shares of the mounts do not count, because `df` on another machine does not show them as free.
    private long spareBytes() {
        return Placement.isMetadataScarce(pools) ? 0
                : bytes(pools.grantableDataBlocks() - pools.policy().dataBlocks() / 100 * FREE_PERCENT_MIN);
    }

    /// What compaction should do now. Nothing moves for a goal that cannot be reached.
    ///
    /// @param starved   the planner waits for room, so any free chunk helps
    /// @param lacksRoom some chunk in use cannot get its copies
    public Plan plan(boolean starved, boolean lacksRoom) {
        var atOnce = starved ? round(withoutSnapshots().first(writersBytes / 2)) : List.<Extent>of();
        var missed = LongStream.of(goalsBytes).filter(goal -> !fitsInto(goal, Gaps.Length.LONG)).max();
        if (missed.isEmpty()) {
            return Plan.of(atOnce, false);
        }
        long goalBytes = missed.getAsLong();
        boolean isUrgent = goalBytes >= spread.dataCapacityBytes(pools.policy().metadataBlocks() * Role.METADATA.blockBytes());
        boolean drains = compactedBytes() > goalBytes;
        // Draining costs free space, so only a rebuild that waits or the operator's reserve justifies it.
        boolean mayDrain = (isUrgent && lacksRoom) || limitBytes.orElse(Long.MAX_VALUE) <= goalBytes;
        if (drains && !(mayDrain && fitsAfterExpiry(goalBytes))) {
            return Plan.of(atOnce, (mayDrain || !map.policy().getReserveDeclined()) && !fitsAfterExpiry(goalBytes)
                    && occupiedBytes - candidates(0).gainBytes() <= goalBytes);
        }
        // The less urgent goals wait for repair.
        boolean waits = !isUrgent && map.missing().keySet().stream().anyMatch(map::isIn);
        // Each round walks over all files, so it does a little more than is needed.
        var wanted = (drains ? candidates(lastingCount) : withoutSnapshots()).first(occupiedBytes - goalBytes + writersBytes / 2);
        var gaps = (isUrgent && lacksRoom) || !atOnce.isEmpty() || afterLossBytes.isEmpty() ? new ExtentSet() : rebuildGaps();
        var chosen = gaps.isEmpty() ? wanted : sparing(gaps, wanted);
        if (!drains) {
            return new Plan(waits ? atOnce : round(chosen), List.of(), gaps.toList(), false, false);
        }
        chosen = CompactionCandidates.affordable(chosen, Candidate::liveBytes, budgetBytes(wanted));
        boolean moves = !waits && atOnce.isEmpty() && mayMoveBesideSnapshots();
        var draining = Stream.concat(chosen.stream(), wanted.stream().filter(one -> isMostlyDrained(one.chunk())))
                .map(one -> one.chunk().blocks()).distinct().toList();
        return new Plan(moves ? round(chosen) : atOnce, draining, gaps.toList(), moves, false);
    }

    /// The longest gaps, as far as the rebuild of some disk would fit only because of them. Moves would fill exactly those first.
    private ExtentSet rebuildGaps() {
        long[] lackingBytes = RebuildRoom.capacitiesBytesMax(map.devices(), map.policy(), pools).map(room -> occupiedBytes - room)
                .toArray();
        long marginBytes = spread.chunkBytes() * spread.layout(Role.DATA).k();
        var found = new Gaps(map, pools, spread, occupied, Gaps.Length.ANY)
                .towards(LongStream.of(lackingBytes).max().orElse(0) + marginBytes);
        long neededBytes = LongStream.of(lackingBytes).filter(lack -> lack <= bytes(found.blocks())).max().orElse(-marginBytes);
        return new ExtentSet(first(found.toList().stream().sorted(Comparator.comparingLong(gap -> -gap.count())).toList(),
                neededBytes + marginBytes));
    }

    /// The chunks whose blocks the other gaps hold. Each also takes its own gaps away from the moves.
    private List<Candidate> sparing(ExtentSet gaps, List<Candidate> wanted) {
        return CompactionCandidates.affordable(wanted, one -> one.chunk().bytes() - one.keptBytes()
                - bytes(gaps.blocksWithin(one.chunk().blocks().start(), one.chunk().blocks().end())),
                bytes(pools.dataFree().blocks() - gaps.blocks()) - (totalBytes - occupiedBytes) - writersBytes);
    }

    /// How much more may be stored twice: in all, half of the room that would be free otherwise. Earlier rounds may have worked on
    /// chunks that are not wanted now, as when a damaged file has stayed there.
    private long budgetBytes(List<Candidate> wanted) {
        long twiceBlocks = Stream.concat(wanted.stream().map(Candidate::chunk),
                occupied.stream().filter(this::isMostlyDrained)).distinct().mapToLong(this::keptBlocks).sum();
        return Math.min(spareBytes(), (bytes(pools.policy().dataBlocks() - twiceBlocks) - usedBytes) / 2);
    }

    private boolean isMostlyDrained(Chunk chunk) {
        return 2 * keptBlocks(chunk) > pools.usedDataBlocks(chunk.blocks());
    }

    private long keptBlocks(Chunk chunk) {
        return pools.dataSnapshots().kept().blocksWithin(chunk.blocks().start(), chunk.blocks().end());
    }

    private static List<Extent> round(List<Candidate> chosen) {
        return chosen.stream().filter(one -> !one.drained()).limit(ROUND_CHUNKS_MAX).map(one -> one.chunk().blocks()).toList();
    }

    /// Asks what [Placement] will ask when the disk has died.
    public RebuildForecast forecast() {
        var forecast = RebuildForecast.newBuilder();
        var layout = spread.layout(Role.DATA);
        if (layout.fatalDisks() < 2 || occupied.stream().anyMatch(chunk -> chunk.hasOtherCodeThan(layout.k()))) {
            return forecast.build();
        }
        if (afterLossBytes.isEmpty()) {
            return forecast.setVerdict(RebuildForecast.Verdict.NEEDS_DEVICE).build();
        }
        long roomBytes = afterLossBytes.getAsLong();
        long excessBytes = usedBytes + slackBytes() - roomBytes;
        if (totalBytes > roomBytes && excessBytes > 0) {
            forecast.setVerdict(beyondMargins()).setExcessBytes(excessBytes);
        } else if (fitsInto(roomBytes, Gaps.Length.LONG)) {
            forecast.setVerdict(RebuildForecast.Verdict.FITS);
        } else if (compactedBytes() <= roomBytes) {
            forecast.setVerdict(RebuildForecast.Verdict.AFTER_COMPACTION);
        } else {
            forecast.setVerdict(beyondMargins()).setExcessBytes(compactedBytes() - roomBytes);
        }
        if (totalBytes > roomBytes && isLow(roomBytes, forecast.getExcessBytes() > 0)) {
            forecast.setRoomLow(true).setReservable(canShrinkTo(roomBytes));
        }
        return forecast.build();
    }

    /// Whether it is time to choose a reserve. Beside snapshots, gaps cannot be turned into room at short notice.
    private boolean isLow(long roomBytes, boolean exceeded) {
        if (usedBytes < totalBytes / 4) {
            // Where one disk has most of the room, a nearly empty volume needs no advice to reserve that disk.
            return exceeded && roomBytes > totalBytes / 2;
        }
        long markBytes = roomBytes / 100 * LOW_FROM_PERCENT;
        return exceeded || usedBytes > markBytes || (pools.dataSnapshots().count() > 0 && !fitsInto(markBytes, Gaps.Length.LONG));
    }

    /// The verdict for a rebuild that is not sure to fit at normal speed. It denies the room only if the best case lacks it.
    private RebuildForecast.Verdict beyondMargins() {
        long roomBytes = RebuildRoom.capacitiesBytesMax(map.devices(), map.policy(), pools).min().orElse(0);
        if (usedBytes > roomBytes) {
            // The blocks that compaction has stored twice are no reason to delete files.
            return fitsAfterExpiry(roomBytes) ? RebuildForecast.Verdict.SCATTERED : RebuildForecast.Verdict.LACKS_ROOM;
        }
        // At best the mounts return their shares, and every chunk that can move is emptied.
        long heldBytes = totalBytes - usedBytes - pools.dataFree().blocks() * Role.DATA.blockBytes();
        return fitsInto(roomBytes + heldBytes + withoutSnapshots().movableBytes, Gaps.Length.ANY) ? RebuildForecast.Verdict.TIGHT
                : RebuildForecast.Verdict.SCATTERED;
    }
}
