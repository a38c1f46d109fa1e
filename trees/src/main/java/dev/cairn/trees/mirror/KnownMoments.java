package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorMoment;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.SnapshotKind;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import java.util.SequencedMap;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Finds the snapshots in which a directory has a moment of some mirror, as its source or as its target. Both sites call a moment by
/// the random name of the source's snapshot. So two sites that know the same name have equal trees there, whichever pulls today.
@NullMarked
final class KnownMoments {
    static final int COUNT_MAX = 256;

    private KnownMoments() {}

    /// Returns the snapshots by their moments' names, newest first.
    static SequencedMap<String, SnapshotInfo> of(MirrorVolume volume, long dirIno) throws IOException {
        var known = new LinkedHashMap<String, SnapshotInfo>();
        for (var snapshot : volume.snapshots().reversed()) {
            try {
                var name = SnapshotKind.PULLED.includes(snapshot) ? pulledName(volume, snapshot, dirIno)
                        : SnapshotKind.MIRROR_BASE.includes(snapshot) && hasServed(volume, snapshot, dirIno) ? snapshot.getName() : null;
                if (name != null && known.size() < COUNT_MAX) {
                    known.putIfAbsent(name, snapshot);
                }
            } catch (IOException _) {
                // The snapshot is damaged, or another mirror's pull has just deleted it. Without it, a pull only reads more.
            }
        }
        return known;
    }

    /// A pull's snapshot has the record as it was just before the end of that pull. The held moment may have been compared since.
    static Optional<MirrorMoment> pulledInto(MirrorVolume volume, SnapshotInfo snapshot, long dirIno) throws IOException {
        var held = volume.records().stream().filter(record -> record.getDir() == dirIno).map(MirrorRecord::getHeld)
                .filter(moment -> moment.getLocalNr() == snapshot.getNr()).findFirst();
        return held.isPresent() ? held : recordsIn(volume, snapshot).stream().filter(record -> record.getDir() == dirIno)
                .map(MirrorRecord::getPending).filter(moment -> moment.getLocalSnapshot().equals(snapshot.getName())).findFirst();
    }

    private static @Nullable String pulledName(MirrorVolume volume, SnapshotInfo snapshot, long dirIno) throws IOException {
        // A promotion makes a deleted snapshot again under its old name, with whatever the directory has by then.
        return recordsIn(volume, snapshot).stream().noneMatch(record -> record.getDir() == dirIno && MirrorPhases.hasPlan(record)) ? null
                : pulledInto(volume, snapshot, dirIno).filter(MirrorMoment::getCompared).map(MirrorMoment::getSnapshot).orElse(null);
    }

    private static boolean hasServed(MirrorVolume volume, SnapshotInfo snapshot, long dirIno) throws IOException {
        for (var record : recordsIn(volume, snapshot)) {
            if (!MirrorRules.isTarget(record) && record.getPending().getSnapshot().equals(snapshot.getName())) {
                try (var served = new SnapshotTree(volume, snapshot, TreePaths.text(record.getPath()))) {
                    return served.ino() == dirIno;
                }
            }
        }
        return false;
    }

    private static List<MirrorRecord> recordsIn(MirrorVolume volume, SnapshotInfo snapshot) throws IOException {
        return MirrorVolume.recordsIn(volume.snapshotsDirectory().resolve(snapshot.getName()));
    }
}
