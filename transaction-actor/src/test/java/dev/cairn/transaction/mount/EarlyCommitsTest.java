package dev.cairn.transaction.mount;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongPredicate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EarlyCommitsTest {
    private static final long MILLI = 1_000_000;
    private static final int TICK_MILLIS = 250;
    private static final int MINUTE_MILLIS = 60_000;

    /// Plays three minutes, and returns the milliseconds at which a commit was early.
    private static List<Long> earlyCommits(LongPredicate changesAtMillis) {
        var early = new EarlyCommits(Duration.ofSeconds(5), 0);
        var commits = new ArrayList<Long>();
        boolean dirty = false;
        for (long millis = 1; millis < 3 * MINUTE_MILLIS; millis++) {
            if (changesAtMillis.test(millis)) {
                early.busy(millis * MILLI);
                dirty = true;
            }
            if (millis % TICK_MILLIS == 0 && dirty && early.tryTake(millis * MILLI)) {
                commits.add(millis);
                dirty = false;
            }
        }
        return commits;
    }

    @ParameterizedTest
    @ValueSource(longs = {1000, 1049, 1051, 1249})
    void a_burst_is_committed_within_half_a_second_of_its_end(long endMillis) {
        assertThat(earlyCommits(millis -> millis <= endMillis)).singleElement().matches(at -> at > endMillis && at < endMillis + 500);
    }

    @Test
    void a_busy_program_gets_no_early_commit() {
        assertThat(earlyCommits(millis -> millis % 190 == 0)).isEmpty();
    }

    @ParameterizedTest
    @ValueSource(longs = {210, 500, 1000, 3000, 5300})
    void a_trickle_gets_at_most_twelve_in_any_minute(long everyMillis) {
        var commits = earlyCommits(millis -> millis % everyMillis == 0);
        assertThat(commits).isNotEmpty()
                .allMatch(from -> commits.stream().filter(at -> at >= from && at < from + MINUTE_MILLIS).count() <= 12);
    }

    @Test
    void ten_seconds_after_a_trickle_a_burst_is_committed_early_again() {
        assertThat(earlyCommits(millis -> millis < 50_000 ? millis % 500 == 0 : millis == 61_000)).contains(61_250L);
    }
}
