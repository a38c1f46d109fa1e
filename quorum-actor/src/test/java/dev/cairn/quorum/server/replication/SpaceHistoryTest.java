package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.quorum.server.replication.SpaceHistory.Omission;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// `-Dcairn.seed=N` plays one history, `-Dcairn.long` plays 1000, and `-Dcairn.histories=N` so many.
@Tag("slow")
@Tag("background")
class SpaceHistoryTest {
    private static final int EVENTS = 10;
    /// A missing rule shows early, so its search plays short histories.
    private static final int MUTANT_EVENTS = 1;
    private static final int MUTANT_SEEDS_MAX = 30;

    @Tag("simulation")
    @Test
    void free_space_moves_only_as_the_four_rules_allow() {
        var met = new TreeSet<String>();
        var failures = new TreeMap<Integer, String>();
        TestSeeds.chosenOr(1, Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 1000 : 7)).forEach(seed -> {
            var history = new SpaceHistory(seed, Omission.NONE);
            try {
                history.play(EVENTS);
            } catch (AssertionError e) {
                failures.put(seed, e.getMessage());
                System.out.println("seed " + seed + ": " + e.getMessage());
            }
            met.addAll(history.met);
            System.out.println("seed " + seed + " has met " + history.met);
        });
        assertThat(failures).isEmpty();
        if (!TestSeeds.isChosen()) {
            assertThat(met).contains("draining for a reserve", "draining for a rebuild", "tried rebuilds", "announced sizes",
                    "outgrown limits");
        }
    }

    /// @param hint the seed that is tried first. One that no longer shows the harm only costs time, and the log names another
    @ParameterizedTest
    @CsvSource({"RESERVE_LEAVES_DF_AT_ONCE, 4", "DRAINING_NEEDS_A_CHOICE, 1", "REBUILD_KEEPS_ITS_GAPS, 8", "SIZE_COUNTS_THE_RESERVE, 4"})
    void a_rule_that_is_taken_out_is_missed(Omission omission, int hint) {
        var harmed = IntStream.iterate(hint, seed -> seed + SpaceHistory.NEEDS_GAPS_EVERY).limit(MUTANT_SEEDS_MAX)
                .filter(seed -> isHarmed(seed, omission)).findFirst();
        assertThat(harmed).as("a history that notices it").isPresent();
        new SpaceHistory(harmed.orElseThrow(), Omission.NONE).play(MUTANT_EVENTS);
    }

    private static boolean isHarmed(int seed, Omission omission) {
        try {
            new SpaceHistory(seed, omission).play(MUTANT_EVENTS);
            return false;
        } catch (AssertionError e) {
            System.out.println(omission + ": seed " + seed + ": " + e.getMessage().lines().findFirst().orElse(""));
            return e instanceof SpaceOracle.Violation;
        }
    }
}
