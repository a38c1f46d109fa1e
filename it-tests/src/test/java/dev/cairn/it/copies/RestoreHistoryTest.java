package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// `-Dcairn.seed=N` plays one history and tells it, `-Dcairn.long` plays 3,000, and `-Dcairn.histories=N` so many.
@Tag("background")
@Tag("slow")
class RestoreHistoryTest {
    private static final int HISTORIES = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 3000 : 24);

    private final Seeds seeds = new Seeds(RestoreHistory::new);

    @Tag("simulation")
    @Test
    void restores_take_blocks_back_and_no_snapshot_changes() {
        var chosen = TestSeeds.chosenOr(1, HISTORIES).summaryStatistics();
        var counts = seeds.assertSound(chosen.getMin(), chosen.getMax());
        if (!TestSeeds.isChosen()) {
            assertThat(counts).as("what the histories have met").containsKeys("extents taken back", "extents abandoned", "rebuilds",
                    "claims of departed mounts", "claims on deleted snapshots", "mounts given up", "compaction moves", "healed disks");
        }
    }

    @ParameterizedTest
    @EnumSource(names = "RESTORE_.*", mode = EnumSource.Mode.MATCH_ALL)
    void a_rule_that_is_taken_out_is_missed(Omission omission) {
        seeds.assertMissed(omission, 12);
    }
}
