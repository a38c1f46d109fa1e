package dev.cairn.transaction.run;

import dev.cairn.block.CheckedRead.Findings;
import dev.cairn.block.DeviceException;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Reads every copy of the blocks of one manifest's runs, past all caches, and verifies them. That includes the indexes, the filters
/// and the superseded items, which no lookup may need until a merge does. A mount has the runs with damaged blocks rewritten.
public final class RunScrub {
    public static final int BLOCK_BYTES = RunFormat.BLOCK_BYTES;

    /// One block of a run.
    ///
    /// @param damage null when the block is sound in some copy
    public record Verified(long run, int ordinal, boolean holdsItems, String damage, Findings copies) {}

    /// Where a block of a run is, and how to tell that some bytes are it.
    public record Block(long run, int ordinal, long address, Predicate<MemorySegment> check) {}

    private final List<Run> runs;
    private final long[] ids;
    private final BlockCache cache;

    public RunScrub(RunSet manifest, BlockCache cache) {
        this(manifest.all().filter(run -> run.inline == null).sorted(Comparator.comparingLong(run -> run.id)).toList(), cache);
    }

    private RunScrub(List<Run> runs, BlockCache cache) {
        this.runs = runs;
        ids = runs.stream().mapToLong(run -> run.id).toArray();
        this.cache = cache;
    }

    /// The highest id of a run on the device, or 0.
    public long lastRun() {
        return runs.isEmpty() ? 0 : runs.getLast().id;
    }

    /// The first live block from this place on, or null. Nothing is read.
    public Block next(long runId, int fromOrdinal) {
        var run = runFrom(runId, fromOrdinal);
        if (run == null) return null;
        int ordinal = firstOrdinal(run, runId, fromOrdinal);
        return new Block(run.id, ordinal, run.address(ordinal), bytes -> damage(run, ordinal, bytes) == null);
    }

    private Run runFrom(long runId, int fromOrdinal) {
        int found = Arrays.binarySearch(ids, runId);
        int at = found < 0 ? -found - 1 : fromOrdinal < runs.get(found).blocks() ? found : found + 1;
        return at < ids.length ? runs.get(at) : null;
    }

    private static int firstOrdinal(Run run, long runId, int fromOrdinal) {
        return Math.max(run.trimmed, run.id == runId ? fromOrdinal : 0);
    }

    /// Verifies the first live block from this place on. Returns null when there is none.
    public Verified verifyNext(long runId, int fromOrdinal, MemorySegment buffer) {
        var run = runFrom(runId, fromOrdinal);
        if (run == null) return null;
        int ordinal = firstOrdinal(run, runId, fromOrdinal);
        var block = buffer.asSlice(0, BLOCK_BYTES);
        var copies = Findings.BAD;
        String damage;
        try {
            copies = RunBlocks.readEveryCopy(cache.meta, cache.fsid, run, ordinal, block);
            damage = damage(run, ordinal, block);
        } catch (DeviceException e) {
            damage = e.getMessage();
        }
        boolean holdsItems = ordinal < run.dataBlocks;
        if (damage != null) {
            cache.substitutes.found(new Substitutes.Damage(run.id, ordinal, run.describe(cache.meta, ordinal), holdsItems));
        }
        return new Verified(run.id, ordinal, holdsItems, damage == null ? null : run.describe(cache.meta, ordinal) + ": " + damage,
                copies);
    }

    /// The same without the runs that `other` has, too.
    public RunScrub without(RunScrub other) {
        var trimmed = other.runs.stream().collect(Collectors.toMap(run -> run.id, run -> run.trimmed));
        return new RunScrub(runs.stream().filter(run -> trimmed.getOrDefault(run.id, Integer.MAX_VALUE) > run.trimmed).toList(), cache);
    }

    private String damage(Run run, int ordinal, MemorySegment block) {
        return switch (RunBlocks.open(cache.fsid, run, ordinal, block)) {
            case Decoded.Damaged(var why) -> why;
            case Decoded.Foreign(var why) -> why;
            default -> null;
        };
    }
}
