package dev.cairn.filesystem.repair;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.Inodes;
import dev.cairn.filesystem.Keys;
import dev.cairn.transaction.items.Items;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/// Finds earlier versions of an inode, and says how far they are still true.
final class Versions {
    enum Origin { SNAPSHOT, CATALOGUE, FORMER_VALUES }

    /// What one source has of an inode.
    ///
    /// @param source       for the report, with the time
    /// @param inode        null when the source has lost it, too
    /// @param current      the inode has not changed since
    /// @param sameContents its contents have not changed since
    record Version(Origin origin, String source, long seq, Surviving items, Inode inode, boolean current, boolean sameContents) {
        /// Whether the inode's other items are current too. Former values are of different times.
        boolean provesItems() {
            return current && origin != Origin.FORMER_VALUES;
        }
    }

    private static final Comparator<Version> BEST_FIRST = Comparator.comparing(Version::provesItems).thenComparing(Version::current)
            .thenComparingLong(version -> version.inode == null ? Long.MIN_VALUE : version.inode.ctimeSec)
            .thenComparingLong(Version::seq).reversed();

    private final Repair.Sources sources;
    private final Items formerValues;

    Versions(Repair.Sources sources, Items formerValues) {
        this.sources = sources;
        this.formerValues = formerValues;
    }

    List<Version> of(Inode inode) {
        return of(inode.ino, inode.metaSeq, inode.dataSeq);
    }

    /// The best first.
    ///
    /// @param metaSeq where the indexes have the inode now; 0 when that is unknown
    List<Version> of(long ino, long metaSeq, long dataSeq) {
        var versions = new ArrayList<Version>();
        for (Repair.Snapshot snapshot : sources.snapshots()) {
            var items = new Surviving(snapshot.items());
            Inode then = Inodes.stored(items, ino);
            if (then != null || !items.isWhole(Range.of(Keys.inode(ino)))) {
                String source = "snapshot %s of %s".formatted(snapshot.name(), Instant.ofEpochSecond(snapshot.createdSeconds()));
                versions.add(stored(Origin.SNAPSHOT, source, snapshot.seq(), items, then, metaSeq, dataSeq));
            }
        }
        for (Catalogued line : sources.catalogued().apply(ino)) {
            versions.add(new Version(Origin.CATALOGUE, line.source() + asOf(line.inode()), line.seq(), new Surviving(line.items()),
                    line.inode(), metaSeq != 0 && metaSeq <= line.seq(), dataSeq != 0 && dataSeq <= line.seq()));
        }
        Inode former = Inodes.stored(formerValues, ino);
        String source = "older metadata" + (former == null ? " of an unknown time" : asOf(former));
        versions.add(stored(Origin.FORMER_VALUES, source, 0, new Surviving(formerValues), former, metaSeq, dataSeq));
        versions.sort(BEST_FIRST);
        return versions;
    }

    private static Version stored(Origin origin, String source, long seq, Surviving items, Inode then, long metaSeq, long dataSeq) {
        return new Version(origin, source, seq, items, then, then != null && metaSeq != 0 && then.metaSeq == metaSeq,
                then != null && dataSeq != 0 && then.dataSeq == dataSeq);
    }

    private static String asOf(Inode inode) {
        return " as of " + Instant.ofEpochSecond(Math.clamp(inode.ctimeSec, Instant.MIN.getEpochSecond(), Instant.MAX.getEpochSecond()));
    }
}
