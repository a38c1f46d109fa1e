package dev.cairn.tier.reclaim;

import dev.cairn.proto.HistoryPass;
import dev.cairn.tier.store.HistoryPolicy;
import java.time.Duration;
import java.time.Instant;
import org.jspecify.annotations.NullMarked;

/// Decides when a [HistorySweep] runs, apart from the renewal of locks. A pass reads the whole catalogue, so it needs a reason, and
/// the changes since the last pass have to pay for it. Between the passes over a large catalogue, an [ExpiryQueue] does the deleting.
@NullMarked
final class SweepRules {
    private static final long DAY_SECONDS = Duration.ofDays(1).toSeconds();
    /// A pass that too few changes pay for runs after this time, so that expired contents do not stay for ever.
    private static final long DEFERRED_SECONDS_MAX = 30 * DAY_SECONDS;
    /// The same beside a queue, which misses only what killed agents and a lack of metadata space have left.
    private static final long QUEUED_SECONDS_MAX = 365 * DAY_SECONDS;
    /// A pass waits so many times as long as the last one took.
    private static final int REST_FACTOR = 100;
    private static final long SHORT_PASS_MILLIS = 10_000;
    private static final long SMALL_CATALOGUE_BYTES = 1 << 20;
    /// About what a full batch adds to the catalogue.
    private static final long BYTES_PER_BATCH = 128 << 10;

    /// What has happened since the last pass began.
    ///
    /// @param unlocked the store has refused a lock
    record Since(long batches, boolean requested, boolean unlocked) {}

    private SweepRules() {}

    /// Renewing locks takes a full pass anyway.
    static boolean wantsQueue(HistoryPass last, HistoryPolicy policy) {
        return policy.keeps() && !policy.locks() && last.getCatalogueBytes() > SMALL_CATALOGUE_BYTES;
    }

    static boolean isQueueDue(HistoryPass last, HistoryPolicy policy, Instant now) {
        // A daily timer that fires a little early must not skip a day.
        return last.getQueueServedSec() != 0 && !policy.isBehind(now)
                && Math.abs(now.getEpochSecond() - last.getQueueServedSec()) >= Math.min(DAY_SECONDS * 5 / 6, policy.periodSeconds());
    }

    /// @param once the agent ends soon, so a short pass does not wait
    static boolean isDue(HistoryPass last, Since since, HistoryPolicy policy, Instant now, boolean once) {
        long ageSeconds = Math.abs(now.getEpochSecond() - last.getStartedSec());
        boolean dayPassed = ageSeconds >= Math.min(DAY_SECONDS, policy.periodSeconds());
        boolean rested = ageSeconds * 1000 >= REST_FACTOR * last.getTookMs()
                || ((once || dayPassed) && last.getTookMs() < SHORT_PASS_MILLIS);
        boolean misdated = last.getFromSec() > now.getEpochSecond() + DAY_SECONDS && !policy.isBehind(now);
        if (last.getKeepSec() != policy.keep().toSeconds() || ((rested || dayPassed) && (since.unlocked || misdated))) {
            return true;
        }
        boolean mayExpire = last.getOldestEndSec() + last.getKeepSec() <= now.getEpochSecond()
                || last.getStartedSec() > now.getEpochSecond();
        boolean hasReason = since.requested || (dayPassed && (since.batches > 0 || mayExpire));
        boolean paidFor = last.getCatalogueBytes() <= SMALL_CATALOGUE_BYTES + since.batches * BYTES_PER_BATCH;
        if (last.getQueueServedSec() != 0) {
            return hasReason && ageSeconds >= (rested && paidFor ? DEFERRED_SECONDS_MAX : QUEUED_SECONDS_MAX);
        }
        return hasReason && ((rested && paidFor) || ageSeconds >= DEFERRED_SECONDS_MAX);
    }
}
