package dev.cairn.transaction;

import dev.cairn.proto.LockUse;
import dev.cairn.proto.MountActivity;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// The bounds of one mount's answer to `cairn top`. The mount keeps them, and the server ignores an answer that does not.
@NullMarked
public final class ActivityLimits {
    /// Of each list: programs, locks, and the users of deleted files.
    public static final int ROWS_MAX = 64;
    public static final int INOS_MAX = 256;
    public static final int ANSWER_BYTES_MAX = 24 << 10;

    private ActivityLimits() {}

    public static boolean admit(MountActivity answer) {
        return answer.getSerializedSize() <= ANSWER_BYTES_MAX && answer.getHeldInosCount() <= INOS_MAX
                && answer.getProgramsCount() <= ROWS_MAX && answer.getLocksCount() <= ROWS_MAX && answer.getDeletedCount() <= ROWS_MAX;
    }

    /// Fills in the locks that fit, those of awaited files first. Holders and waiters take turns, so a crowd of one kind hides neither.
    public static void setLocks(MountActivity.Builder answer, List<LockUse> locks, Collection<Long> awaitedInos) {
        var awaited = new HashSet<>(awaitedInos);
        locks.stream().filter(LockUse::hasWaitedMillis).forEach(lock -> awaited.add(lock.getIno()));
        var counts = new HashMap<Map.Entry<Long, Boolean>, Integer>();
        var ranked = new ArrayList<Map.Entry<Integer, LockUse>>();
        for (var lock : locks) {
            int turn = counts.merge(Map.entry(lock.getIno(), lock.hasWaitedMillis()), 1, Integer::sum);
            ranked.add(Map.entry(turn + (awaited.contains(lock.getIno()) ? 0 : locks.size()), lock));
        }
        ranked.stream().sorted(Map.Entry.comparingByKey()).limit(ROWS_MAX).forEach(entry -> answer.addLocks(entry.getValue()));
        answer.setOmittedLocks(locks.size() - answer.getLocksCount());
    }
}
