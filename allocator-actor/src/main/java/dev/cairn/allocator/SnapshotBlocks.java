package dev.cairn.allocator;

import dev.cairn.block.Extent;
import dev.cairn.proto.StoredSnapshots;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// Knows which blocks of one device each snapshot has, without a list of them. Snapshots are counted from the oldest.
///
///     snapshot 0 --- period 0 --- snapshot 1 --- period 1 --- now
///
/// A snapshot has the blocks that were born before it and died after it. A block that no period has seen born is older than all
/// snapshots. So a new snapshot costs nothing, and memory grows with the changes since the oldest.
///
/// A deletion joins two periods, which may have millions of extents. So it only marks the later one, and [#reclaim] works in slices.
public final class SnapshotBlocks {
    private static final int BATCH_EXTENTS = 64;

    /// `born` came into use in this period and is not free again. The live volume let go of `died` in it, and a snapshot has them.
    private static final class Period {
        ExtentSet born = new ExtentSet();
        ExtentSet died = new ExtentSet();
        /// The periods of the deleted snapshots that follow this one, oldest first. They count as parts of this period.
        final Deque<Period> deleted = new ArrayDeque<>();
        /// Of the snapshot that begins the period: the blocks below `countedEnd` that died in it, and were born in the period before.
        long uniqueBlocks;
        long countedEnd = Long.MAX_VALUE;
        /// A lower bound for the time of a new count.
        long formerUniqueBlocks;

        Stream<Period> parts() {
            return Stream.concat(Stream.of(this), deleted.stream());
        }
    }

    /// The time before the oldest snapshot. Its own sets stay empty.
    private final Period beginning = new Period();
    private final List<Period> periods = new ArrayList<>();
    private final ExtentSet kept = new ExtentSet();
    /// At least so many of the kept blocks belong to deleted snapshots alone.
    private long owedBlocks;

    public int count() {
        return periods.size();
    }

    /// The blocks that only snapshots have, and those that await [#reclaim]. The caller does not change the set.
    public ExtentSet kept() {
        return kept;
    }

    /// How many of the live volume's blocks a snapshot has, too. `usedBlocks` includes the kept ones.
    long shared(long usedBlocks) {
        return periods.isEmpty() ? 0 : usedBlocks - kept.blocks() - periods.getLast().parts().mapToLong(part -> part.born.blocks()).sum();
    }

    /// Whether the oldest so many snapshots have no block of the range, in which so many blocks are in use.
    public boolean oldestHaveNoneOf(int snapshotCount, Extent range, long usedBlocks) {
        return snapshotCount == 0 || periods.subList(snapshotCount - 1, count()).stream().flatMap(Period::parts)
                .mapToLong(part -> part.born.blocksWithin(range.start(), range.end())).sum() == usedBlocks;
    }

    /// Whether this snapshot is the newest one that has some block of the range, which the live volume has let go of.
    public boolean isLastToKeep(int snapshot, Extent range) {
        return periods.get(snapshot).parts().anyMatch(part -> part.died.overlaps(range));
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
        now.deleted.forEach(part -> part.born.removeWithin(extent).forEach(now.born::add));
        for (var older : now.born.outside(extent)) {
            addDied(count() - 1, older);
            kept.add(older);
        }
        return now.born.removeWithin(extent);
    }

    /// The parts of the range that this snapshot has, and that the live volume has let go of. A replay finds them kept too, however
    /// far [#reclaim] has come, because that frees no block of an existing snapshot.
    public List<Extent> claimable(int snapshot, Extent range) {
        var later = parts(snapshot, count());
        var found = new ExtentSet();
        later.forEach(part -> part.died.within(range.start(), range.end(), Integer.MAX_VALUE).forEach(found::add));
        later.forEach(part -> part.born.within(range.start(), range.end(), Integer.MAX_VALUE).forEach(found::exclude));
        return found.toList();
    }

    /// Takes back the death of [#claimable] blocks. Their birth stays: as newborn blocks, the next unlink would free them under the
    /// snapshots that have them. The snapshots since their death count as having them too.
    public void revive(Extent extent) {
        kept.remove(extent);
        for (int snapshot = 0; snapshot < count(); snapshot++) {
            var period = periods.get(snapshot);
            for (var revived : period.died.removeWithin(extent)) {
                // They may have been counted with a period that is a deleted part by now. A new count follows in that case.
                period.uniqueBlocks -= before(snapshot).parts()
                        .mapToLong(part -> part.born.blocksWithin(revived.start(), Math.min(revived.end(), period.countedEnd))).sum();
                period.formerUniqueBlocks = Math.max(0, period.formerUniqueBlocks - revived.count());
            }
            period.deleted.forEach(part -> part.died.exclude(extent));
        }
    }

    /// The first parts of the range that have come into use since the newest snapshot.
    public List<Extent> recent(Extent range, int extentsMax) {
        return periods.isEmpty() ? List.of(range)
                : periods.getLast().parts().flatMap(part -> part.born.within(range.start(), range.end(), extentsMax).stream()).toList();
    }

    private void addDied(int snapshot, Extent extent) {
        var period = periods.get(snapshot);
        period.died.add(extent);
        period.uniqueBlocks += bornJustBefore(snapshot, extent.start(), Math.min(extent.end(), period.countedEnd));
    }

    /// How many blocks only this snapshot has. After the deletion of a neighbour, the figure rises until [#reclaim] has ended.
    public long uniqueBlocks(int snapshot) {
        var period = periods.get(snapshot);
        return snapshot == 0 ? period.died.blocks() : Math.max(period.formerUniqueBlocks, period.uniqueBlocks);
    }

    /// @param nextBlock where the count goes on, or 0 at its end
    public record FreedPage(long blocks, long nextBlock) {}

