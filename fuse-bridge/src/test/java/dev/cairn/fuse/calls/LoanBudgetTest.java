package dev.cairn.fuse.calls;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class LoanBudgetTest {
    private static final long WINDOW = 2048;
    private static final long FREE = 240 * WINDOW;
    private static final int WRITERS = 3;

    private final LoanBudget budget = new LoanBudget();

    /// Returns the blocks that the key gets.
    private long borrowAll(long key, long blocksEach, long freeBlocks) {
        long blocks = 0;
        while (budget.begin(key)) {
            if (!budget.reserve(key, blocksEach, freeBlocks, WRITERS)) {
                budget.end(key, 0);
                break;
            }
            blocks += blocksEach;
        }
        return blocks;
    }

    @Test
    void all_keys_at_all_writers_get_a_quarter_of_the_free_space() {
        assertThat(WRITERS * LongStream.range(0, 1024).map(key -> borrowAll(key, WINDOW, FREE)).sum())
                .isBetween(FREE / 4, FREE / 4 + WRITERS * WINDOW);
    }

    @Test
    void a_key_leaves_room_for_others() {
        assertThat(borrowAll(1, WINDOW, FREE)).isEqualTo(11 * WINDOW);
        assertThat(borrowAll(2, 1, FREE)).isEqualTo(LoanBudget.LOANS_OF_KEY_MAX);
    }

    @Test
    void a_nearly_full_volume_lends_one_window_at_a_time() {
        assertThat(borrowAll(1, WINDOW, 2 * WINDOW)).isEqualTo(WINDOW);
        assertThat(borrowAll(2, WINDOW, 2 * WINDOW)).isZero();
        budget.end(1, WINDOW);
        assertThat(borrowAll(2, WINDOW, 2 * WINDOW)).isEqualTo(WINDOW);
    }
}
