package dev.cairn.tier;

import dev.cairn.proto.KeepState;
import dev.cairn.proto.KeepState.Period;
import dev.cairn.text.Ages;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.HistoryPolicy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.jspecify.annotations.NullMarked;

/// Decides for how long a tier keeps replaced and deleted files. Whatever would end them early counts only after a week: a shorter
/// time in the policy, and a long step of the clock. What is taken back within that week has had no effect.
@NullMarked
public final class KeepRules {
    private static final long DELAY_SECONDS = Duration.ofDays(7).toSeconds();
    private static final long HOUR_SECONDS = 3600;
    private static final long SKEW_SECONDS = CatalogueTree.CLOCK_SKEW_MILLIS / 1000;
    private static final long DEFAULT_KEEP_SECONDS = Duration.ofDays(30).toSeconds();
    /// A monthly timer makes shorter steps.
    private static final long ANNOUNCED_STEP_SECONDS = Duration.ofDays(35).toSeconds();

    private KeepRules() {}

    /// Takes a reading of an agent's clock.
    public static KeepState observe(KeepState state, long nowSeconds) {
        if (nowSeconds < state.getReachedSec() - SKEW_SECONDS) {
            return state.toBuilder().setClockIsBehind(true).build();
        }
        var next = state.toBuilder().clearClockIsBehind().clearSteps().setSeenSec(nowSeconds);
        for (var step : state.getStepsList()) {
            // A clock that is corrected into the step has still made the first part of it.
            long to = Math.min(step.getToSec(), nowSeconds);
            if (to - step.getFromSec() > stepSecondsMax(state) && nowSeconds < to + DELAY_SECONDS) {
                next.addSteps(step.toBuilder().setToSec(to));
            }
        }
        if (state.getSeenSec() != 0 && nowSeconds - state.getSeenSec() > stepSecondsMax(state)) {
            next.addStepsBuilder().setFromSec(state.getSeenSec()).setToSec(nowSeconds);
        }
        return next.setReachedSec(Math.max(state.getReachedSec(), countedSeconds(next.build(), nowSeconds))).build();
    }

    /// The steps of a daily timer count at once, unless they would be a large part of the kept time.
    private static long stepSecondsMax(KeepState state) {
        long keep = state.getHistory().getInForceSec() > 0 ? state.getHistory().getInForceSec() : state.getDeleted().getInForceSec();
        return Math.clamp(keep / 4, 2 * HOUR_SECONDS, 26 * HOUR_SECONDS);
    }

    /// The time for expiry, from a state that has observed this reading.
    public static long countedSeconds(KeepState state, long nowSeconds) {
        return nowSeconds - state.getStepsList().stream().mapToLong(step -> step.getToSec() - step.getFromSec()).sum();
    }

    /// Takes the operator's word that the clock is right.
    public static KeepState confirmClock(KeepState state, long nowSeconds) {
        return state.toBuilder().clearClockIsBehind().clearSteps().setSeenSec(nowSeconds).setReachedSec(nowSeconds).build();
    }

    /// Puts the policy's longer times in force, and announces its shorter ones.
    public static KeepState follow(KeepState state, Policy policy) {
        // Without the line, only a tier that has no history stays without one.
        long history = !policy.isWritten("history.keep") && state.getHistory().getInForceSec() > 0 ? DEFAULT_KEEP_SECONDS
                : policy.history().keep().toSeconds();
        return state.toBuilder().setHistory(follow(state.getHistory(), history, state.getSeenSec()))
                .setDeleted(follow(state.getDeleted(), policy.keepDeleted().toSeconds(), state.getSeenSec())).build();
    }

    private static Period follow(Period period, long wantedSeconds, long nowSeconds) {
        if (wantedSeconds >= period.getInForceSec()) {
            return period(wantedSeconds);
        }
        boolean isAnnounced = isPending(period) && wantedSeconds >= period.getWantedSec();
        return period.toBuilder().setWantedSec(wantedSeconds)
                .setAnnouncedSec(isAnnounced ? Math.min(period.getAnnouncedSec(), nowSeconds) : nowSeconds).build();
    }

    public static Period period(long seconds) {
        return Period.newBuilder().setInForceSec(seconds).setWantedSec(seconds).build();
    }

    public static boolean isPending(Period period) {
        return period.getWantedSec() < period.getInForceSec();
    }

    /// Puts the shorter times in force whose week has ended by then.
    public static KeepState shorten(KeepState state, long bySeconds) {
        return state.toBuilder().setHistory(shorten(state.getHistory(), bySeconds)).setDeleted(shorten(state.getDeleted(), bySeconds))
                .build();
    }

    private static Period shorten(Period period, long bySeconds) {
        return isPending(period) && period.getAnnouncedSec() + DELAY_SECONDS <= bySeconds ? period(period.getWantedSec()) : period;
    }

    public static HistoryPolicy history(KeepState state, Policy policy) {
        var period = follow(state, policy).getHistory();
        return new HistoryPolicy(Duration.ofSeconds(period.getInForceSec()), policy.history().lock(),
                Duration.ofSeconds(period.getWantedSec()), state.getReachedSec());
    }

    /// A state in which only the clock has moved is stored once an hour.
    static boolean isWorthStoring(KeepState stored, KeepState next) {
        return Math.abs(next.getSeenSec() - stored.getSeenSec()) >= HOUR_SECONDS || next.getReachedSec() < stored.getReachedSec()
                || !next.toBuilder().setSeenSec(stored.getSeenSec()).setReachedSec(stored.getReachedSec()).build().equals(stored);
    }

    /// @param setting that has been shortened, or "clock"
    public record Announcement(String setting, String what, String remedy) {}

    /// What an operator has to hear, each with its remedy.
    public static List<String> announcements(KeepState state, String tier) {
        return pending(state, tier).stream().map(one -> one.what + ": " + one.remedy).toList();
    }

    public static List<Announcement> pending(KeepState state, String tier) {
        var all = new ArrayList<Announcement>();
        periods(state).forEach((name, period) -> {
            if (isPending(period)) {
                all.add(new Announcement(name, "%s falls from %s to %s at %s or later".formatted(name, text(period.getInForceSec()),
                        text(period.getWantedSec()), Instant.ofEpochSecond(period.getAnnouncedSec() + DELAY_SECONDS)),
                        "put the policy back, or run 'cairn tier confirm %s DIR' to delete what is older now".formatted(tier)));
            }
        });
        var remedy = "correct the clock, or if it is right run 'cairn tier confirm --clock " + tier + " DIR'";
        for (var step : state.getStepsList()) {
            if (step.getToSec() - step.getFromSec() > ANNOUNCED_STEP_SECONDS) {
                all.add(new Announcement("clock", "an agent's clock went from %s to %s, and old versions expire by that a week later"
                        .formatted(Instant.ofEpochSecond(step.getFromSec()), Instant.ofEpochSecond(step.getToSec())), remedy));
            }
        }
        if (state.getClockIsBehind()) {
            all.add(new Announcement("clock",
                    "an agent's clock has gone back from " + Instant.ofEpochSecond(state.getReachedSec()) + ", so expiry waits", remedy));
        }
        return all;
    }

    /// By the name of their settings.
    public static SortedMap<String, Period> periods(KeepState state) {
        return new TreeMap<>(Map.of("history.keep", state.getHistory(), "deleted.keep", state.getDeleted()));
    }

    public static String text(long keepSeconds) {
        return keepSeconds >= Policy.FOREVER.toSeconds() ? "forever" : Ages.text(Duration.ofSeconds(keepSeconds));
    }
}
