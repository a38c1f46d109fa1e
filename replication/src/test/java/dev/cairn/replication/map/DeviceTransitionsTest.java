package dev.cairn.replication.map;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// The arrows of docs/design/disk-states.md.
class DeviceTransitionsTest {
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            out                       | OUT  | NONE
            out in                    | IN   | NONE
            remove                    | IN   | DRAINING
            remove out                | OUT  | DRAINING
            remove out remove         | LOST | EVICTED
            out remove in out         | OUT  | DRAINING
            force out remove          | LOST | FORCED
            force out force           | LOST | ABANDONED
            out force in remove       | IN   | ABANDONED
            out force cancel          | LOST | NONE
            out force cancel remove   | LOST | EVICTED
            join                      | IN   | NONE
            out join                  | LOST | REPLACED
            out join in               | IN   | NONE
            out join remove           | LOST | EVICTED
            remove out join in        | IN   | DRAINING
            """)
    void outages_and_removals(String events, Availability availability, Removal removal) {
        var device = DeviceEvents.after(2, events);
        assertThat(Availability.of(device, 60)).isEqualTo(availability);
        assertThat(Removal.of(device)).isEqualTo(removal);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            pass                      | VERIFYING_SUCCESSORS
            pass good                 | VERIFIED
            pass good reset           | UNVERIFIED
            pass good later           | UNVERIFIED
            pass skipped              | UNVERIFIED
            pass suspect              | SUSPECT
            pass later good           | SUSPECT
            suspect pass              | VERIFYING_ALL
            suspect pass reset        | SUSPECT
            suspect pass skipped      | SUSPECT
            suspect pass good         | VERIFIED
            """)
    void passes(String events, VerificationState state) {
        assertThat(VerificationState.of(DeviceEvents.after(2, events))).isEqualTo(state);
    }

    @Test
    void force_does_not_outlive_a_cancellation_by_a_server_of_version_0_5() {
        var cancelled = DeviceEvents.after(2, "force").toBuilder().clearRemoving().build();
        assertThat(Removal.of(cancelled)).isEqualTo(Removal.NONE);
        assertThat(Removal.of(DeviceTransitions.remove(cancelled, false, 9))).isEqualTo(Removal.DRAINING);
    }
}
