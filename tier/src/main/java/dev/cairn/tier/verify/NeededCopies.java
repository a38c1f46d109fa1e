package dev.cairn.tier.verify;

import dev.cairn.linux.FileNames;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.VerifyPass.Phase;
import dev.cairn.proto.VerifyPass.Place;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.verify.VerifyPlan.Item;
import java.io.IOException;
import java.util.Objects;
import java.util.Optional;

/// Walks through every copy that a volume needs of one tier: those of live files, of deleted files, and of the offline files of
/// snapshots. A snapshot's copy is left out if the next newer snapshot needs it too, or the live file does and knows of no damage.
record NeededCopies(Volume volume, Tier tier) {
    /// Returns whether the visitor ended the walk.
    boolean walk(Place after, Volume.Visitor<Item> visitor) throws IOException {
        if (after.getPhase() == Phase.LIVE && volume.files(after.getSeq(), after.getIno(), row ->
                visit(place(Phase.LIVE, 0, row.getMajor(), row.getIno()), volume.file(row.getIno()), visitor))) {
            return true;
        }
        var from = after.getPhase() == Phase.DELETED ? after : Place.getDefaultInstance();
        if (after.getPhase() != Phase.SNAPSHOTS && volume.deleted(from.getSeq(), from.getIno(), row ->
                visit(place(Phase.DELETED, 0, row.getSeq(), row.getIno()), TierFile.of(row), visitor))) {
            return true;
        }
        var snapshots = volume.snapshots().getSnapshotsList().stream().filter(one -> one.getOfflineBlocks() > 0).toList().reversed();
        for (int i = 0; i < snapshots.size(); i++) {
            var snapshot = snapshots.get(i);
            if ((after.getPhase() != Phase.SNAPSHOTS || snapshot.getNr() <= after.getSnapshot()) && walk(snapshot,
                    i == 0 ? null : snapshots.get(i - 1), snapshot.getNr() == after.getSnapshot() ? after : Place.getDefaultInstance(),
                    visitor)) {
                return true;
            }
        }
        return false;
    }

    private boolean walk(SnapshotInfo snapshot, SnapshotInfo next, Place after, Volume.Visitor<Item> visitor) throws IOException {
        try (var then = volume.snapshot(snapshot); var newer = next == null ? null : volume.snapshot(next)) {
            return then != null && then.files(after.getSeq(), after.getIno(), row -> {
                var file = then.file(row.getIno());
                if (file == null || !file.hasOffline() || isNeededBy(volume, file, false) || isNeededBy(newer, file, true)) {
                    return true;
                }
                return visit(place(Phase.SNAPSHOTS, snapshot.getNr(), row.getMajor(), row.getIno()), file, visitor);
            });
        } catch (IOException e) {
            if (e instanceof StoreException || find(snapshot.getNr()).isPresent()) {
                throw e;
            }
            // The snapshot was deleted meanwhile.
            return false;
        }
    }

    private boolean isNeededBy(Volume other, TierFile file, boolean isSnapshot) throws IOException {
        var there = other == null ? null : other.file(file.ino());
        return there != null && (isSnapshot ? there.hasOffline() : tier.damage(there) == null)
                && Objects.equals(tier.copy(there), tier.copy(file));
    }

    private boolean visit(Place place, TierFile file, Volume.Visitor<Item> visitor) throws IOException {
        var copy = file == null ? null : tier.copy(file);
        return copy == null || tier.isStandIn(file) || visitor.visit(new Item(place, file, copy, place.getPhase() == Phase.LIVE));
    }

    private static Place place(Phase phase, int snapshot, long seq, long ino) {
        return Place.newBuilder().setPhase(phase).setSnapshot(snapshot).setSeq(seq).setIno(ino).build();
    }

    private Optional<SnapshotInfo> find(int nr) throws IOException {
        return volume.snapshots().getSnapshotsList().stream().filter(one -> one.getNr() == nr).findFirst();
    }

    /// The path of a deleted file or of a file in a snapshot, from the volume's root.
    String path(Place place) throws IOException {
        var path = new StringBuilder();
        if (place.getPhase() == Phase.DELETED) {
            volume.deleted(place.getSeq(), place.getIno() - 1, row -> {
                var name = row.hasPath() ? row.getPath() : row.getName();
                path.append(row.getIno() == place.getIno() ? FileNames.text(name.toByteArray()) : "");
                return false;
            });
        }
        for (var snapshot : find(place.getSnapshot()).stream().toList()) {
            try (var then = volume.snapshot(snapshot)) {
                path.append(".snapshots/").append(snapshot.getName()).append('/').append(then == null ? "" : then.path(place.getIno()));
            }
        }
        return path.toString();
    }
}
