package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class HorizonDeskTest {
    private static final long RID = 7;

    /// The former server had journalled transaction 10, and its answer was lost. The mount names that seq to the new server.
    @Test
    void a_commit_that_the_former_server_took_does_not_hold_the_horizon_back_beside_a_busy_mount() {
        var horizon = new HorizonDesk(null, null);
        horizon.given(RID, List.of(10L, 11L));
        horizon.given(RID, List.of(20L));
        assertThat(horizon.now(30)).isEqualTo(9);
        horizon.passed(RID, 11);
        assertThat(horizon.now(30)).isEqualTo(19);
    }
}
