package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
@Tag("background")
class FullPoolHistoryTest {
    private final Seeds seeds = new Seeds(FullPoolHistory::new);

    @Tag("simulation")
    @Test
    void background_work_that_cannot_write_leaves_every_file_readable() {
        var chosen = TestSeeds.chosenOr(1, Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 1000 : 6))
                .summaryStatistics();
        var met = seeds.assertSound(chosen.getMin(), chosen.getMax());
        if (!TestSeeds.isChosen()) {
            assertThat(met).containsKeys("failed moves", "compaction moves", "clean checks");
        }
    }

    @Test
    void a_move_that_does_not_wait_for_its_write_is_missed() {
        seeds.assertMissed(Omission.MOVE_IS_WRITTEN_FIRST, 20);
    }
}
