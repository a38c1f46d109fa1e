package dev.cairn.replication.planner;

import dev.cairn.allocator.HolderId;
import dev.cairn.allocator.SpacePools;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.RebuildForecast;
import dev.cairn.replication.map.Chunk;
import dev.cairn.replication.map.ChunkMap;
import dev.cairn.replication.map.Copy;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Predicate;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// One look at how the used data lies in its chunks. It says which free chunks refills should spare, which chunks compaction should
/// empty, and whether a rebuild would fit. A chunk is **occupied** unless it is wholly free, and then needs all its room on the disks.
@NullMarked
public final class Occupancy {
    /// Bounds the message of a round.
    private static final int ROUND_CHUNKS_MAX = 4096;

    private record Candidate(Chunk chunk, long usedBytes, boolean degraded) {}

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
    /// The sizes to which the occupied chunks should shrink, the smallest first.
    private final long[] goalsBytes;
    private @Nullable List<Candidate> movable;

    /// @param spread  has a usable device
    /// @param mayMove whether some mount could empty these blocks, if no snapshot has them
    public Occupancy(ChunkMap map, SpacePools pools, Spread spread, Predicate<Extent> mayMove) {
        this.map = map;
        this.pools = pools;
        this.spread = spread;
        this.mayMove = mayMove;
        Piece.of(map, pools, spread, Role.DATA).forEach(piece -> (piece.free ? free : occupied).add(piece.chunk));
        occupiedBytes = occupied.stream().mapToLong(Chunk::bytes).sum();
        totalBytes = pools.policy().dataBlocks() * Role.DATA.blockBytes();
        usedBytes = pools.usedDataBlocks(new Extent(0, pools.end(Role.DATA))) * Role.DATA.blockBytes();
        writersBytes = spread.dataCapacityBytes() / 100 * Spares.WRITERS_RESERVE_PERCENT;
        afterLossBytes = spread.layout(Role.DATA).fatalDisks() < 2 ? OptionalLong.empty()
                : RebuildRoom.capacityBytes(map.devices(), map.policy(), pools, 1);
        // Metadata grows when a third is in use, and its room is made from a quarter on.
        var besideMetadata = LongStream.of(0, 4 * pools.metadataUsedBlocks())
                .map(blocks -> Math.max(blocks, pools.policy().metadataBlocks())).distinct()
                .map(blocks -> spread.dataCapacityBytes(blocks * Role.METADATA.blockBytes()));
        goalsBytes = Stream.of(besideMetadata, afterLossBytes.stream(),
                RebuildRoom.dataLimitBytes(map.devices(), map.policy(), pools).stream()).flatMapToLong(goals -> goals).sorted().toArray();
    }

    public List<Extent> freeChunks() {
        return free.stream().map(Chunk::blocks).toList();
    }

    /// The free chunks that the goals need, from the highest address down. While twice as many are free, writers may choose any.
    public List<Extent> neededFreeChunks() {
        long neededBytes = totalBytes - goalsBytes[0];
        return totalBytes - occupiedBytes > 2 * neededBytes ? List.of() : first(free.reversed(), neededBytes);
    }

    private static List<Extent> first(List<Chunk> chunks, long bytesMin) {
        var taken = new ArrayList<Extent>();
        for (long bytes = 0; bytes < bytesMin && taken.size() < chunks.size(); ) {
            var next = chunks.get(taken.size());
            taken.add(next.blocks());
            bytes += next.bytes();
        }
        return taken;
    }

    /// The chunks whose blocks can all move. Degraded ones come first, because an empty chunk needs no rebuild, and then the emptiest.
    private List<Candidate> movable() {
        if (movable == null) {
            var all = new ArrayList<Candidate>();
            for (var chunk : occupied) {
                // The first chunk never gives up its place, and a read of an unreachable one would wait.
                if (chunk.blocks().start() > 0 && mayMove.test(chunk.blocks())
                        && Copy.areDecodable(map.copiesIn(chunk))) {
                    long used = pools.usedDataBlocks(chunk.blocks());
                    if (pools.dataSnapshots().hasNoneOf(chunk.blocks(), used)) {
                        boolean degraded = chunk.staying().stream().filter(spread::isUsable).count() < spread.copies(Role.DATA);
                        all.add(new Candidate(chunk, used * Role.DATA.blockBytes(), degraded));
                    }
                }
            }
            all.sort(Comparator.<Candidate, Boolean>comparing(one -> !one.degraded)
                    .thenComparingDouble(one -> (double) one.usedBytes / one.chunk.bytes()));
            movable = all;
        }
        return movable;
    }

