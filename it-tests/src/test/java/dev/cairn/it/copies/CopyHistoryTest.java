package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// `-Dcairn.seed=N` plays one history and tells it, `-Dcairn.long` plays 100 000, and `-Dcairn.histories=N` so many.
@Tag("background")
class CopyHistoryTest {
    private static final int HISTORIES = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 100_000 : 100);
    private static final int SEARCH_MAX = Integer.getInteger("cairn.search", 3000);

    private final Seeds seeds = new Seeds(History::new);

    /// The quick set plays the first few histories of the next test.
    @Test
    void the_first_histories_are_sound() {
        assertThat(seeds.assertSound(1, 15)).containsKeys("jobs", "commits with reports");
    }

    @Tag("slow")
    @Tag("simulation")
    @Test
    void copies_hold_what_was_committed_and_are_repaired_whatever_fails() {
        Long seed = Long.getLong("cairn.seed");
        if (seed != null) {
            seeds.assertSound(seed, seed);
            return;
        }
        assertThat(seeds.assertSound(1, HISTORIES)).as("what the histories have met").containsKeys("jobs", "commits with reports",
                "merges with reports", "committed blocks moved", "mounts gone", "lost devices", "losses of all power", "verifications",
                "claims of survival", "claims of failed health", "late errors", "lost writes", "misdirected writes", "clones",
                "disks reverted while running", "dead partners of reverted disks", "refused flushes", "range flushes beside a write-back");
    }

    @Test
    void a_seed_repeats_its_history() {
        seeds.assertRepeatable(7);
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(names = "NONE|MOVE_.*|CLUSTER_.*|PARITY_.*|RESTORE_.*", mode = EnumSource.Mode.MATCH_NONE)
    void a_rule_that_is_taken_out_is_missed(Omission omission) {
        seeds.assertMissed(omission, SEARCH_MAX);
    }
}
