package dev.cairn.quorum.slots;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.quorum.slots.Joining.Action;
import org.junit.jupiter.api.Test;

class JoiningTest {
    private static final long LOOKED = Joining.LOOKED.toNanos(), TOO_FEW = Joining.TOO_FEW.toNanos();

    private final Joining joining = new Joining(0);

    @Test
    void the_only_one_who_votes_founds_its_cluster_at_once() {
        assertThat(new Joining(0).tick(0, 1, true, 0)).isEqualTo(Action.FOUND);
    }

    @Test
    void a_slot_without_a_majority_never_founds_one() {
        for (long now = 0; now < 1000 * LOOKED; now += LOOKED) assertThat(joining.tick(0, 2, false, now)).isEqualTo(Action.WAIT);
    }

    @Test
    void the_leader_looks_for_a_cluster_before_it_founds_one() {
        joining.tick(0, 2, false, 5 * LOOKED);
        assertThat(joining.tick(0, 2, true, 6 * LOOKED - 1)).as("it leads since now").isEqualTo(Action.WAIT);
        assertThat(joining.tick(0, 2, true, 6 * LOOKED)).isEqualTo(Action.FOUND);
        assertThat(joining.tick(0, 2, true, 6 * LOOKED + 1)).as("founding takes a moment").isEqualTo(Action.WAIT);
    }

    @Test
    void a_cluster_that_places_no_server_is_given_up_even_by_the_leader() {
        long unplaced = Joining.UNPLACED.toNanos();
        joining.tick(0, 2, false, unplaced);
        assertThat(joining.tick(3, 2, true, 2 * unplaced - 1)).as("the time counts from the join").isEqualTo(Action.WAIT);
        joining.serverPlaced(2 * unplaced);
        assertThat(joining.tick(3, 2, true, 3 * unplaced - 1)).isEqualTo(Action.WAIT);
        assertThat(joining.tick(3, 2, true, 3 * unplaced)).isEqualTo(Action.GIVE_UP_UNPLACED);
    }

    @Test
    void a_cluster_without_a_majority_is_given_up_unless_it_is_the_leaders() {
        joining.tick(2, 2, false, TOO_FEW);
        assertThat(joining.tick(1, 2, false, 2 * TOO_FEW - 1)).isEqualTo(Action.WAIT);
        assertThat(joining.tick(1, 2, true, 2 * TOO_FEW)).isEqualTo(Action.WAIT);
        assertThat(joining.tick(1, 2, false, 3 * TOO_FEW)).isEqualTo(Action.GIVE_UP);
    }
}
