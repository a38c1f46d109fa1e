package dev.cairn.quorum.server.replication;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.ServerEvent;
import org.junit.jupiter.api.Test;

class SleepingReaderTest {
    private final PlacedVolume volume = new PlacedVolume(PlacedVolume.GIB);

    /// Reports a disk's gate, and returns the version that the server wants there.
    private long report(int nr, long gateVersion) {
        var disk = DevicesHeard.Device.newBuilder().setDevice(volume.map.device(nr)).setGateVersion(gateVersion);
        return volume.devices.heard(volume.draft, DevicesHeard.newBuilder().addDevices(disk).build()).getGates(0).getVersion();
    }

    private boolean placesAreFree() {
        volume.devices.tick(volume.draft);
        return volume.maps.placesAreFree();
    }

    @Test
    void a_place_is_reused_only_when_every_disk_refuses_the_map_of_a_sleeping_reader() {
        int second = volume.add("b", PlacedVolume.GIB);
        int absent = volume.add("c", PlacedVolume.GIB);
        volume.setOut(absent, true);
        volume.draft.emit(ServerEvent.newBuilder().setMountJoined(ServerEvent.MountJoined.newBuilder().setRid(8).setNodeId("key/laptop")));
        volume.maps.joined(8);
        // A term's first version stands for all earlier drops.
        volume.maps.startTerm(volume.draft);
        long dropped = volume.map.version();
        assertThat(placesAreFree()).isFalse();
        assertThat(report(0, 0)).as("the gate, while a writer has the old map").isLessThan(dropped);

        volume.maps.settled(PlacedVolume.RID, dropped);
        assertThat(volume.maps.lagging()).isEmpty();
        for (int nr : new int[] {0, second}) {
            assertThat(placesAreFree()).isFalse();
            assertThat(report(nr, dropped)).isEqualTo(dropped);
        }
        assertThat(placesAreFree()).isTrue();
        report(absent, dropped - 1);
        assertThat(volume.map.device(absent).getOut()).isTrue();
    }
}
