package dev.cairn.tier.health;

import dev.cairn.proto.TierTerms;
import dev.cairn.text.Json;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import org.jspecify.annotations.NullMarked;

/// Keeps the tier's file `terms`, which tells nodes what the policy promises and how often agents run.
@NullMarked
public final class Terms {
    private static final String FILE = "terms";
    private static final Duration LAG_LIMIT = Duration.ofHours(1);
    /// A nightly timer may be half a day late. A rarer one needs `copy.warn-after`, because a guess would hide a stall for days.
    private static final Duration TIMER_LAG_LIMIT = Duration.ofHours(36);
    /// Two runs so far apart show a timer. Nodes of version 0.5 want the runs of more than a week.
    private static final Duration RUNS_APART = Duration.ofHours(12);
    private static final int KEEP_FREE_PERCENT = 10;
    private static final int RUNS_MAX = 16;
    /// An agent that runs for a shorter time, perhaps to stage files, has not replaced the timer.
    private static final Duration TIMER_FORGOTTEN_AFTER = Duration.ofDays(2);

    /// The agent that publishes: one that keeps running, or one with `--once` before or after its work.
    public enum Run { LASTING, SINGLE_BEGUN, SINGLE_DONE }

    private Terms() {}

    /// Writes the file only if something has changed.
    public static void publish(TierContext context, Policy policy, Run run) throws IOException {
        var before = new MountedTier(context.volume(), context.state()).read(FILE, TierTerms.newBuilder()).build();
        long now = context.nowSeconds();
        var terms = of(policy);
        terms.setLockSinceSec(terms.getLockKeepSec() == before.getLockKeepSec() ? Math.min(now, before.getLockSinceSec()) : now);
        terms.setPointSinceSec(terms.getPointEverySec() == before.getPointEverySec() ? Math.min(now, before.getPointSinceSec()) : now);
        var runs = new ArrayList<>(before.getSingleRunsSecList());
        runs.removeIf(seconds -> seconds > now);
        boolean expectsAgent = before.getExpectsAgent() || run == Run.LASTING;
        if (run == Run.LASTING && !runs.isEmpty() && now - runs.getLast() > TIMER_FORGOTTEN_AFTER.toSeconds()) {
            runs.clear();
        }
        // A run that fails must not end an alarm by raising the limit. Only the first run of a new tier counts from its beginning.
        if (run == Run.SINGLE_DONE || (runs.isEmpty() && !expectsAgent)) {
            if (runs.isEmpty() || now - runs.getLast() >= RUNS_APART.toSeconds()) {
                runs.add(now);
            }
            // One run by hand for a dead agent is no timer.
            expectsAgent &= runs.size() == 1;
        }
        terms.setExpectsAgent(expectsAgent).addAllSingleRunsSec(runs.subList(Math.max(0, runs.size() - RUNS_MAX), runs.size()));
        if (!terms.build().equals(before)) {
            context.state().replace(FILE, Json.sparse(terms));
        }
    }

    private static TierTerms.Builder of(Policy policy) {
        var every = policy.verify().every();
        return TierTerms.newBuilder().setCopyAfterSec(policy.copy().after().toSeconds())
                .setMaxDelaySec(policy.copy().maxDelay().toSeconds()).setWarnAfterSec(policy.copy().warnAfter().toSeconds())
                .setKeepFreePercent(policy.release().keepFreePercent())
                .setVerifyEverySec(every == null ? 0 : every.toSeconds())
                .setPointEverySec(policy.makesPoints() ? policy.pointEvery().toSeconds() : 0)
                .setLockKeepSec(policy.history().locks() ? policy.history().lockedKeep().toSeconds() : 0);
    }

    /// Until an agent has written the file, the defaults of a policy hold. An agent of an earlier version may run from a timer.
    static TierTerms read(TierView view) throws IOException {
        var terms = view.read(FILE, TierTerms.newBuilder());
        if (terms.getMaxDelaySec() == 0) {
            terms.setCopyAfterSec(Duration.ofMinutes(1).toSeconds()).setMaxDelaySec(Duration.ofHours(1).toSeconds());
            if (!view.lines(Batches.PLACE).isEmpty()) {
                terms.addSingleRunsSec(0);
            }
        }
        return (terms.hasKeepFreePercent() ? terms : terms.setKeepFreePercent(KEEP_FREE_PERCENT)).build();
    }

    static boolean isFromTimer(TierTerms terms) {
        return terms.getSingleRunsSecCount() > 0 && !terms.getExpectsAgent();
    }

    static long lagLimitSeconds(TierTerms terms) {
        if (terms.getWarnAfterSec() != 0) {
            return terms.getWarnAfterSec();
        }
        return (isFromTimer(terms) ? TIMER_LAG_LIMIT : LAG_LIMIT).toSeconds();
    }
}
