package dev.cairn.tier.store;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SealTest {
    private static final long DAY_MILLIS = 86_400_000;

    /// The state of day 5 is wanted, and the later seal is of day 10.
    @ParameterizedTest
    @CsvSource({
        "the earlier locks still hold, 45, 500, 40, false",
        "the history was made longer, 45, 500, 100, true",
        "locking was off for a time, 0, 55, 20, true",
        "the state has expired, 45, 55, 46, false",
        "the later seal ends the locking, 45, 0, 46, false"})
    void a_later_seal_counts_only_for_a_kept_state_that_has_lost_its_locks(String why, long earlierUntilDay, long laterUntilDay, long today,
            boolean counts) {
        var earlier = new Seal("1", 1, earlierUntilDay * DAY_MILLIS / 1000);
        var later = new Seal("1", 10 * DAY_MILLIS, laterUntilDay * DAY_MILLIS / 1000);
        assertThat(later.supersedes(earlier, later.madeMillis(), 5 * DAY_MILLIS, today * DAY_MILLIS)).as(why).isEqualTo(counts);
    }
}
