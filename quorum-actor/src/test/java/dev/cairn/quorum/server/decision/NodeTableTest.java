package dev.cairn.quorum.server.decision;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.MountsSeen;
import dev.cairn.proto.SlotNode;
import dev.cairn.proto.SlotsHeard;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.server.replication.PlacedVolume;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// Machines a, b and c have a disk each, and w is a witness with the lowest slot.
class NodeTableTest {
    private static final String ALL = "wabc";

    private final PlacedVolume volume = new PlacedVolume(2 * GIB);
    private final int diskOfB = volume.add("b", 2 * GIB);

    @BeforeEach
    void cluster() {
        volume.add("c", 2 * GIB);
        volume.settle();
        volume.fill(0.5);
    }

    private static SlotNode slot(String machine) {
        return SlotNode.newBuilder().setSlot(ALL.indexOf(machine)).setNodeId(machine).build();
    }

    /// @param cuts "ab" means that b does not answer a
    private void live(String running, String... cuts) {
        for (int tick = 0; tick < 40; tick++) {
            running.chars().mapToObj(Character::toString).forEach(machine -> volume.nodes.heard(volume.draft, SlotsHeard.newBuilder()
                    .setSelf(slot(machine))
                    .addAllCutFrom(Stream.of(cuts).filter(cut -> cut.startsWith(machine)).map(cut -> slot(cut.substring(1))).toList())
                    .build()));
            volume.nodes.tick();
            volume.devices.tick(volume.draft);
            List.copyOf(volume.map.devices()).stream().filter(device -> running.contains(device.getNodeId()))
                    .forEach(device -> volume.returns(device.getNr()));
            volume.tick();
        }
    }

    private Stream<String> expelled() {
        return ALL.chars().mapToObj(Character::toString).filter(volume.nodes::isExpelled);
    }

    private Stream<String> out() {
        return volume.map.devices().stream().filter(VolumeDevice::getOut).map(VolumeDevice::getNodeId);
    }

    @Test
    void oneSideOfACutIsOutUntilTheCutEnds() {
        live(ALL, "bc", "cb");
        assertThat(expelled()).containsExactly("c");
        assertThat(out()).containsExactly("c");

        live(ALL);
        assertThat(expelled()).isEmpty();
        assertThat(out()).isEmpty();
    }

    @Test
    void theMachineWhoseDiskHasGoneOutAlreadyIsExpelled() {
        volume.devices.slow(volume.draft, List.of(diskOfB), false);
        live(ALL, "bc");
        assertThat(out()).containsExactly("b");
    }

    @Test
    void aDiskStaysOutWhenARelayBringsItsReportBeforeItsSlots() {
        live("wbc", "ba");
        volume.returns(0);
        assertThat(out()).containsExactly("a");
    }

    @Test
    void aClientOnASlowLinkPutsNoPromptDiskOut() {
        for (boolean prompt : List.of(true, false)) {
            volume.devices.heard(volume.draft, DevicesHeard.newBuilder()
                    .addDevices(DevicesHeard.Device.newBuilder().setDevice(volume.map.device(diskOfB)).setPrompt(prompt)).build());
            volume.devices.slow(volume.draft, List.of(diskOfB), true);
            assertThat(out()).hasSize(prompt ? 0 : 1);
        }
    }

    @Test
    void aWitnessGivesWayToAMachineWithDisks() {
        live(ALL, "wc", "cw");
        assertThat(expelled()).containsExactly("w");
        assertThat(out()).isEmpty();
    }

    @Test
    void nobodyGivesWayToAMachineThatIsSilent() {
        live(ALL, "wc");
        live("wab", "wc");
        assertThat(expelled()).containsExactly("c");
    }

    @Test
    void anExpelledMachineReturnsWhenItHasALastCopy() {
        live(ALL, "bc");
        live("wbc", "bc");
        assertThat(out()).containsExactly("a");
    }

    @Test
    void severalCutsNeverTakeAllCopiesOut() {
        live(ALL, "ab", "ac", "bc");
        assertThat(out()).hasSize(1);
        assertThat(volume.report().getUnreachableBytes()).isZero();
    }

    @Test
    void aSlotIsShownAsDeadUntilItIsHeardAgain() {
        live(ALL);
        live("wab");
        assertThat(volume.nodes.slots()).filteredOn(MountsSeen.Slot::getDead).extracting(row -> row.getNode().getNodeId())
                .containsExactly("c");
        live(ALL);
        assertThat(volume.nodes.slots()).hasSize(4).noneMatch(MountsSeen.Slot::getDead);
    }
}
