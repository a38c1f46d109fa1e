package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("background")
class AgedHistoryTest {
    /// It has rolling snapshots, and room for a reserve. The next seed has parity.
    private static final int FIRST_SEED = 6;

    @Tag("simulation")
    @Test
    void an_aged_volume_is_compacted_and_rebuilt_as_forecast() {
        int histories = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 500 : 2);
        var seeds = TestSeeds.chosenOr(FIRST_SEED, FIRST_SEED + histories - 1).summaryStatistics();
        var met = new Seeds(AgedHistory::new).assertSound(seeds.getMin(), seeds.getMax());
        if (!TestSeeds.isChosen()) {
            assertThat(met).containsKeys("compaction moves", "snapshots that compaction awaits", "rebuilds", "clean checks");
        }
    }

    /// Each odd multiple of five has parity, and fills the metadata beside a snapshot.
    @Test
    void packing_changes_no_file_although_a_machine_fails_and_a_disk_dies() {
        assertThat(new Seeds(AgedHistory::new).assertSound(5, 5)).containsKeys("packed chunks", "clean checks");
    }
}
