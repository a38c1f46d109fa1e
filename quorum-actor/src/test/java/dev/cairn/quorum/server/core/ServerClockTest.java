package dev.cairn.quorum.server.core;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ServerEvent;
import dev.cairn.proto.VolumeGeometry;
import dev.cairn.quorum.server.decision.DecisionDraft;
import dev.cairn.quorum.state.ServerState;
import org.junit.jupiter.api.Test;

/// The clock of a volume that does not trust those of its machines.
class ServerClockTest {
    private static final long DAY = 86_400, NANOS = 1_000_000_000;
    /// What the machine says, and what has really passed.
    private long machine = 1_800_000_000, passed;

    private ServerState state(boolean compliance) {
        var state = new ServerState();
        state.apply(ServerEvent.newBuilder().setNr(1).setVolumeInitialized(ServerEvent.VolumeInitialized.newBuilder().setGeometry(
                VolumeGeometry.newBuilder().setMetadataBlocks(4096).setMetadataFirst(16).setDataBlocks(4096).setDataFirst(256).setCompliance(compliance))).build());
        return state;
    }

    private ServerClock start(ServerState state) {
        var clock = new ServerClock(state, () -> machine * 1000);
        clock.start(passed * NANOS);
        return clock;
    }

    private long now(ServerClock clock) {
        return clock.now(passed * NANOS).getUnixSeconds();
    }

    private void pass(long seconds) {
        machine += seconds;
        passed += seconds;
    }

    @Test
    void a_clock_set_forward_gains_a_tenth_at_the_most() {
        var clock = start(state(true));
        long begin = now(clock);
        machine += 3650 * DAY;
        for (int day = 0; day < 100; day++) {
            pass(DAY);
            now(clock);
        }
        assertThat(now(clock) - begin).isEqualTo(110 * DAY);
        machine -= 3650 * DAY;
        assertThat(now(clock) - begin).isEqualTo(110 * DAY);
    }

    @Test
    void it_goes_on_from_what_was_journalled_and_catches_up() {
        var state = state(true);
        var clock = start(state);
        var draft = new DecisionDraft(state);
        clock.tick(draft, passed * NANOS);
        assertThat(state.clockSeconds()).isEqualTo(machine);
        pass(10 * DAY);
        var next = start(ServerState.restore(state.snapshot()));
        assertThat(now(next)).isEqualTo(machine - 10 * DAY);
        pass(50 * DAY);
        assertThat(now(next)).isEqualTo(machine - 5 * DAY);
        pass(51 * DAY);
        assertThat(now(next)).isEqualTo(machine);
    }

    @Test
    void other_volumes_go_by_the_machine() {
        var clock = start(state(false));
        machine += 3650 * DAY;
        assertThat(now(clock)).isEqualTo(machine);
    }
}
