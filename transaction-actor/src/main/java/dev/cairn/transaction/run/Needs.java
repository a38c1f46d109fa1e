package dev.cairn.transaction.run;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// What one operation needs from the runs: the blocks its current attempt found missing, and the blocks that were loaded
/// for its earlier attempts. The latter are held here until [#clear], so that an operation gets on even if the cache is
/// too small to keep them that long. Belongs to one operation; used by one thread at a time.
public final class Needs {
    /// One thing to load: a data block, a bloom block, or the whole index (at the ordinal of its first block).
    ///
    /// @param index by which the reader has come to a data block, or null. A substitute must fit the borders of that index
    record Need(Run run, int ordinal, RunIndex index) {
        int blocks() {
            return ordinal == run.indexOrdinal() && run.indexBlocks > 0 ? run.indexBlocks : 1;
        }
    }

    record BlockId(long runId, int ordinal) {}

    private static final int MANY_BLOCKS = 32;
    /// A block that has been freed looks damaged too. Whoever reads asks for the manifest after each failure, and the first answer may
    /// be older than the first failure. So a block that is still needed after three failures was live when it first failed.
    public static final int FAILURES_THAT_PROVE_DAMAGE = 3;

    private final Map<BlockId, Need> missing = new LinkedHashMap<>();
    /// Of the missing, those that no answer depends on yet: what is wrong with them is not told.
    private final Set<BlockId> ahead = new HashSet<>();
    private final Map<BlockId, Decoded> held = new HashMap<>();
    /// How often each block could not be had.
    private final Map<BlockId, Integer> failures = new HashMap<>();
    private final ItemView view = new ItemView();

    /// Begins an attempt: nothing is missing yet.
    public void begin() {
        missing.clear();
        ahead.clear();
    }

    /// The operation has ended: lets go of all blocks too. The object may be used for another operation.
    public void clear() {
        missing.clear();
        ahead.clear();
        held.clear();
        failures.clear();
    }

    /// A long scan has passed most of the blocks that are held. What it needs again is in the cache, or is read again.
    public void releaseIfMany() {
        if (held.size() > MANY_BLOCKS) held.clear();
    }

    /// Nothing was found missing in this attempt.
    public boolean isEmpty() {
        return missing.isEmpty();
    }

    /// How many things are missing.
    public int size() {
        return missing.size();
    }

    void note(Run run, int ordinal) {
        note(run, ordinal, null);
    }

    void note(Run run, int ordinal, RunIndex index) {
        var id = new BlockId(run.id, ordinal);
        if (index != null || !missing.containsKey(id)) missing.put(id, new Need(run, ordinal, index));
        ahead.remove(id);
    }

    /// A walk will probably get there.
    void noteAhead(Run run, int ordinal) {
        var id = new BlockId(run.id, ordinal);
        if (missing.containsKey(id)) return;
        missing.put(id, new Need(run, ordinal, null));
        ahead.add(id);
    }

    void failed(Need need) {
        failures.merge(new BlockId(need.run.id, need.ordinal), 1, Integer::sum);
    }

    boolean hasFailures() {
        return !failures.isEmpty();
    }

    boolean isDamaged(Need need) {
        if (need.ordinal < need.run.dataBlocks && need.run.dataBlocks > 1 && need.index == null) return false;
        return !failures.isEmpty() && failures.getOrDefault(new BlockId(need.run.id, need.ordinal), 0) >= FAILURES_THAT_PROVE_DAMAGE;
    }

    boolean isAhead(Need need) {
        return ahead.contains(new BlockId(need.run.id, need.ordinal));
    }

    List<Need> missing() {
        return new ArrayList<>(missing.values());
    }

    void hold(Need need, Decoded block) {
        held.put(new BlockId(need.run.id, need.ordinal), block);
    }

    Decoded held(Run run, int ordinal) {
        return held.isEmpty() ? null : held.get(new BlockId(run.id, ordinal));
    }

    ItemView view() {
        return view;
    }
}
