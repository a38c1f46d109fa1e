package dev.cairn.tier.reclaim;

import dev.cairn.proto.SnapshotList;
import dev.cairn.proto.SnapshotSchedule;
import dev.cairn.proto.XattrPosition;
import dev.cairn.text.Bytes;
import java.util.Optional;

/// Decides what the [Releaser] does about blocks that a snapshot has. Releasing them frees nothing, and a reader would need as many
/// again, so they stay online. Their files gather at the front of the release index: this class remembers how far they reach.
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

    /// Whether shared blocks stay online. A schedule takes every online block into its next snapshot, so nothing would ever leave.
    /// With a schedule, `release.after` therefore releases them while there is room to read them back.
    static boolean keepsOnline(SnapshotList snapshots, long wantedBytes) {
        return snapshots.getSnapshotsCount() > 0
                && (wantedBytes > 0 || snapshots.getSchedule().equals(SnapshotSchedule.getDefaultInstance()));
    }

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
    Optional<String> trouble(long missingBytes) {
        if (missingBytes > 0 && waitingFiles > 0) {
            return Optional.of(("cannot make room, because release.copies wants %d files in another tier first: start that tier's agent, "
                    + "and see that its policy selects them").formatted(waitingFiles));
        }
        if (missingBytes <= 0 || heldBytes == 0) return Optional.empty();
        return Optional.of(("cannot make room, because snapshots hold %s of the copied files: delete snapshots "
                + "('cairn snapshot list DIR'), or enlarge the device").formatted(Bytes.human(heldBytes)));
    }
}
