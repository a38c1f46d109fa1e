package dev.cairn.quorum.server.replication;

import static dev.cairn.quorum.server.replication.PlacedVolume.GIB;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.proto.ChunkMapDelta;
import dev.cairn.proto.DevicesHeard;
import dev.cairn.proto.VolumeDevice;
import dev.cairn.quorum.server.decision.ServerSettings;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class DeviceFaultsTest {
    private static final int SICK = 2;
    private static final Duration OFTEN = Duration.ofSeconds(10);

    enum Fault { NONE, REFUSES_WRITES, FAILS_FLUSHES, STALLS }

    private final PlacedVolume volume = new PlacedVolume(2 * GIB);

    private void cluster(double fullness, String... otherMachines) {
        for (var machine : otherMachines) {
            volume.add(machine, 2 * GIB);
        }
        volume.settle();
        volume.fill(fullness);
    }

    private VolumeDevice sick() {
        return volume.map.device(SICK);
    }

    private void report(VolumeDevice.Builder device, String failure) {
        volume.devices.heard(volume.draft, DevicesHeard.newBuilder()
                .addDevices(DevicesHeard.Device.newBuilder().setDevice(device).setFailure(failure)).build());
    }

    private void live(long minutes, Fault fault, Duration every) {
        var tick = ServerSettings.DEFAULT.tick();
        for (long i = 0; i < Duration.ofMinutes(minutes).dividedBy(tick); i++) {
            List.copyOf(volume.map.devices()).forEach(device -> volume.returns(device.getNr()));
            switch (i % every.dividedBy(tick) == 0 ? fault : Fault.NONE) {
                case REFUSES_WRITES -> volume.devices.refusedWrite(volume.draft, SICK, "No space left on device");
                case STALLS -> volume.devices.slow(volume.draft, List.of(SICK), false);
                case FAILS_FLUSHES -> {
                    report(sick().toBuilder(), "flush: Input/output error");
                    report(sick().toBuilder().setOpening(sick().getOpening() + 1), "");
                }
                case NONE -> {}
            }
            volume.nodes.tick();
            volume.devices.tick(volume.draft);
            volume.tick();
        }
    }

    private long bytesOnSick() {
        volume.settle();
        return volume.bytesOf(Role.DATA, chunk -> chunk.isOn(SICK));
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(names = "NONE", mode = EnumSource.Mode.EXCLUDE)
    void a_disk_that_keeps_failing_is_rebuilt_elsewhere_after_the_set_time(Fault fault) {
        cluster(0.3, "b", "c");
        live(14, fault, OFTEN);
        assertThat(bytesOnSick()).isPositive();

        live(8, fault, OFTEN);
        live(6, Fault.NONE, OFTEN);

        assertThat(bytesOnSick()).isZero();
        assertThat(sick().getWhyOut()).contains("keeps failing");
        assertThat(volume.report().getFewestMachines()).isEqualTo(2);
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(names = "NONE", mode = EnumSource.Mode.EXCLUDE)
    void a_disk_that_recovers_between_its_failures_stays(Fault fault) {
        cluster(0.3, "b", "c");
        live(42, fault, Duration.ofMinutes(7));
        assertThat(sick().getOut()).isFalse();
    }

    @Test
    void a_failing_disk_stays_in_if_no_other_machine_can_take_its_copies() {
        cluster(0.3, "b");
        live(20, Fault.REFUSES_WRITES, OFTEN);
        assertThat(sick().getOut()).isFalse();
    }

    @Test
    void a_failing_disk_stays_in_until_its_copies_fit_elsewhere() {
        cluster(0.9, "b", "c");
        live(20, Fault.REFUSES_WRITES, OFTEN);
        assertThat(sick().getOut()).isFalse();

        volume.add("d", 2 * GIB);
        live(1, Fault.REFUSES_WRITES, OFTEN);
        assertThat(bytesOnSick()).isZero();
    }

    @Test
    void a_disk_that_a_mount_waits_for_stays_in_while_its_node_calls_it_busy() {
        cluster(0.3, "b", "c");
        volume.devices.heard(volume.draft, DevicesHeard.newBuilder()
                .addDevices(DevicesHeard.Device.newBuilder().setDevice(sick()).setBusy(true)).build());
        volume.devices.slow(volume.draft, List.of(SICK), false);
        assertThat(sick().getOut()).isFalse();
        volume.returns(SICK);
        volume.devices.slow(volume.draft, List.of(SICK), false);
        assertThat(sick().getOut()).isTrue();
    }

    @Test
    void a_stalled_disk_stays_in_while_it_has_a_last_copy() {
        cluster(0.3, "b");
        var stalled = DevicesHeard.newBuilder()
                .addDevices(DevicesHeard.Device.newBuilder().setDevice(sick()).setFailure("no answer").setStalled(true)).build();
        volume.setOut(0, true);
        volume.devices.heard(volume.draft, stalled);
        assertThat(sick().getOut()).isFalse();
        volume.setOut(0, false);
        volume.devices.heard(volume.draft, stalled);
        assertThat(sick().getOut()).isTrue();
    }

    @Test
    void the_first_report_of_a_new_volumes_disk_counts_at_once() {
        cluster(0, "b");
        var unopened = sick().toBuilder().clearOpening().clearLinkAddress().setOut(true);
        volume.maps.change(volume.draft, ChunkMapDelta.newBuilder().addDevices(unopened));
        report(unopened.setLinkAddress("here").setOpening(2), "");
        assertThat(sick().getLinkAddress()).isEqualTo("here");
    }

    @Test
    void a_clone_changes_nothing_until_the_owner_is_silent() {
        cluster(0.3, "b");
        report(sick().toBuilder().setGeneration(9), "");
        var clone = sick().toBuilder().setLinkAddress("elsewhere").setOpening(2).setGeneration(5);
        for (boolean out : List.of(false, true)) {
            volume.setOut(SICK, out);
            long version = volume.map.version();
            report(clone, "");
            assertThat(volume.map.version()).isEqualTo(version);
        }
        IntStream.range(0, 10).forEach(_ -> volume.nodes.tick());
        report(clone, "");
        assertThat(sick().getLinkAddress()).isEqualTo("elsewhere");
    }

    private void fault() {
        cluster(0.3, "b", "c");
        live(16, Fault.REFUSES_WRITES, OFTEN);
        assertThat(sick().getOut()).isTrue();
    }

    @Test
    void a_faulted_disk_comes_in_when_it_has_the_last_copy() {
        fault();
        volume.setOut(0, true);
        volume.returns(SICK);
        assertThat(sick().getOut()).isFalse();
    }

    @Test
    void a_faulted_disk_gets_its_part_again_after_a_restart_of_its_node() {
        fault();
        assertThat(bytesOnSick()).isZero();
        report(sick().toBuilder().setOpening(2).setNodeIncarnation(2), "");
        live(1, Fault.NONE, OFTEN);
        assertThat(bytesOnSick()).isPositive();
    }

    @Test
    void a_faulted_disk_is_tried_again_after_a_day() {
        fault();
        volume.nowNanos += DeviceFaults.TRY_AGAIN_AFTER.toNanos();
        live(1, Fault.NONE, OFTEN);
        assertThat(sick().getOut()).isFalse();
    }
}
