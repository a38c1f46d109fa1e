package dev.cairn.quorum.server.replication;

import dev.cairn.allocator.ExtentSet;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.Extent;
import dev.cairn.proto.CompactionRound;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.FollowMap;
import dev.cairn.proto.MapFollowed;
import dev.cairn.proto.RebuildForecast;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.quorum.server.decision.BackgroundWorkers;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.server.decision.WithheldBlocks;
import dev.cairn.quorum.state.ServerState;
import dev.cairn.replication.planner.Occupancy;
import dev.cairn.replication.planner.Spread;
import dev.cairn.transaction.SnapshotKind;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongPredicate;
import java.util.function.LongSupplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.NullMarked;

/// Keeps whole chunks free for rebuilds and metadata: it withholds them from refills, and has a mount empty further ones in rounds.
/// All its state is soft. docs/design/compaction.md has the rules.
@NullMarked
final class CompactionDesk {
    private static final int SURVEY_TICKS_MIN = 4;
    private static final int CHUNKS_PER_TICK = 200;
    /// The last moves are committed, and their former blocks returned, within half a minute.
    private static final int RETURN_TICKS = 60;
    /// From a minute to a day.
    private static final long RETRY_TICKS_MIN = 120;
    private static final long RETRY_TICKS_MAX = 172_800;

    private final ServerState state;
    private final LongSupplier unixSeconds;
    /// By rid, whether the mount can be a worker.
    private final Map<Long, Boolean> able = new TreeMap<>();
    /// The ranges of the present round, each with the blocks that were not free at its start.
    private final Map<Extent, Long> takenAtStart = new LinkedHashMap<>();
    /// A round has got no block out of these, as when a file is damaged or an older mount holds a block.
    private ExtentSet stuck = new ExtentSet();
    private List<Long> workers = List.of();
    private long retryTicks = RETRY_TICKS_MIN;
    private long retryAtTick;
    private long ticks;
    private long surveyAtTick;
    private long endAtTick = Long.MAX_VALUE;
    private long roundCount;
    private int failedRounds;
    private List<Object> surveyedSituation = List.of();
    private List<Object> surveyedUsage = List.of();
    private RebuildForecast forecast = RebuildForecast.getDefaultInstance();
    private long compactedBytes = Long.MAX_VALUE;
    private long leftBytes;
    private Occupancy.Plan plan = Occupancy.Plan.NONE;
    private List<String> blockingSnapshots = List.of();
    private String awaitedSnapshot = "";

    CompactionDesk(ServerState state, LongSupplier unixSeconds) {
        this.state = state;
        this.unixSeconds = unixSeconds;
    }

    void heard(DecisionDraft draft, long rid, FollowMap follow, MapFollowed.Builder answer) {
        able.put(rid, follow.getCompacts());
        var round = draft.dataChoice.withheld.round();
        if (round.getId() != follow.getKnownRound()) {
            answer.setRound(round);
        }
        if (round.getWorkerRid() == rid && round.getId() == follow.getFinishedRound()) {
            endAtTick = Math.min(endAtTick, ticks + RETURN_TICKS);
        }
    }

    /// A mount that falls silent loses its round.
    void retainWorkers(LongPredicate works) {
        able.keySet().retainAll(state.mounts().keySet());
        workers = new BackgroundWorkers(state, works.and(rid -> able.getOrDefault(rid, false))).all();
    }

    /// See [Occupancy#compactedBytes].
    long compactedBytes() {
        return compactedBytes;
    }

    /// A volume without mounts is about to get one, and rebuilds nothing before that.
    Occupancy survey(Spread spread) {
        boolean hasWorker = !workers.isEmpty() || state.writers().isEmpty();
        var lasting = lastingSnapshots();
        int lastingCount = lasting.isEmpty() ? 0 : state.snapshots().all().toList().indexOf(lasting.getLast()) + 1;
        return new Occupancy(state.chunks(), state.pools(), spread, blocks -> hasWorker && !stuck.overlaps(blocks), lastingCount);
    }

    /// Draining waits for weeks at most, so a snapshot that the schedule keeps for months counts as lasting too.
    private List<SnapshotInfo> lastingSnapshots() {
        var all = state.snapshots().list();
        return all.getSnapshotsList().stream().filter(one -> !SnapshotKind.goesSoon(one, all, unixSeconds.getAsLong())).toList();
    }

    void describe(CopiesReport.Builder report) {
        if (state.chunks().hasOwnedDevices()) {
            report.setForecast(forecast).setCompactionBytesLeft(leftBytes).addAllBlockingSnapshots(blockingSnapshots)
                    .setAwaitedSnapshot(awaitedSnapshot);
        }
    }

