package dev.cairn.trees.mirror;

import dev.cairn.proto.MirrorFrame;
import dev.cairn.proto.MirrorRecord;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.SnapshotKind;
import java.io.IOException;
import java.util.Map;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// What a [Pull] asks the source to list, which depends on what is known about the mirror's directory.
@NullMarked
final class PullRequest {
    enum Directory {
        /// The directory equals the snapshot of the held moment.
        HELD,
        /// The pull is the first one, a repair or a resync, or the held moment's snapshot is gone.
        UNKNOWN
    }

    enum Listing {
        /// The source lists what has changed since the held moment. If it has lost that moment, it lists all names.
        CHANGES,
        /// The source lists all names. If the two sites share a moment, it marks the files that have not changed since.
        ALL_WITH_MARKS,
        /// The source lists all names and marks none, so both sites read all files.
        ALL
    }

    final Directory directory;
    final Listing listing;
    /// Null if the mirror holds no moment, or if its snapshot has been deleted.
    final @Nullable SnapshotInfo held;
    private final MirrorRecord record;
    private final boolean resync;
    /// The snapshots that can prove a file unchanged, by their moments' names and best first.
    private final Map<String, SnapshotInfo> bases;

    PullRequest(MirrorTarget target, boolean resync, boolean comparesAll) throws IOException {
        this.resync = resync;
        record = target.record();
        held = target.heldSnapshot();
        boolean isIncremental = MirrorPhases.pullStart(record, resync) == MirrorPhases.PullStart.INCREMENTAL;
        directory = isIncremental && held != null ? Directory.HELD : Directory.UNKNOWN;
        listing = comparesAll ? Listing.ALL : switch (directory) {
            case HELD -> Listing.CHANGES;
            case UNKNOWN -> Listing.ALL_WITH_MARKS;
        };
        bases = switch (listing) {
            case CHANGES, ALL -> Map.of();
            case ALL_WITH_MARKS -> resync ? KnownMoments.of(target.volume, record.getDir()) : heldAsBase();
        };
    }

    private Map<String, SnapshotInfo> heldAsBase() {
        return held == null ? Map.of() : Map.of(record.getHeld().getSnapshot(), held);
    }

    MirrorFrame.Begin.Builder begin() {
        var begin = MirrorFrame.Begin.newBuilder().setName(record.getName()).setResync(resync).setListAll(listing != Listing.CHANGES)
                .setBase(baseMoment()).setMarksUnchanged(!bases.isEmpty()).setAcceptsKeepalives(true)
                .setWarnAfterSec(record.getWarnAfterSec()).addAllLacking(record.getHeld().getSkippedList());
        return resync ? begin.addAllKnownMoments(bases.keySet()) : begin;
    }

    /// A source of version 0.8 ignores the known moments, and looks only at the base. It keeps the moment of the last pull, even if the
    /// operator has since promoted an earlier one. So a resync names the last pull's moment instead of the held one.
    private String baseMoment() {
        var heldMoment = record.getHeld().getSnapshot();
        return !resync ? heldMoment : bases.entrySet().stream().filter(base -> isPulledAfterHeld(base.getValue()))
                .map(Map.Entry::getKey).findFirst().orElse(heldMoment);
    }

    private boolean isPulledAfterHeld(SnapshotInfo snapshot) {
        return SnapshotKind.PULLED.includes(snapshot, record.getName()) && snapshot.getNr() > record.getHeld().getLocalNr();
    }

    boolean isAnsweredBy(MirrorFrame.Offer offer) {
        return listing == Listing.CHANGES || offer.getListsAll();
    }

    /// Returns this site's snapshot of the moment to which the offer's marks refer, or null.
    @Nullable SnapshotInfo baseOf(MirrorFrame.Offer offer) {
        return bases.get(offer.getCommonMoment().isEmpty() ? baseMoment() : offer.getCommonMoment());
    }
}
