package dev.cairn.fuse.calls;

import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// Bounds what one writer lends as stand-ins. All writers together lend a quarter of the free space, and each one loan more, so that a
/// nearly full volume can still be read. A key gets half of what the other keys leave. Safe for many threads.
@NullMarked
final class LoanBudget {
    static final int LOANS_OF_KEY_MAX = 64;
    static final int PART_OF_FREE_SPACE = 4;

    private record Lent(int loans, long blocks) {}

    private static final Lent NOTHING = new Lent(0, 0);

    /// By the first rid of a key.
    private final Map<Long, Lent> byKey = new HashMap<>();
    private long allBlocks;

    /// Begins a loan that has no blocks yet. After true, [#end] must follow.
    synchronized boolean begin(long firstRid) {
        boolean fits = byKey.getOrDefault(firstRid, NOTHING).loans < LOANS_OF_KEY_MAX;
        if (fits) {
            add(firstRid, 1, 0);
        }
        return fits;
    }

    /// Gives a loan its blocks. They count before an agent has staged them, because the free space does not show them until then.
    synchronized boolean reserve(long firstRid, long blocks, long freeBlocks, int lenders) {
        boolean fits = allBlocks + byKey.getOrDefault(firstRid, NOTHING).blocks <= freeBlocks / PART_OF_FREE_SPACE / lenders;
        if (fits) {
            add(firstRid, 0, blocks);
        }
        return fits;
    }

    synchronized void end(long firstRid, long reservedBlocks) {
        add(firstRid, -1, -reservedBlocks);
    }

    private void add(long firstRid, int loans, long blocks) {
        var lent = byKey.getOrDefault(firstRid, NOTHING);
        byKey.put(firstRid, new Lent(lent.loans + loans, lent.blocks + blocks));
        byKey.remove(firstRid, NOTHING);
        allBlocks += blocks;
    }
}