    /// @param devices see [PlacementDesk#situation]
    /// @param starved see [Occupancy#plan], also for `lacksRoom`
    /// @return whether it has looked at every chunk
    boolean tick(DecisionDraft draft, List<Object> devices, boolean starved, boolean lacksRoom) {
        ticks++;
        var map = state.chunks();
        var pools = state.pools();
        var withheld = draft.dataChoice.withheld;
        var situation = List.<Object>of(devices, workers, lacksRoom);
        boolean changed = !situation.equals(surveyedSituation);
        if (!changed && ticks < surveyAtTick) {
            return false;
        }
        if (changed || ticks >= retryAtTick) {
            stuck = new ExtentSet();
        }
        var usage = List.<Object>of(pools.report(0, 0), state.snapshots().lastNr(), map.chunkCount(), stuck.blocks(), starved,
                lastingSnapshots().size(), map.missing().keySet().stream().anyMatch(map::isIn));
        if (!changed && takenAtStart.isEmpty() && usage.equals(surveyedUsage)) {
            return false;
        }
        surveyedSituation = situation;
        surveyedUsage = usage;
        surveyAtTick = ticks + SURVEY_TICKS_MIN + map.chunkCount() / CHUNKS_PER_TICK;
        var spread = new Spread(map.devices(), map.policy(), unixSeconds.getAsLong());
        boolean lackedBlocks = !takenAtStart.isEmpty() && !withheld.hasRound() && !withheld.isOvertakenBySnapshot();
        if (changed || !withheld.hasRound() || isRoundOver()) {
            endRound(withheld, !changed && withheld.hasRound());
        }
        if (lackedBlocks || endAtTick != Long.MAX_VALUE) {
            // The gaps that the next round needs, or the worker's last freed blocks, would otherwise wait for their discards.
            draft.askBack(0, false, true);
        }
        if (spread.usableDrives() == 0) {
            forecast = RebuildForecast.getDefaultInstance();
            return false;
        }
        var occupancy = survey(spread);
        forecast = occupancy.forecast();
        compactedBytes = occupancy.isCrowded() ? occupancy.compactedBytes() : Long.MAX_VALUE;
        if (plan.besideSnapshots() && !occupancy.mayMoveBesideSnapshots()) {
            endRound(withheld, false);
        }
        // A device that is out for a moment would miss all the moves.
        if (!withheld.hasRound() && !workers.isEmpty() && spread.isAllIn()) {
            plan = occupancy.plan(starved, lacksRoom);
            beginRound(withheld, plan.round());
        }
        withheld.withhold(withheld.hasRound() ? occupancy.freeChunks() : occupancy.neededFreeChunks(), plan.draining(),
                withheld.hasRound() ? plan.rebuildGaps() : List.of());
        nameSnapshots(withheld.hasRound() && plan.besideSnapshots());
        noteDraining();
        leftBytes = takenAtStart.keySet().stream().mapToLong(this::takenBlocks).sum() * Role.DATA.blockBytes();
        return true;
    }

    private void nameSnapshots(boolean movesBesideThem) {
        blockingSnapshots = plan.blocked() ? lastingSnapshots().reversed().stream().map(SnapshotInfo::getName).toList() : List.of();
        var all = state.snapshots().all().toList();
        var blocks = state.pools().dataSnapshots();
        awaitedSnapshot = IntStream.iterate(all.size() - 1, index -> index >= 0, index -> index - 1)
                .filter(index -> movesBesideThem || plan.draining().stream().anyMatch(range -> blocks.isLastToKeep(index, range)))
                .mapToObj(index -> all.get(index).getName()).findFirst().orElse("");
    }

    /// Newer snapshots than the awaited one have the moved blocks in their new places.
    private void noteDraining() {
        var awaited = state.snapshots().named(awaitedSnapshot);
        if (awaited.isEmpty()) {
            state.borrowed.noteNoDraining();
            return;
        }
        var all = state.snapshots().list();
        long now = unixSeconds.getAsLong();
        long untilSeconds = all.getSnapshotsList().stream()
                .filter(one -> one.getNr() <= awaited.get().getNr() && SnapshotKind.goesSoon(one, all, now))
                .mapToLong(one -> SnapshotKind.goneBySeconds(one, all, now).orElseThrow()).max().orElse(now);
        var kept = state.pools().dataSnapshots().kept();
        long drainingBlocks = plan.draining().stream().mapToLong(range -> kept.blocksWithin(range.start(), range.end())).sum();
        state.borrowed.noteDraining(kept.blocks() - drainingBlocks, untilSeconds);
    }

    /// Those of live files or in a share. An emptied range may have given up its place already.
    private long takenBlocks(Extent range) {
        var pools = state.pools();
        return range.count() - pools.freeBlocks(Role.DATA, range) - pools.unplaced(Role.DATA).blocksWithin(range.start(), range.end())
                - pools.dataSnapshots().kept().blocksWithin(range.start(), range.end());
    }

    private boolean isRoundOver() {
        return ticks >= endAtTick || takenAtStart.keySet().stream().allMatch(range -> takenBlocks(range) == 0);
    }

    private void beginRound(WithheldBlocks withheld, List<Extent> ranges) {
        if (!ranges.isEmpty()) {
            ranges.forEach(range -> takenAtStart.put(range, takenBlocks(range)));
            roundCount++;
            withheld.beginRound(CompactionRound.newBuilder().setId((state.term() << Integer.SIZE) + roundCount)
                    .addAllBlocks(Extent.messages(ranges)).setWorkerRid(workers.get(failedRounds % workers.size())).build());
        }
    }

    /// @param judged the round has had its chance, so the ranges without progress rest for a while
    private void endRound(WithheldBlocks withheld, boolean judged) {
        var unmoved = takenAtStart.entrySet().stream().filter(range -> takenBlocks(range.getKey()) >= range.getValue()).toList();
        if (judged && !unmoved.isEmpty()) {
            unmoved.forEach(range -> stuck.include(range.getKey()));
            failedRounds++;
            retryAtTick = ticks + retryTicks;
            retryTicks = Math.min(2 * retryTicks, RETRY_TICKS_MAX);
        } else if (!takenAtStart.isEmpty() && stuck.isEmpty()) {
            retryTicks = RETRY_TICKS_MIN;
        }
        takenAtStart.clear();
        endAtTick = Long.MAX_VALUE;
        withheld.endRound();
    }
}
