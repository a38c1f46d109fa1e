package dev.cairn.node.secret;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.node.secret.SecretPlan.Mount;
import dev.cairn.node.secret.SecretPlan.Peer;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SecretPlanTest {
    private static final List<Peer> LINKED = List.of(new Peer("slot", "192.0.2.1", false), new Peer("good", "192.0.2.2", false),
            new Peer("stolen", "192.0.2.3", false), new Peer("alias", "192.0.2.3", false));
    private static final List<Mount> SERVED = List.of(new Mount("good", true), new Mount("hidden", true), new Mount("off", false));

    private static SecretPlan without(String... ids) {
        return new SecretPlan(List.of(ids), LINKED, SERVED, Map.of("slot", 2), Set.of("hidden", "off", "earlier"));
    }

    @Test
    void a_mistyped_name_is_refused_and_one_that_was_left_out_before_is_not() {
        assertThatThrownBy(without("stolem")::check).hasMessageContainingAll("no node has the id stolem", "stolen");
        without("earlier").check();
    }

    @Test
    void a_slot_has_to_be_removed_first() {
        assertThatThrownBy(without("slot")::check).hasMessageContaining("'cairn quorum remove 2 DIR'");
    }

    @Test
    void a_machine_that_is_left_out_gets_nothing_under_a_second_name() {
        assertThatThrownBy(without("stolen")::check).hasMessageContaining("add --without alias");
        without("stolen", "alias").check();
    }

    @Test
    void a_working_mount_without_a_link_is_awaited_and_a_silent_one_is_only_reported() {
        assertThat(without().awaited()).containsExactly("hidden");
        assertThat(without("hidden").awaited()).isEmpty();
        assertThat(without("hidden").missed()).containsExactly("off");
    }
}
