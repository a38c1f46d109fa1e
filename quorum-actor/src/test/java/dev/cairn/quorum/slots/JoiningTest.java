package dev.cairn.quorum.slots;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.quorum.slots.Joining.Action;
import dev.cairn.quorum.slots.Joining.View;
import java.time.Duration;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.Test;

class JoiningTest {
    private static final int SELF = 0, NOBODY = -1;
    private static final Duration LONG = Duration.ofMinutes(5);

    private final Joining joining = new Joining(SELF, 0);
    private Duration tick = Joining.TICK;
    private OptionalInt serving = OptionalInt.empty();
    private boolean placed = true;
    private long retaken, nowNanos;

    private View view(int leader, Integer... joined) {
        return new View(Set.of(joined), 2, leader == NOBODY ? OptionalInt.empty() : OptionalInt.of(leader), serving, retaken);
    }

    /// The first decision within that time.
    private Action within(Duration time, View view) {
        var action = Action.WAIT;
        for (long end = nowNanos + time.toNanos(); nowNanos < end && action == Action.WAIT; nowNanos += tick.toNanos()) {
            if (placed) joining.serverPlaced();
            action = joining.tick(view, nowNanos);
        }
        return action;
    }

    private void assertAfter(Duration time, View view, Action expected) {
        assertThat(within(time.minus(tick), view)).isEqualTo(Action.WAIT);
        assertThat(within(tick.multipliedBy(2), view)).isEqualTo(expected);
    }

    @Test
    void the_only_one_who_votes_founds_its_cluster_at_once() {
        assertThat(joining.tick(new View(Set.of(), 1, OptionalInt.of(SELF), serving, 0), 0)).isEqualTo(Action.FOUND);
    }

    @Test
    void only_the_leader_founds_a_cluster_and_looks_for_one_first() {
        assertThat(within(LONG, view(NOBODY))).isEqualTo(Action.WAIT);
        assertAfter(Joining.LOOKED, view(SELF), Action.FOUND);
        assertThat(within(tick, view(SELF))).as("founding takes a moment").isEqualTo(Action.WAIT);
    }

    @Test
    void the_leader_founds_nothing_beside_a_server_that_works() {
        serving = OptionalInt.of(2);
        assertThat(joining.contact(view(SELF), List.of(1, 2))).isEqualTo(2);
        assertAfter(Joining.ALONE, view(SELF), Action.GIVE_UP);
    }

    @Test
    void a_cluster_that_places_no_server_is_given_up_even_by_the_leader() {
        placed = false;
        within(LONG, view(NOBODY));
        assertAfter(Joining.UNPLACED, view(SELF, 0, 1, 2), Action.GIVE_UP_UNPLACED);
    }

    @Test
    void a_cluster_without_a_majority_is_given_up_and_the_leader_waits_longer() {
        assertThat(within(LONG, view(NOBODY, 0, 1))).isEqualTo(Action.WAIT);
        assertThat(within(Joining.APART, view(SELF, 0))).isEqualTo(Action.WAIT);
        assertAfter(Joining.TOO_FEW, view(NOBODY, 0), Action.GIVE_UP);
    }

    @Test
    void a_majority_without_the_leader_gives_way() {
        assertThat(within(LONG, view(1, 0, 1))).isEqualTo(Action.WAIT);
        assertAfter(Joining.APART, view(2, 0, 1), Action.GIVE_UP_APART);
    }

    @Test
    void a_slot_that_is_not_let_in_begins_anew() {
        assertAfter(Joining.ALONE, view(1), Action.GIVE_UP_APART);
    }

    @Test
    void a_starved_slot_waits_longer() {
        tick = Joining.TICK.multipliedBy(20);
        assertAfter(Joining.TOO_FEW.multipliedBy(10), view(NOBODY, 0), Action.GIVE_UP);
    }

    @Test
    void a_server_that_is_deposed_again_and_again_gives_way_unless_it_is_rare() {
        for (int day = 0; day < 10; day++) {
            retaken += Joining.RETAKES_MAX;
            assertThat(within(LONG, view(1, 0, 1))).isEqualTo(Action.WAIT);
        }
        retaken += Joining.RETAKES_MAX + 1;
        assertThat(within(tick, view(SELF, 0, 1))).as("the leader gives way last").isEqualTo(Action.WAIT);
        assertThat(within(tick, view(1, 0, 1))).isEqualTo(Action.GIVE_UP_DEPOSED);
    }

    @Test
    void a_slot_that_returns_from_a_partition_has_no_backing_for_its_server() {
        assertThat(joining.hasBacking(view(SELF, 0))).as("it still takes itself for the leader").isFalse();
        assertThat(joining.hasBacking(view(1, 0))).isFalse();
        assertThat(joining.hasBacking(view(NOBODY, 0, 2))).isTrue();
    }
}
