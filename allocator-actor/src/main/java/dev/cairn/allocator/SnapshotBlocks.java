package dev.cairn.allocator;

import dev.cairn.block.Extent;
import dev.cairn.proto.StoredSnapshots;
import java.util.ArrayList;
import java.util.List;

/// Knows which blocks of one device each snapshot has, without a list of them. Snapshots are counted from the oldest.
///
///     snapshot 0 --- period 0 --- snapshot 1 --- period 1 --- now
///
/// A snapshot has the blocks that were born before it and died after it. A block that no period has seen born is older than all
/// snapshots. So a new snapshot costs nothing, and memory grows with the changes since the oldest.
public final class SnapshotBlocks {
    /// `born` came into use in this period and is not free again. The live volume let go of `died` in it, and a snapshot has them.
    private static final class Period {
        ExtentSet born = new ExtentSet();
        ExtentSet died = new ExtentSet();
        /// Of the snapshot that begins the period: the blocks that died in it, and were born in the period before.
        long uniqueBlocks;
    }

    private final List<Period> periods = new ArrayList<>();
    private final ExtentSet kept = new ExtentSet();

    public int count() {
        return periods.size();
    }

    /// The blocks that only snapshots have. The caller does not change the set.
    public ExtentSet kept() {
        return kept;
    }

    /// How many of the live volume's blocks a snapshot has, too. `usedBlocks` includes the kept ones.
    long shared(long usedBlocks) {
        return periods.isEmpty() ? 0 : usedBlocks - kept.blocks() - periods.getLast().born.blocks();
    }

    /// Whether no snapshot has a block of the range, in which so many blocks are in use.
    public boolean hasNoneOf(Extent range, long usedBlocks) {
        return periods.isEmpty() || periods.getLast().born.blocksWithin(range.start(), range.end()) == usedBlocks;
    }

    void create() {
        periods.add(new Period());
    }

    void use(Extent extent) {
        if (!periods.isEmpty()) periods.getLast().born.add(extent);
    }

    /// The live volume lets go of these blocks. Returns the parts that no snapshot has.
    List<Extent> free(Extent extent) {
        if (periods.isEmpty()) return List.of(extent);
        var now = periods.getLast();
        for (var older : now.born.outside(extent)) {
            now.died.add(older);
            kept.add(older);
            now.uniqueBlocks += count() == 1 ? older.count() : periods.get(count() - 2).born.blocksWithin(older.start(), older.end());
        }
        var free = now.born.within(extent.start(), extent.end(), Integer.MAX_VALUE);
        free.forEach(now.born::remove);
        return free;
    }

    /// How many blocks only this snapshot has.
    public long uniqueBlocks(int snapshot) {
        return periods.get(snapshot).uniqueBlocks;
    }

    long extents() {
        return kept.extents() + periods.stream().mapToLong(period -> period.born.extents() + period.died.extents()).sum();
    }

    /// How many of the blocks were born in the period that this snapshot ends. Before the oldest one, all count.
    private long bornJustBefore(int snapshot, ExtentSet blocks) {
        return snapshot == 0 ? blocks.blocks() : common(blocks, periods.get(snapshot - 1).born).blocks();
    }

    private static ExtentSet common(ExtentSet one, ExtentSet other) {
        var larger = one.extents() > other.extents() ? one : other;
        var common = new ExtentSet();
        (one.extents() > other.extents() ? other : one)
                .forEach((start, count) -> larger.within(start, start + count, Integer.MAX_VALUE).forEach(common::add));
        return common;
    }

    /// Adds the smaller set to the larger one.
    private static ExtentSet joined(ExtentSet one, ExtentSet other) {
        var larger = one.extents() > other.extents() ? one : other;
        (one.extents() > other.extents() ? other : one).forEach(larger::add);
        return larger;
    }

    /// Joins the periods on both sides of the snapshot, and returns the blocks that become free. The cost follows the changes in the
    /// periods beside the snapshot.
    ExtentSet delete(int snapshot) {
        var after = periods.remove(snapshot);
        if (snapshot < count()) {
            var next = periods.get(snapshot);
            next.uniqueBlocks = bornJustBefore(snapshot, next.died) + (snapshot == 0 ? 0 : next.uniqueBlocks);
        }
        var free = after.died;
        if (snapshot > 0) {
            var before = periods.get(snapshot - 1);
            free = common(after.died, before.born);
            free.forEach(before.born::remove);
            free.forEach(after.died::remove);
            before.uniqueBlocks += bornJustBefore(snapshot - 1, after.died);
            before.born = joined(before.born, after.born);
            before.died = joined(before.died, after.died);
        }
        free.forEach(kept::remove);
        return free;
    }

    public StoredSnapshots.Blocks store(int snapshot) {
        var period = periods.get(snapshot);
        return StoredSnapshots.Blocks.newBuilder().setBorn(period.born.encoded()).setDied(period.died.encoded()).build();
    }

    /// Appends a snapshot that [#store] has written.
    public void restore(StoredSnapshots.Blocks stored) {
        var period = new Period();
        period.born = ExtentSet.decode(stored.getBorn());
        period.died = ExtentSet.decode(stored.getDied());
        period.uniqueBlocks = bornJustBefore(count(), period.died);
        period.died.forEach(kept::add);
        periods.add(period);
    }
}
