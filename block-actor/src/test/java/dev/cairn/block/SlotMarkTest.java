package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.simulated.SimulatedDevice;
import java.lang.foreign.Arena;
import org.junit.jupiter.api.Test;

class SlotMarkTest {
    private static final long FSID = 7;
    private static final QuorumSlot SLOT = new QuorumSlot(0, "127.0.0.1", 12345);
    private static final SlotMark MARK = new SlotMark(9, 8, 5_000, SlotMark.Health.CATCHING_UP);

    private final SimulatedDevice device = SimulatedDevice.create("label area", 4096, LabelArea.BYTES / 4096);

    @Test
    void a_mark_belongs_to_one_slot_of_one_volume() throws DeviceException {
        var last = new QuorumSlot(QuorumSlot.NR_MAX, "127.0.0.2", 12345);
        MARK.write(device, FSID, SLOT);
        assertThat(SlotMark.read(device, FSID, last)).isEmpty();
        SlotMark.STARTED.write(device, FSID, last);
        assertThat(SlotMark.read(device, FSID, SLOT)).contains(MARK);
        assertThat(SlotMark.read(device, FSID + 1, SLOT)).isEmpty();
        assertThat(SlotMark.read(device, FSID, new QuorumSlot(0, "127.0.0.1", 12345, 1))).as("its replacement").isEmpty();
    }

    @Test
    void a_damaged_mark_still_says_that_the_slot_has_run() throws DeviceException {
        MARK.write(device, FSID, SLOT);
        try (var arena = Arena.ofConfined()) {
            var sector = arena.allocate(4096, 4096);
            device.read(192 * 1024, sector);
            sector.asSlice(44, 1).fill((byte) 1);
            device.write(192 * 1024, sector);
        }
        assertThat(SlotMark.read(device, FSID, SLOT)).contains(SlotMark.STARTED);
    }
}
