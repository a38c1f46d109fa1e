package dev.cairn.tier.reclaim;

import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.XattrPosition;
import dev.cairn.text.Bytes;
import java.util.Optional;

/// Files that stay online because a snapshot has their blocks gather at the front of the release index. This class remembers how far
/// they reach, so that the [Releaser] gets past them.
/// Files that wait for a second tier, or that the store will not confirm, gather there too.
final class SnapshotHold {
    /// Files can enter the index before the remembered place. Looking at its front again takes at most one part in so many of the time.
    private static final int REST_FACTOR = 10;

    private XattrPosition lastHeld = XattrPosition.getDefaultInstance();
    private long heldBytes;
    private long waitingFiles;
    private long snapshotChanges;
    private boolean keptOnline;
    private long beganNanos;
    private long spentNanos;

    /// The row of the index behind which a round begins.
    XattrPosition resumeAfter(SnapshotList snapshots, boolean keepsOnline, long nowNanos) {
        if (keepsOnline != keptOnline || snapshots.getChanges() != snapshotChanges || nowNanos - beganNanos >= REST_FACTOR * spentNanos
                || spentNanos == 0) {
            lastHeld = XattrPosition.getDefaultInstance();
            heldBytes = 0;
            waitingFiles = 0;
            snapshotChanges = snapshots.getChanges();
            keptOnline = keepsOnline;
            beganNanos = nowNanos;
            spentNanos = 0;
        }
        return lastHeld;
    }

    /// So many bytes of a file stay online.
    void passed(XattrPosition row, long bytes, long tookNanos) {
        lastHeld = row;
        heldBytes += bytes;
        spentNanos += tookNanos;
    }

    /// A file stays online until another tier has it too.
    void waits(XattrPosition row, long tookNanos) {
        waitingFiles++;
        passed(row, 0, tookNanos);
    }

    /// What to tell the operator after a round that has looked at all that it could release.
    ///
    /// @param deferredBytes were released, and are still in snapshots
    Optional<String> trouble(long missingBytes, long deferredBytes) {
        if (missingBytes > 0 && waitingFiles > 0) {
            return Optional.of(("cannot make room, because release.copies wants %d files in another tier first: start that tier's agent, "
                    + "and see that its policy selects them").formatted(waitingFiles));
        }
        if (missingBytes <= 0 || heldBytes + deferredBytes == 0) return Optional.empty();
        return Optional.of(("cannot make room, because snapshots hold %s of the copied files: enlarge the device, or wait until "
                + "they go ('cairn snapshot list DIR'). A snapshot that you delete can no longer be restored")
                .formatted(Bytes.human(heldBytes + deferredBytes)));
    }
}
