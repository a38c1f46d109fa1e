package dev.cairn.tier.reclaim;

import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.XattrPosition;
import dev.cairn.text.Bytes;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.NullMarked;

/// Finds out which snapshots keep due files online. It asks the volume, so a status needs no agent for it.
@NullMarked
public final class HeldFiles {
    /// This keeps a status quick.
    private static final int FILES_MAX = 1000;

    private List<SnapshotInfo> holders = List.of();
    private long seenFiles;
    private long dueBytes;
    private long heldFiles;
    private long heldBytes;

    private HeldFiles() {}

    /// Returns the warnings for a status.
    ///
    /// @param all count every file, however long that takes
    public static List<String> describe(Volume volume, Tier tier, Policy.Releasing policy, long nowSeconds, boolean all)
            throws IOException {
        long wantedBytes = ReleaseRules.wantedBytes(policy, volume.space(), 0);
        var snapshots = wantedBytes == 0 && policy.after() == null ? SnapshotList.getDefaultInstance() : volume.snapshots();
        if (snapshots.getSnapshotsCount() == 0) {
            return List.of();
        }
        var rotation = SnapshotRotation.read(volume.state(tier.name()), snapshots, volume.space(), nowSeconds);
        long usedBefore = rotation.releasesByAge(ReleaseRules.hasRoom(policy, volume.space(), 0)) ? -1 : policy.usedBefore(nowSeconds);
        var found = new HeldFiles();
        volume.listed(tier, XattrPosition.getDefaultInstance(), row -> {
            if (row.getMinor() > usedBefore && found.dueBytes + rotation.deferredBytes() >= wantedBytes) {
                return false;
            }
            var file = volume.file(row.getIno());
            if (file != null && ReleaseRules.decide(tier, file, row.getMinor(), policy.copies()) == ReleaseRules.Step.RELEASE) {
                found.count(volume, snapshots.getSnapshotsList(), file);
            }
            return all || ++found.seenFiles < FILES_MAX;
        });
        var warnings = new ArrayList<String>();
        if (found.heldFiles > 0) {
            warnings.add("%s%d due %s online (%s) because of %s: a release frees no block that a snapshot has".formatted(
                    found.seenFiles == FILES_MAX ? "at least " : "", found.heldFiles, found.heldFiles == 1 ? "file stays" : "files stay",
                    Bytes.human(found.heldBytes), names(found.holders)));
        }
        if (wantedBytes > 0 && rotation.deferredBytes() > 0) {
            warnings.add(Bytes.human(rotation.deferredBytes()) + " are released, and become free with the end of "
                    + names(rotation.awaited()));
        }
        return Collections.unmodifiableList(warnings);
    }

    private static String names(List<SnapshotInfo> snapshots) {
        return snapshots.stream().map(SnapshotInfo::getName)
                .collect(Collectors.joining(", ", snapshots.size() == 1 ? "snapshot " : "the snapshots ", ""));
    }

    private void count(Volume volume, List<SnapshotInfo> snapshots, TierFile file) throws IOException {
        long bytes = ReleaseRules.heldBytes(volume.extents(file.ino(), 0, Volume.wholeBlocks(file.size()), true));
        dueBytes += file.onlineBlocks() * Sizes.BLOCK_BYTES;
        if (bytes > 0) {
            heldFiles++;
            heldBytes += bytes;
            var ofFile = holders.size() == snapshots.size() ? holders : holders(volume, snapshots, file);
            holders = ofFile.size() > holders.size() ? ofFile : holders;
        }
    }

    /// The snapshots that have the contents of a file which shares blocks with the newest. If one has them, so have all later ones.
    static List<SnapshotInfo> holders(Volume volume, List<SnapshotInfo> snapshots, TierFile file) throws IOException {
        int low = 0;
        int high = snapshots.size() - 1;
        while (low < high) {
            int middle = (low + high) / 2;
            try (var snapshot = volume.snapshot(snapshots.get(middle))) {
                var then = snapshot == null ? null : snapshot.file(file.ino());
                if (then != null && then.version() == file.version() && then.onlineBlocks() > 0) {
                    high = middle;
                } else {
                    low = middle + 1;
                }
            }
        }
        return snapshots.subList(low, snapshots.size());
    }
}
