package dev.cairn.transaction.state;

import dev.cairn.proto.TotalCounts;
import dev.cairn.transaction.Total;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// The totals that have limits, as this mount knows them: what was committed when it heard of them last. What it has not committed itself
/// comes on top.
///
/// Machines do not know of each other's last seconds. So each looks before it begins to add, and commits when it has added an eighth of what
/// was left: the answer tells it more. Nobody is refused before all machines have committed.
///
/// One machine keeps a hard limit, except that writes under way at the same moment do not see each other. Each further machine that writes for
/// the same owner can exceed it by an eighth of what was left when it looked.
public final class KnownLimits {
    private static final int PARTS = 8;

    enum Answer {
        ROOM, FULL,
        /// What the server knows may be newer.
        LOOK_FIRST,
        COMMIT_FIRST,
        /// All machines have to.
        ALL_COMMIT_FIRST
    }

    private final Map<Total, TotalCounts> totals = new HashMap<>();     // asked by name only, never walked
    /// Heard of since the last tick; and of these, counted when all machines had committed.
    private final Set<Total> recent = new HashSet<>(), certain = new HashSet<>();
    private long setBy;

    /// The server's change of a limit that these include.
    public long setBy() {
        return setBy;
    }

    public void replace(long newSetBy, List<TotalCounts> all) {
        setBy = newSetBy;
        totals.clear();
        for (var total : all) totals.put(Total.of(total), total);
    }

    /// A commit has changed them.
    public void counted(List<TotalCounts> changed) {
        for (var total : changed) looked(Total.of(total), total, false);
    }

    /// @param found null when it has no limit any more
    /// @param all   all machines had committed
    public void looked(Total total, TotalCounts found, boolean all) {
        if (found == null) totals.remove(total);
        else totals.put(total, found);
        recent.add(total);
        if (all) certain.add(total);
    }

    /// Who is full asks again only so often: each time all machines commit.
    public void tick() {
        recent.clear();
        certain.clear();
    }

    boolean isEmpty() {
        return totals.isEmpty();
    }

    /// As it was committed; null when it has no limits.
    TotalCounts get(Total total) {
        return totals.get(total);
    }

    /// May so much be added?
    ///
    /// @param own what is not committed yet
    Answer ask(Total total, long ownFiles, long ownBlocks, long files, long blocks) {
        var known = totals.get(total);
        if (known == null) return Answer.ROOM;
        var limits = known.getLimits();
        var answer = within(total, limits.getHardFiles(), known.getCounts(Total.FILES), ownFiles, files);
        return answer != Answer.ROOM ? answer
                : within(total, limits.getHardBlocks(), total.size(known::getCounts), ownBlocks, blocks);
    }

    private Answer within(Total total, long hard, long committed, long own, long more) {
        if (hard == 0 || more <= 0) return Answer.ROOM;
        long left = hard - committed;
        if (own + more > left) return certain.contains(total) ? Answer.FULL : Answer.ALL_COMMIT_FIRST;
        if (own <= 0 && !recent.contains(total)) return Answer.LOOK_FIRST;
        return own > left / PARTS ? Answer.COMMIT_FIRST : Answer.ROOM;
    }
}
