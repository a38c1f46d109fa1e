package dev.cairn.tier.copy;

import dev.cairn.proto.PointState;
import dev.cairn.proto.SharedOut;
import dev.cairn.tier.Policy;
import java.time.Duration;
import org.jspecify.annotations.NullMarked;

/// Decides when a restore point is made, and when its chain begins anew.
@NullMarked
final class PointRules {
    /// A new tier gets this time for its policy to be edited, or for a restore to begin.
    private static final long FIRST_AFTER_SECONDS = Duration.ofHours(1).toSeconds();
    private static final int ATTEMPTS_PER_INTERVAL = 4;
    /// Fetching a part costs a restore about as much as so many lines.
    private static final int WEIGHT_PER_PART = 100;
    private static final int SHORT_CHAIN_WEIGHT = 100 * WEIGHT_PER_PART;

    private PointRules() {}

    /// @param once a timer that fires a little early must not skip a point
    static boolean isDue(PointState last, long everySeconds, long tierCreatedSeconds, long nowSeconds, boolean once) {
        if (last.getStartedSec() == 0) {
            return Math.abs(nowSeconds - tierCreatedSeconds) >= Math.min(everySeconds, FIRST_AFTER_SECONDS);
        }
        long interval = last.getTrouble().isEmpty() ? everySeconds : everySeconds / ATTEMPTS_PER_INTERVAL;
        return Math.abs(nowSeconds - last.getStartedSec()) >= (once ? interval * 5 / 6 : interval);
    }

    /// During a long import a point would hold its snapshot for days, and compete with the copiers for the same files.
    static boolean hasBacklog(SharedOut cursor, Policy.Copying wanted, long nowSeconds) {
        return cursor.getWaiting() && nowSeconds - cursor.getCaughtUpSec() > 2 * wanted.maxDelay().toSeconds();
    }

    /// Identifies the files that the policy selects. When this value changes, the next restore point starts a new chain.
    ///
    /// If the policy excludes files, a chain of version 0.6 may have outdated copies of them. The suffix ends such a chain too.
    static String selection(Policy.Copying wanted) {
        return wanted.fingerprint() + (wanted.wantsAll() ? "" : "/current");
    }

    /// Recognises such a chain of version 0.6. Its newest point may wrongly count as complete, so the next point is made at once.
    static boolean mayHaveOutdatedCopies(PointState.Chain chain, Policy.Copying wanted) {
        return !wanted.wantsAll() && chain.getCopying().equals(wanted.fingerprint());
    }

    static long weight(int lines) {
        return (long) WEIGHT_PER_PART + lines;
    }

    /// A restore reads the whole chain. Once that has doubled, a new chain costs no more than the parts that were added to the old one.
    static boolean isTooLong(PointState.Chain chain) {
        return chain.getFirstPointWeight() != 0 && chain.getWeight() > 2 * chain.getFirstPointWeight() + SHORT_CHAIN_WEIGHT;
    }
}
