package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The histories of replicas and of parity, on machines that run three copy jobs at once.
@Tag("slow")
@Tag("background")
class ParallelJobsHistoryTest {
    private static void assertSound(Seeds.Maker maker, int histories) {
        var seeds = new Seeds((seed, omission, log) -> {
            var history = maker.make(seed, omission, log);
            history.copyJobsMax = 3;
            return history;
        });
        Long seed = Long.getLong("cairn.seed");
        if (seed != null) {
            seeds.assertSound(seed, seed);
        } else {
            assertThat(seeds.assertSound(1, Integer.getInteger("cairn.histories", histories))).containsKey("further jobs");
        }
    }

    @Tag("simulation")
    @Test
    void replicas_hold_what_was_committed_and_are_repaired() {
        assertSound(History::new, 100);
    }

    @Tag("simulation")
    @Test
    void fragments_hold_what_was_committed_and_are_repaired() {
        assertSound(History::withParity, 16);
    }
}
