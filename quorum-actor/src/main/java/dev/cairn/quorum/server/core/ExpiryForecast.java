package dev.cairn.quorum.server.core;

import dev.cairn.allocator.SpacePools;
import dev.cairn.proto.CountFreed;
import dev.cairn.proto.FreedCounted;
import dev.cairn.proto.GuardReport;
import dev.cairn.quorum.state.GuardRules;
import dev.cairn.quorum.state.ServerState;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.NavigableMap;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;

/// Counts how much data returns on which day, as the snapshots expire. A block returns with the last of the snapshots that have it, and
/// those need not expire in their order. Each tick counts a few pages.
@NullMarked
final class ExpiryForecast {
    static final long NEVER = Long.MAX_VALUE;
    private static final int DAYS_MAX = 31;
    private static final int PAGES_PER_TICK = 4;
    /// The count rests for so many ticks, and for so many more for each tick of work.
    private static final int REST_TICKS_MIN = 10;
    private static final int REST_TICKS_PER_TICK = 9;

    /// Counts the blocks that `nr` is the last to have, and that no snapshot before `oldestNr` has. The steps of one snapshot go ever
    /// further back, and what each adds to the one before returns on its `day`.
    private record Step(int nr, int oldestNr, long day, boolean isFirst) {}

    private final ServerState state;
    private final Deque<Step> steps = new ArrayDeque<>();
    private final SortedMap<Long, Long> blocksByDay = new TreeMap<>();
    private long nextBlock;
    private long stepBlocks;
    private long earlierBlocks;
    private long restTicks;
    private List<GuardReport.Returning> returning = List.of();

    ExpiryForecast(ServerState state) {
        this.state = state;
    }

    /// The result of the last complete count.
    List<GuardReport.Returning> returning() {
        return returning;
    }

    /// @param goneSeconds when each snapshot goes, by number; or [#NEVER]
    void tick(Supplier<NavigableMap<Integer, Long>> goneSeconds) {
        if (steps.isEmpty()) {
            if (restTicks-- > 0) {
                return;
            }
            restTicks = REST_TICKS_MIN;
            plan(goneSeconds.get());
        }
        for (int page = 0; page < PAGES_PER_TICK && !steps.isEmpty(); page++) {
            countPage(steps.getFirst());
        }
        if (steps.isEmpty()) {
            returning = blocksByDay.entrySet().stream().filter(day -> day.getValue() > 0).limit(DAYS_MAX)
                    .map(day -> GuardReport.Returning.newBuilder().setDaySeconds(day.getKey() * GuardRules.DAY_SECONDS)
                            .setBytes(day.getValue() * SpacePools.DATA_BLOCK_BYTES).build()).toList();
            blocksByDay.clear();
        } else {
            restTicks += REST_TICKS_PER_TICK;
        }
    }

    private void plan(NavigableMap<Integer, Long> goneSeconds) {
        for (int nr : goneSeconds.keySet()) {
            long latestDay = Long.MIN_VALUE;
            for (var older : goneSeconds.headMap(nr, true).reversed().entrySet()) {
                if (older.getValue() == NEVER) {
                    break;
                }
                long day = Math.floorDiv(older.getValue(), GuardRules.DAY_SECONDS);
                boolean isFirst = day > latestDay ? older.getKey() == nr : steps.removeLast().isFirst;
                latestDay = Math.max(latestDay, day);
                steps.addLast(new Step(nr, older.getKey(), latestDay, isFirst));
            }
        }
    }

    private void countPage(Step step) {
        var page = state.snapshots().numbered(step.nr).isEmpty() ? FreedCounted.getDefaultInstance()
                : state.snapshots().countFreed(step.nr,
                        CountFreed.newBuilder().setOldestNr(step.oldestNr).setFirstBlock(nextBlock).build());
        stepBlocks += page.getDataBlocks();
        nextBlock = page.getNextBlock();
        if (nextBlock == 0) {
            blocksByDay.merge(step.day, Math.max(0, stepBlocks - (step.isFirst ? 0 : earlierBlocks)), Long::sum);
            earlierBlocks = stepBlocks;
            stepBlocks = 0;
            steps.removeFirst();
        }
    }
}
