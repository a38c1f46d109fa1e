package dev.cairn.tier.copy;

import dev.cairn.tier.PartSums;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import java.util.List;

/// Decides what a batch does about one file.
final class CopyRules {
    enum Step {
        NOTHING,
        /// The file has its copy and online blocks, but is missing in the index: it was staged by hand, or an agent was killed.
        LIST,
        /// Online blocks come from the volume, and offline blocks from the previous copy.
        COPY,
        /// Another tier has to bring the offline blocks back first.
        RECALL
    }

    private CopyRules() {}

    /// @param wanted        whether the policy selects the file
    /// @param offline       the file's offline extents
    /// @param readsPrevious false on format 2, whose agents could not stage old blocks from a newer copy
    static Step decide(Tier tier, TierFile file, boolean wanted, List<Volume.Extent> offline, boolean readsPrevious) {
        if (tier.hasCurrentCopy(file)) {
            return file.onlineBlocks() > 0 && !tier.isListed(file) ? Step.LIST : Step.NOTHING;
        }
        var damage = tier.damage(file);
        if ((!wanted && damage == null) || file.size() == 0) {
            return Step.NOTHING;
        }
        if (offline.isEmpty()) {
            return Step.COPY;
        }
        var previous = readsPrevious ? tier.copy(file) : null;
        if (previous != null && previous.covers(newestVersion(offline)) && damage == null) {
            return Step.COPY;
        }
        if (!file.suppliers(newestVersion(offline)).isEmpty()) {
            return Step.RECALL;
        }
        // The damaged copy is the only source. A try is worth its traffic if the bad part may be one of those that are online.
        return previous != null && damage != null && file.onlineBlocks() > 0 && offline.stream().noneMatch(one -> has(one, damage.part()))
                ? Step.COPY : Step.NOTHING;
    }

    static boolean needsLock(Tier tier, TierFile file, long nowSeconds) {
        return file.retainedUntil() > Math.max(nowSeconds, tier.lockedUntil(file)) && tier.hasCurrentCopy(file);
    }

    static long newestVersion(List<Volume.Extent> offline) {
        return offline.stream().mapToLong(Volume.Extent::version).max().orElse(0);
    }

    private static boolean has(Volume.Extent extent, long part) {
        return extent.from() < (part + 1) * PartSums.PART_BYTES && extent.to() > part * PartSums.PART_BYTES;
    }
}
