package dev.cairn.quorum.server.core;

import dev.cairn.quorum.server.decision.DecisionDraft;
import java.time.Duration;
import java.util.function.LongSupplier;
import org.jspecify.annotations.NullMarked;

/// Begins an epoch of the journal with each term and each hour. A virtual machine that is resumed from a snapshot goes on in the same
/// term as its original, and only the time of day shows that.
@NullMarked
final class EpochSchedule {
    private static final Duration EPOCH_MAX = Duration.ofHours(1);

    private final LongSupplier unixMillis;
    private final LongSupplier ids;
    private long beganUnixMillis;

    EpochSchedule(LongSupplier unixMillis, LongSupplier ids) {
        this.unixMillis = unixMillis;
        this.ids = ids;
    }

    void begin(DecisionDraft draft) {
        beganUnixMillis = unixMillis.getAsLong();
        draft.beginEpoch(ids.getAsLong());
    }

    void tick(DecisionDraft draft) {
        if (Math.abs(unixMillis.getAsLong() - beganUnixMillis) >= EPOCH_MAX.toMillis()) {
            begin(draft);
        }
    }
}
