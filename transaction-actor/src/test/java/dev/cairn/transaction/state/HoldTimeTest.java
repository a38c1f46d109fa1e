package dev.cairn.transaction.state;

import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class HoldTimeTest {
    private static final long MILLI = 1_000_000;

    /// Returns how long a mount keeps a wanted lock, while its program makes so many calls, one each millisecond.
    private static long heldMillis(long waitedMillis, int calls) {
        var time = new HoldTime();
        time.asked(-waitedMillis * MILLI);
        time.granted(true, 0);
        long millis = 0;
        for (; time.remaining(millis * MILLI).isPositive(); millis++) {
            if (millis < calls) {
                time.used(millis * MILLI);
            }
        }
        return millis;
    }

    @Test
    void two_busy_mounts_soon_spend_most_of_the_time_working_and_neither_starves() {
        long handOverMillis = 20;
        long held = 0;
        for (int turn = 0; turn < 4; turn++) {
            held = heldMillis(held + handOverMillis, 10_000);
        }
        assertThat(held).isBetween(5 * handOverMillis, 200L);
        assertThat(heldMillis(60_000, 10_000)).isEqualTo(200);
    }

    @Test
    void a_lock_goes_soon_after_its_last_use() {
        assertThat(heldMillis(15, 1)).isOne();
        assertThat(heldMillis(60_000, 1)).isEqualTo(25);
    }

    @Test
    void a_lock_outlasts_the_wait_for_the_next_one_but_not_endless_such_waits() {
        var time = new HoldTime();
        time.asked(-200 * MILLI);
        time.granted(true, 0);
        time.postpone(300 * MILLI);
        assertThat(time.remaining(305 * MILLI)).isPositive();
        time.postpone(700 * MILLI);
        assertThat(time.remaining(700 * MILLI)).isZero();
    }

    @Test
    void after_a_turn_that_was_cut_short_only_the_next_turn_of_writing_outlasts_a_pause() {
        var time = new HoldTime();
        time.neededDuringHandOver();
        time.asked(-15 * MILLI);
        time.granted(false, 0);
        assertThat(time.remaining(4 * MILLI)).as("a reader").isNegative();
        time.granted(true, 0);
        assertThat(time.remaining(4 * MILLI)).isPositive();
        time.granted(true, 0);
        assertThat(time.remaining(4 * MILLI)).as("a program that waits for the other machine").isNegative();
    }

    @Test
    void a_lock_that_has_cost_no_hand_over_goes_at_once() {
        assertThat(new HoldTime().remaining(-MILLI)).isZero();
    }
}