    /// Those of them whose blocks the gaps of the others hold.
    private List<Candidate> candidates() {
        var candidates = new ArrayList<Candidate>();
        long gapBytes = occupiedBytes - usedBytes - slackBytes();
        for (var one : movable()) {
            if (one.chunk.bytes() <= gapBytes) {
                gapBytes -= one.chunk.bytes();
                candidates.add(one);
            }
        }
        return candidates;
    }

    /// The gaps that compaction leaves, so that programs and the moves themselves find blocks.
    private long slackBytes() {
        long mounts = pools.holders().stream().filter(holder -> holder.kind() == HolderId.Kind.MOUNT).count();
        return writersBytes + mounts * pools.policy().dataLowMark() * Role.DATA.blockBytes();
    }

    /// Whether the occupied chunks miss a goal. Only then does [#compactedBytes] matter.
    public boolean isCrowded() {
        return occupiedBytes > goalsBytes[0];
    }

    /// What the occupied chunks take after all compaction that is possible.
    public long compactedBytes() {
        return occupiedBytes - candidates().stream().mapToLong(one -> one.chunk.bytes()).sum();
    }

    private boolean fitsInto(long bytes, long gapsMax) {
        return occupiedBytes <= bytes || !new Gaps(map, pools, spread, occupied, gapsMax).atLeast(occupiedBytes - bytes).isEmpty();
    }

    /// Whether compaction or a few long gaps can bring the occupied chunks down to this size.
    public boolean canShrinkTo(long bytes) {
        return fitsInto(bytes, Gaps.FEW) || compactedBytes() <= bytes;
    }

    /// The chunks to empty now. Nothing moves for a goal that cannot be reached.
    ///
    /// @param starved the planner waits for room, so any free chunk helps
    public List<Extent> nextRound(boolean starved) {
        long wantedBytes = starved ? writersBytes / 2 : 0;
        // The most urgent goal comes first, and the others wait for repair.
        boolean repairs = map.missing().keySet().stream().anyMatch(map::isIn);
        var missed = LongStream.of(goalsBytes).skip(repairs ? goalsBytes.length - 1 : 0).filter(goal -> !fitsInto(goal, Gaps.FEW)).max();
        if (missed.isPresent() && compactedBytes() <= missed.getAsLong()) {
            // Each round walks over all files, so it does a little more than is needed.
            wantedBytes = occupiedBytes - missed.getAsLong() + writersBytes / 2;
        }
        return wantedBytes == 0 ? List.of()
                : first(candidates().stream().limit(ROUND_CHUNKS_MAX).map(Candidate::chunk).toList(), wantedBytes);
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
        } else if (fitsInto(roomBytes, Gaps.FEW)) {
            forecast.setVerdict(RebuildForecast.Verdict.FITS);
        } else if (compactedBytes() <= roomBytes) {
            forecast.setVerdict(RebuildForecast.Verdict.AFTER_COMPACTION);
        } else if (fitsInto(roomBytes, Long.MAX_VALUE)) {
            forecast.setVerdict(RebuildForecast.Verdict.FITS);
        } else {
            forecast.setVerdict(beyondMargins()).setExcessBytes(compactedBytes() - roomBytes);
        }
        return forecast.build();
    }

    /// The verdict for a rebuild that is not sure to fit. It denies the room only if the best case lacks it.
    private RebuildForecast.Verdict beyondMargins() {
        long roomBytes = RebuildRoom.capacityBytesMax(map.devices(), map.policy(), pools);
        if (usedBytes > roomBytes) {
            return RebuildForecast.Verdict.LACKS_ROOM;
        }
        // At best the mounts return their shares, and every chunk that can move is emptied.
        long heldBytes = totalBytes - usedBytes - pools.dataFree().blocks() * Role.DATA.blockBytes();
        long movableBytes = movable().stream().mapToLong(one -> one.chunk.bytes()).sum();
        return fitsInto(roomBytes + heldBytes + movableBytes, Long.MAX_VALUE) ? RebuildForecast.Verdict.TIGHT
                : RebuildForecast.Verdict.SCATTERED;
    }
}
