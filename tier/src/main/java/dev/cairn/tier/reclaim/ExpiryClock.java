package dev.cairn.tier.reclaim;

import dev.cairn.tier.KeepFile;
import dev.cairn.tier.KeepRules;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierState;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The time by which kept things expire: the earlier of the time that the volume has counted and the store's.
@NullMarked
public record ExpiryClock(TierContext context) {
    /// An agent's and the store's time at one moment, in seconds.
    private static final String READINGS = "store-clock";
    private static final long FRESH_SECONDS = 3600;

    /// The agent's time without the steps that do not count yet. It says whether the store has to be asked.
    long countedSeconds() throws IOException {
        long now = context.nowSeconds();
        return KeepRules.countedSeconds(KeepRules.observe(new KeepFile(context.state()).read(), now), now);
    }

    /// The store shows its time on a new object. That is an empty one of the catalogue, for which even a full directory has room.
    long agreedSeconds() throws IOException {
        long counted = countedSeconds();
        long now = context.nowSeconds();
        if (Math.abs(now - readings(context.state())[0]) >= FRESH_SECONDS) {
            var key = context.catalogue().write(List.of());
            var stored = new AtomicLong();
            context.store().list(key, object -> stored.set(object.stored().getEpochSecond()));
            HistorySweep.added(context, key, List.of());
            if (stored.get() == 0) {
                // Another agent has compacted the catalogue. Nothing expires until the next round.
                return 0;
            }
            context.state().replace(READINGS, now + " " + stored);
        }
        return Math.min(counted, now - lag(readings(context.state())).toSeconds());
    }

    /// No line of the catalogue has a later time so far, whichever clock has dated it. It goes by the reading of [#agreedSeconds].
    long latestSeconds() throws IOException {
        long[] seconds = readings(context.state());
        return Math.max(context.nowSeconds() + Math.max(0, seconds[1] - seconds[0]), context.history().get().reachedSeconds());
    }

    /// Whether a clock that has gone back was corrected: it had been ahead of the store's, and is nearer to that now.
    boolean wasAheadOfStore() throws IOException {
        long[] seconds = readings(context.state());
        return lag(seconds).isPositive() && context.nowSeconds() >= seconds[1]
                && context.nowSeconds() - seconds[1] < seconds[0] - context.nowSeconds();
    }

    /// By how much the store's clock has lately been behind this one. A reading from before a correction does not count.
    public static Duration storeLag(TierState state, Instant now) throws IOException {
        long[] seconds = readings(state);
        return Math.abs(now.getEpochSecond() - seconds[0]) < Duration.ofDays(2).toSeconds() ? lag(seconds) : Duration.ZERO;
    }

    /// Zero for the usual skew.
    private static Duration lag(long[] seconds) {
        var lag = Duration.ofSeconds(seconds[0] - seconds[1]);
        return lag.toMillis() > CatalogueTree.CLOCK_SKEW_MILLIS ? lag : Duration.ZERO;
    }

    private static long[] readings(TierState state) throws IOException {
        var line = state.line(READINGS);
        return line.matches("[0-9]{1,12} [0-9]{1,12}") ? Stream.of(line.split(" ")).mapToLong(Long::parseLong).toArray() : new long[2];
    }
}