    /// Counts the blocks that `snapshot` is the last to have, and that no snapshot before `oldest` has. The sum over consecutive
    /// snapshots from `oldest` on is what deleting all of them frees.
    public FreedPage countFreed(int oldest, int snapshot, long firstBlock, int lookupsMax) {
        // No period has seen the oldest blocks born. So there the count leaves out only what awaits `reclaim` anyway.
        var births = oldest == 0 ? parts(snapshot, snapshot + 1) : parts(oldest - 1, snapshot);
        int extentsMax = Math.max(1, lookupsMax / births.size());
        var deaths = periods.get(snapshot).parts().map(part -> part.died.within(firstBlock, Long.MAX_VALUE, extentsMax)).toList();
        long end = deaths.stream().filter(died -> died.size() == extentsMax).mapToLong(died -> died.getLast().end()).min()
                .orElse(Long.MAX_VALUE);
        long blocks = 0;
        for (var died : deaths.stream().flatMap(List::stream).filter(extent -> extent.start() < end).toList()) {
            long born = births.stream().mapToLong(part -> part.born.blocksWithin(died.start(), died.end())).sum();
            blocks += oldest == 0 ? died.count() - born : born;
        }
        return new FreedPage(blocks, end == Long.MAX_VALUE ? 0 : end);
    }

    private List<Period> parts(int firstPeriod, int endPeriod) {
        return periods.subList(firstPeriod, endPeriod).stream().flatMap(Period::parts).toList();
    }

    long extents() {
        long extents = kept.extents();
        for (int snapshot = 0; snapshot <= count(); snapshot++) {
            var period = before(snapshot);
            extents += period.born.extents() + period.died.extents();
            for (var part : period.deleted) extents += part.born.extents() + part.died.extents();
        }
        return extents;
    }

    /// The period that this snapshot ends.
    private Period before(int snapshot) {
        return snapshot == 0 ? beginning : periods.get(snapshot - 1);
    }

    private long bornJustBefore(int snapshot, long from, long to) {
        return before(snapshot).born.blocksWithin(from, to);
    }

    void delete(int snapshot) {
        owedBlocks += uniqueBlocks(snapshot);
        var period = periods.remove(snapshot);
        period.parts().forEach(before(snapshot).deleted::add);
        period.deleted.clear();
    }

    /// Whether deleted snapshots have left periods to join.
    public boolean isReclaiming() {
        return !beginning.deleted.isEmpty() || periods.stream().anyMatch(period -> !period.deleted.isEmpty());
    }

    /// Whether [#reclaim] will free further blocks for certain.
    public boolean isFreeing() {
        return owedBlocks > 0;
    }

    /// Works on about so many extents for the deleted snapshots, and hands over the blocks that become free.
    void reclaim(long extentsMax, Consumer<Extent> freed) {
        long left = extentsMax;
        for (int snapshot = 0; snapshot <= count(); snapshot++) {
            while (left > 0 && !before(snapshot).deleted.isEmpty()) left -= joinSome(snapshot, freed);
        }
        for (int snapshot = 1; snapshot < count(); snapshot++) {
            while (left > 0 && periods.get(snapshot).countedEnd != Long.MAX_VALUE) left -= countSome(snapshot);
        }
    }

    /// Moves a few extents from the first deleted part into the period before this snapshot, and returns how many.
    private int joinSome(int snapshot, Consumer<Extent> freed) {
        var period = before(snapshot);
        var part = period.deleted.getFirst();
        if (!part.died.isEmpty()) {
            var died = part.died.firstFit(1, 0);
            var free = snapshot == 0 ? List.of(died) : period.born.within(died.start(), died.end(), BATCH_EXTENTS);
            if (free.size() == BATCH_EXTENTS) died = new Extent(died.start(), free.getLast().end() - died.start());
            part.died.remove(died);
            if (snapshot > 0) {
                period.born.outside(died).forEach(older -> addDied(snapshot - 1, older));
                free.forEach(period.born::remove);
            }
            free.forEach(kept::remove);
            free.forEach(freed);
            owedBlocks = Math.max(0, owedBlocks - Extent.blocks(free));
            return Math.max(1, free.size());
        }
        if (snapshot > 0 && !part.born.isEmpty()) {
            var born = part.born.firstFit(1, 0);
            part.born.remove(born);
            period.born.add(born);
            return 1;
        }
        period.deleted.removeFirst();
        if (snapshot < count()) {
            var next = periods.get(snapshot);
            next.formerUniqueBlocks = uniqueBlocks(snapshot);
            next.uniqueBlocks = next.countedEnd = 0;
        }
        return 0;
    }

    private int countSome(int snapshot) {
        var period = periods.get(snapshot);
        var died = period.died.within(period.countedEnd, Long.MAX_VALUE, BATCH_EXTENTS);
        died.forEach(extent -> period.uniqueBlocks += bornJustBefore(snapshot, extent.start(), extent.end()));
        period.countedEnd = died.size() < BATCH_EXTENTS ? Long.MAX_VALUE : died.getLast().end();
        return died.size();
    }

    /// The stored form has no deleted snapshots, so [#reclaim] must have ended.
    public StoredSnapshots.Blocks store(int snapshot) {
        var period = periods.get(snapshot);
        return StoredSnapshots.Blocks.newBuilder().setBorn(period.born.encoded()).setDied(period.died.encoded()).build();
    }

    /// Appends a snapshot that [#store] has written.
    public void restore(StoredSnapshots.Blocks stored) {
        var period = new Period();
        period.born = ExtentSet.decode(stored.getBorn());
        period.died = ExtentSet.decode(stored.getDied());
        period.died.forEach((start, count) -> period.uniqueBlocks += bornJustBefore(count(), start, start + count));
        period.died.forEach(kept::add);
        periods.add(period);
    }
}
