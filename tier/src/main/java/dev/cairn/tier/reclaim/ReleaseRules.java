package dev.cairn.tier.reclaim;

import dev.cairn.tier.Policy;
import dev.cairn.tier.Ranges;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import java.util.List;

/// Decides how much is released, and what happens to each file in the index.
final class ReleaseRules {
    enum Step {
        /// The file enters the index again when it has been copied or staged.
        UNLIST,
        /// The file has been used since it entered the index, and moves back.
        RELIST,
        /// The policy wants copies in more tiers first.
        WAIT,
        /// The file's blocks go, if the store confirms the copy.
        RELEASE
    }

    private static final int USUAL_FREE_PERCENT = 10;

    private ReleaseRules() {}

    /// It goes by the free bytes and not the usable ones: those are 0 while metadata is full, which no release mends.
    /// Writers that wait for `freeBytesMin` cannot wait for the space that will return.
    static long wantedBytes(Policy.Releasing policy, Volume.Space space, long freeBytesMin) {
        return Math.max(policy.wanted(space.totalBytes(), space.expectedFreeBytes()), freeBytesMin - space.freeBytes());
    }

    /// Whether the volume is far enough from full to wait for the end of a snapshot, and to read released files back.
    static boolean hasRoom(Policy.Releasing policy, Volume.Space space, long freeBytesMin) {
        return freeBytesMin == 0
                && space.expectedFreeBytes() >= space.totalBytes() / 200 * Math.min(policy.keepFreePercent(), USUAL_FREE_PERCENT);
    }

    /// A write enters the index with its new copy. The ctime does not count, because a link or a rename uses no contents.
    static long usedSeconds(TierFile file) {
        return Math.max(0, file.readSeconds());
    }

    static Step decide(Tier tier, TierFile file, long listedSeconds, int copiesMin) {
        if (!tier.hasCurrentCopy(file) || (file.onlineBlocks() == 0 && file.hasOffline())) {
            return Step.UNLIST;
        }
        if (usedSeconds(file) > listedSeconds) {
            return Step.RELIST;
        }
        return file.suppliers(file.version()).size() < copiesMin ? Step.WAIT : Step.RELEASE;
    }

    /// @param alsoShared with the blocks that a snapshot has: see [SnapshotRotation]
    static Ranges releasable(List<Volume.Extent> extents, boolean alsoShared) {
        var ranges = new Ranges();
        extents.stream().filter(extent -> !extent.offline() && (alsoShared || !extent.inSnapshot()))
                .forEach(one -> ranges.add(one.from(), one.to()));
        return ranges;
    }

    static long heldBytes(List<Volume.Extent> extents) {
        return extents.stream().filter(Volume.Extent::inSnapshot).mapToLong(extent -> extent.to() - extent.from()).sum();
    }
}
