package dev.cairn.quorum.server.persistence;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceException;
import dev.cairn.block.simulated.SimulatedDevice;
import dev.cairn.quorum.journal.JournalException;
import java.lang.foreign.Arena;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class LeasedDeviceTest {
    private final SimulatedDevice device = SimulatedDevice.create("meta", 65536, 16);
    private final JournalDevices node = new JournalDevices(_ -> device, () -> 3);
    private final TestLease lease = new TestLease();

    @Test
    void a_server_that_was_paused_writes_on_only_if_it_is_still_the_latest() throws DeviceException {
        var term = node.beginTerm(lease).metadata();
        var bytes = Arena.ofAuto().allocate(4096);
        lease.held = false;
        term.write(0, bytes);
        lease.held = false;
        lease.deposed = true;
        assertThatThrownBy(() -> term.write(0, bytes)).isInstanceOf(JournalException.Superseded.class);
        assertThat(device.history()).hasSize(1);
    }

    @Test
    void an_earlier_term_cannot_use_the_lease_of_a_later_one() {
        var earlier = node.beginTerm(lease).metadata();
        node.beginTerm(lease);
        assertThatThrownBy(() -> earlier.write(0, Arena.ofAuto().allocate(4096))).isInstanceOf(JournalException.Superseded.class);
        assertThat(device.history()).isEmpty();
    }
}
