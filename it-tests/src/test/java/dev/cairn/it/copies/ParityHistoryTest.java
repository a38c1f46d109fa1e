package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// Both simulations with parity. `-Dcairn.seed=N` plays one history and tells it, and `-Dcairn.histories=N` plays so many.
@Tag("background")
class ParityHistoryTest {
    private static final int SEARCH_MAX = Integer.getInteger("cairn.search", 300);

    private final Seeds scripted = new Seeds(History::withParity);
    private final Seeds clusters = new Seeds(ParityHistory::new);

    private static void assertSound(Seeds seeds, int histories, String... met) {
        Long seed = Long.getLong("cairn.seed");
        if (seed != null) {
            seeds.assertSound(seed, seed);
            return;
        }
        int last = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 500 * histories : histories);
        assertThat(seeds.assertSound(1, last)).as("what the histories have met").containsKeys(met);
    }

    /// The quick set plays the first few histories of the next test.
    @Test
    void the_first_histories_are_sound() {
        assertThat(scripted.assertSound(1, 2)).containsKey("jobs");
    }

    @Tag("slow")
    @Tag("simulation")
    @Test
    void fragments_hold_what_was_committed_and_are_repaired_whatever_fails() {
        assertSound(scripted, 8, "jobs", "commits with reports", "refused appends", "claims of survival", "reads round a slow disk");
    }

    @Tag("simulation")
    @Tag("slow")
    @Test
    void files_and_snapshots_survive_conversions_and_what_their_code_bears() {
        assertSound(clusters, 5, "conversions to parity", "conversions to replicas", "drills", "scrubs", "fills", "rebuilds",
                "snapshots", "expired snapshots", "returns from scratch blocks", "clean checks");
    }

    @Tag("slow")
    @Test
    void a_seed_repeats_its_history() {
        scripted.assertRepeatable(7);
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(names = "PARITY_.*", mode = EnumSource.Mode.MATCH_ALL)
    void a_rule_that_is_taken_out_is_missed(Omission omission) {
        scripted.assertMissed(omission, SEARCH_MAX);
    }

    @Tag("slow")
    @Test
    void a_file_system_that_appends_in_place_is_noticed() {
        clusters.assertMissed(Omission.PARITY_BLOCK_NEVER_CHANGES, SEARCH_MAX);
    }
}
