package dev.cairn.allocator;

import com.google.protobuf.ByteString;
import dev.cairn.block.Extent;
import dev.cairn.proto.StoredSnapshots;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;

/// Knows which blocks of one device each snapshot has, without a list of them. Snapshots are counted from the oldest.
///
///     snapshot 0 --- period 0 --- snapshot 1 --- period 1 --- now
///
/// A snapshot has the blocks that were born before it and died after it. A block that no period has seen born is older than all
/// snapshots. So a new snapshot costs nothing, and memory grows with the changes since the oldest.
public final class SnapshotBlocks {
    /// `born` came into use in this period and is not free again. The live volume let go of `died` in it, and a snapshot has them.
    private record Period(ExtentSet born, ExtentSet died) {}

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

    void create() {
        periods.add(new Period(new ExtentSet(), new ExtentSet()));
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
        }
        var free = now.born.within(extent.start(), extent.end(), Integer.MAX_VALUE);
        free.forEach(now.born::remove);
        return free;
    }

    /// The blocks that only this snapshot has.
    public List<Extent> unique(int snapshot) {
        var unique = new ArrayList<Extent>();
        forEachUnique(snapshot, unique::add);
        return unique;
    }

    /// Their number, without a list that would take twice the memory of the set.
    public long uniqueBlocks(int snapshot) {
        long[] sum = {0};
        forEachUnique(snapshot, extent -> sum[0] += extent.count());
        return sum[0];
    }

    private void forEachUnique(int snapshot, Consumer<Extent> visitor) {
        periods.get(snapshot).died.forEach((start, count) -> {
            if (snapshot == 0) visitor.accept(new Extent(start, count));
            else periods.get(snapshot - 1).born.within(start, start + count, Integer.MAX_VALUE).forEach(visitor);
        });
    }

    /// Joins the periods on both sides of the snapshot. Returns the blocks that become free.
    List<Extent> delete(int snapshot) {
        var free = unique(snapshot);
        free.forEach(kept::remove);
        var after = periods.remove(snapshot);
        if (snapshot > 0) {
            var before = periods.get(snapshot - 1);
            free.forEach(before.born::remove);
            free.forEach(after.died::remove);
            after.born.forEach(before.born::add);
            after.died.forEach(before.died::add);
        }
        return free;
    }

    public StoredSnapshots.Blocks store(int snapshot) {
        var period = periods.get(snapshot);
        return StoredSnapshots.Blocks.newBuilder().setBorn(ByteString.copyFrom(period.born.encode()))
                .setDied(ByteString.copyFrom(period.died.encode())).build();
    }

    /// Appends a snapshot that [#store] has written.
    public void restore(StoredSnapshots.Blocks stored) {
        var period = new Period(ExtentSet.decode(stored.getBorn().toByteArray()), ExtentSet.decode(stored.getDied().toByteArray()));
        period.died.forEach(kept::add);
        periods.add(period);
    }
}
