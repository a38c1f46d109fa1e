package dev.cairn.tier.reclaim;

import dev.cairn.proto.KeepState;
import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.store.HistoryPolicy;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The `history.keep` and `deleted.keep` that an agent goes by. It carries out what the [KeepRules] decide.
@NullMarked
public final class KeepTimes {
    private static final Logger LOG = LoggerFactory.getLogger(KeepTimes.class);

    private final TierContext context;
    private final Supplier<Policy> policy;
    private final KeepFile file;
    private volatile KeepState state;
    private volatile List<String> announced = List.of();

    public KeepTimes(TierContext context, Supplier<Policy> policy) throws IOException {
        this.policy = policy;
        file = new KeepFile(context.state());
        state = file.read();
        this.context = context.withHistory(this::history);
    }

    public HistoryPolicy history() {
        return KeepRules.history(state, policy.get());
    }

    public Duration deleted() {
        return Duration.ofSeconds(KeepRules.follow(state, policy.get()).getDeleted().getInForceSec());
    }

    /// Call it before anything expires.
    public void refresh() throws IOException {
        var seen = file.update(this::advance, false);
        if (seen.getClockIsBehind() && new ExpiryClock(context).wasAheadOfStore()) {
            seen = file.update(stored -> advance(KeepRules.confirmClock(stored, context.nowSeconds())), false);
        }
        state = seen;
        if (seen.getStepsCount() > 0 && seen.getStepsList().getLast().getToSec() == seen.getSeenSec()) {
            // Only now can the store show whether it has made the step too.
            var _ = new ExpiryClock(context).agreedSeconds();
        }
        if (!KeepRules.shorten(seen, KeepRules.countedSeconds(seen, context.nowSeconds())).equals(seen)) {
            long agreed = new ExpiryClock(context).agreedSeconds();
            state = file.update(stored -> KeepRules.shorten(advance(stored), agreed), false);
        }
        var all = KeepRules.announcements(state, context.tier().name());
        all.stream().filter(one -> !announced.contains(one)).forEach(LOG::warn);
        announced = all;
    }

    private KeepState advance(KeepState stored) {
        return KeepRules.follow(KeepRules.observe(stored, context.nowSeconds()), policy.get());
    }
}
