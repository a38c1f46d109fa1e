package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.ManageCopies;
import dev.cairn.quorum.history.JournalPoints;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StaleDiskTest {
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void anOldImageGetsNoGateUntilAnotherDiskIsBackOrGivenUp(boolean comesBack) {
        var volume = new PlacedVolume(PlacedVolume.GIB);
        int other = volume.add("b", PlacedVolume.GIB);
        var image = volume.map.device(0);
        var report = DevicesHeard.newBuilder().addDevices(DevicesHeard.Device.newBuilder().setDevice(image.toBuilder().setOpening(2))
                .addPoints(JournalPoints.stamp(volume.state, image))).build();
        volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addDevices(image.toBuilder().setGeneration(9).setUseCount(1)));
        volume.setOut(other, true);
        assertThat(volume.devices.heard(volume.draft, report).getGatesList()).isEmpty();

        if (comesBack) {
            volume.returns(other);
        } else {
            assertThat(volume.order(ManageCopies.newBuilder().addRemove(other).setForce(true)).getRefused().getWhy()).isEmpty();
        }
        assertThat(volume.devices.heard(volume.draft, report).getGatesList()).singleElement().matches(gate -> !gate.getRefused());
    }
}
