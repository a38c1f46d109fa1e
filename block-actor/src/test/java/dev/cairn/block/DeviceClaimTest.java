package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.DeviceClaim.Place;
import dev.cairn.block.simulated.SimulatedDevice;
import java.lang.foreign.MemorySegment;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Tag("slow")
@Timeout(60)
class DeviceClaimTest {
    private static final long FSID = 7;
    private static final Duration INTERVAL = Duration.ofMillis(50);
    /// A test that waited for silence with this interval would time out.
    private static final Duration PATIENT = Duration.ofSeconds(16);
    private static final Place HERE = new Place(1, "here");
    private static final Place THERE = new Place(2, "there");

    private final SimulatedDevice device = SimulatedDevice.create("meta", 65536, 16);

    @Test
    void a_second_machine_is_refused_until_the_first_has_released_the_devices() throws DeviceException {
        try (var first = DeviceClaim.take(device, FSID, HERE, INTERVAL)) {
            assertThatThrownBy(() -> DeviceClaim.take(device, FSID, THERE, Duration.ofSeconds(1)))
                    .isInstanceOf(DeviceInUseException.class).hasMessageContaining("in use on here");
            first.check();
        }
        DeviceClaim.take(device, FSID, THERE, PATIENT).close();
    }

    @Test
    void a_machine_that_has_released_the_devices_writes_no_more() throws DeviceException {
        var claim = DeviceClaim.take(device, FSID, HERE, PATIENT);
        claim.close();

        assertThatThrownBy(claim::check).isInstanceOf(DeviceException.class).hasMessageContaining("has released");
    }

    @Test
    void a_killed_node_is_succeeded_at_once_at_its_place() throws DeviceException {
        try (var _ = DeviceClaim.take(device, FSID, HERE, INTERVAL)) {
            DeviceClaim.take(device.restart(), FSID, HERE, PATIENT).close();
        }
    }

    @Test
    void a_silent_machine_loses_the_devices_and_writes_no_more() throws DeviceException {
        var cutOff = new AtomicBoolean();
        var path = new ForwardingDevice(device) {
            @Override
            public void readUncached(long byteOffset, MemorySegment into) throws DeviceException {
                if (cutOff.get()) {
                    throw new DeviceException("the path is down");
                }
                super.readUncached(byteOffset, into);
            }
        };
        try (var first = DeviceClaim.take(path, FSID, HERE, INTERVAL)) {
            cutOff.set(true);
            assertThatThrownBy(() -> {
                while (true) {
                    first.check();
                }
            }).hasMessage("the path is down");
            try (var _ = DeviceClaim.take(device, FSID, THERE, INTERVAL)) {
                cutOff.set(false);
                assertThatThrownBy(first::check).hasMessageContaining("in use on there");
            }
        }
    }
}
