package dev.cairn.node.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.status.Condition;
import dev.cairn.node.status.Condition.Name;
import dev.cairn.proto.ClusterCopies;
import dev.cairn.proto.CopiesReport;
import dev.cairn.proto.SlotReport;
import dev.cairn.quorum.QuorumStatus;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class CopiesViewTest {
    private static final long NOW = 1_000_000;

    /// One device for each node, and the copies that a sound volume has on those.
    private static CopiesReport.Builder report(String... nodes) {
        int machines = (int) Math.min(2, List.of(nodes).stream().distinct().count());
        var report = CopiesReport.newBuilder().setDataCopies(2).setFewestMachines(machines).setFewestDisks(2).setFewestMetadataCopies(2);
        for (int nr = 0; nr < nodes.length; nr++) {
            report.addDevicesBuilder().setPlacedBytes(1 << 20).getDeviceBuilder().setNr(nr).setNodeId(nodes[nr]).setOpening(1);
        }
        return report;
    }

    private static CopiesView view(CopiesReport.Builder report, int slotsUp, int slots) {
        return CopiesView.of(report.build(), IntStream.range(0, slots)
                .mapToObj(nr -> SlotReport.newBuilder().setUp(nr < slotsUp).setVotes(true).build()).toList(), List.of(), NOW, false);
    }

    private static ClusterCopies withSlots(int count, Consumer<List<SlotReport.Builder>> trouble) {
        var slots = IntStream.range(0, count).mapToObj(nr -> SlotReport.newBuilder().setNr(nr).setUp(true).setVotes(true)).toList();
        trouble.accept(slots);
        return CopiesView.of(report("a", "b", "c").build(), slots.stream().map(SlotReport.Builder::build).toList(), List.of(), NOW, false)
                .copies();
    }

    @Test
    void only_slots_that_can_confirm_an_entry_together_count() {
        assertThat(withSlots(3, _ -> {}).getSurvivesMachines()).isOne();
        assertThat(withSlots(3, slots -> slots.get(2).setBehind(QuorumStatus.BEHIND + 1)).getSurvivesMachines()).isZero();
        var lagging = withSlots(3, slots -> slots.get(2).setLags(true));
        assertThat(lagging.getSurvivesMachines()).isZero();
        assertThat(lagging.getImprovement()).contains("catch up");

        Consumer<List<SlotReport.Builder>> cut = slots -> {
            slots.get(0).addCutFrom(2);
            slots.get(2).addCutFrom(0);
        };
        assertThat(withSlots(3, cut).getSurvivesMachines()).isZero();
        assertThat(withSlots(3, cut).getImprovement()).contains("network");
        assertThat(withSlots(5, cut).getSurvivesMachines()).isOne();
    }

    @Test
    void low_room_for_a_rebuild_is_a_warning_until_a_reserve_or_none_is_chosen() {
        var report = report("a", "b", "c");
        report.getForecastBuilder().setRoomLow(true).setReservable(true);
        assertThat(view(report, 3, 3).conditions()).extracting(Condition::name).containsExactly(Name.REBUILD_ROOM_LOW);
        report.getPolicyBuilder().setReservedDisks(1);
        assertThat(view(report, 3, 3).conditions()).isEmpty();
        report.addBlockingSnapshots("audit").getForecastBuilder().setExcessBytes(1);
        assertThat(view(report, 3, 3).conditions().getFirst().what()).contains("a reserve is set", "delete snapshot audit");
        report.getPolicyBuilder().setReservedDisks(0).setReserveDeclined(true);
        assertThat(view(report, 3, 3).conditions()).isEmpty();
    }

    @Test
    void a_start_explains_only_the_disks_of_the_starting_node() {
        var report = report("a", "b");
        assertThat(view(report, 3, 3).lacksOnlyDisksOf("a")).isFalse();
        report.getDevicesBuilder(0).getDeviceBuilder().setOut(true);
        assertThat(view(report, 3, 3).lacksOnlyDisksOf("a")).isTrue();
        report.getDevicesBuilder(1).getDeviceBuilder().setOut(true);
        assertThat(view(report, 3, 3).lacksOnlyDisksOf("a")).isFalse();
    }

    @Test
    void a_disk_that_dies_beside_an_absent_machine_is_named() {
        var report = report("a", "a", "a", "a", "a", "a", "b");
        report.getDevicesBuilderList().forEach(found -> found.getDeviceBuilder().setOut(true));
        assertThat(view(report, 2, 3).conditions().getFirst().what()).contains("devices 0, 1, 2, 3, 4, 5 on a (", "device 6 on b (");
    }

    @Test
    void parity_with_too_few_disks_is_not_said_to_repair_itself() {
        var report = report("a", "b", "c").setUnderprotectedBytes(1 << 20);
        report.getPolicyBuilder().setDataK(2).setDataCopies(2);
        assertThat(view(report, 3, 3).conditions().getLast().action()).contains("by itself");
        report.getDevicesBuilder(2).getDeviceBuilder().setOut(true);
        assertThat(view(report, 3, 3).conditions().getLast().action()).contains("2+1 needs 3 working disks", "bring back device 2 on c");
        report.removeDevices(2);
        assertThat(view(report, 3, 3).conditions().getLast().action()).contains("cairn device add").doesNotContain("bring back");
        report.getDevicesBuilderList().forEach(found -> found.getDeviceBuilder().setOut(true));
        assertThat(view(report, 3, 3).conditions().getLast().action()).contains("bring back device 0 on a, device 1 on b");
    }

    @Test
    void copies_that_the_policy_is_about_to_drop_do_not_count() {
        var report = report("a", "b", "c");
        report.getPolicyBuilder().setDataCopies(1);
        assertThat(view(report, 3, 3).copies().getSurvives()).startsWith("no loss");
    }

    @Test
    void a_machine_is_survived_only_with_copies_on_two_and_a_slot_to_spare() {
        assertThat(view(report("a", "b"), 3, 3).copies().getSurvives()).isEqualTo("any one machine");
        assertThat(view(report("a", "b", "c").setFewestMachines(3), 3, 3).copies().getSurvives()).isEqualTo("any one machine");
        assertThat(view(report("a", "b", "c").setFewestMachines(3), 5, 5).copies().getSurvives()).isEqualTo("any two machines");

        var two = view(report("a", "b"), 2, 2).copies();
        assertThat(two.getSurvives()).startsWith("any one device");
        assertThat(two.getImprovement()).contains("third machine");
        assertThat(view(report("a", "b"), 2, 3).copies().getImprovement()).contains("slots");
        assertThat(view(report("a", "a"), 3, 3).copies().getSurvives()).isEqualTo("any one device");
        assertThat(view(report("a", "a"), 3, 3).copies().getImprovement()).contains("second machine");
    }

    @Test
    void a_pair_has_no_condition_and_hears_how_to_get_copies() {
        var pair = view(report("", "").setFewestDisks(1).setFewestMetadataCopies(1), 1, 1);

        assertThat(pair.conditions()).isEmpty();
        assertThat(pair.copies().getSurvives()).startsWith("no loss");
        assertThat(pair.copies().getImprovement()).contains("metadata twice", "cluster");
    }

    @Test
    void a_rebuild_shows_its_device_its_time_left_and_its_end_of_progress() {
        var report = report("a", "b", "c").setFewestMachines(1).setFewestDisks(1).setUnderprotectedBytes(1 << 30)
                .setRepairBytesLeft(1 << 30).setRepairBytesPerSecond(1 << 20);
        report.getDevicesBuilder(1).getDeviceBuilder().setOut(true).setWhyOut("its node is silent").setOutSinceUnixSeconds(NOW - 960);
        var view = view(report, 2, 3);

        assertThat(view.copies().getRepair().getSecondsLeft()).isEqualTo(1024);
        assertThat(view.copies().getImprovement()).isEqualTo("wait for the repair");
        assertThat(view.conditions()).extracting(Condition::name).containsExactly(Name.DEVICE_OUT, Name.TOO_FEW_COPIES);
        assertThat(view.conditions().getFirst().what()).contains("device 1 on b", "16 min", "its node is silent");

        report.getDevicesBuilder(2).setTrouble("no copy can be read");
        assertThat(view(report, 2, 3).conditions().getLast().what()).contains("repair fails", "no copy can be read");
        report.setRepairStalledSeconds(60);
        assertThat(view(report, 2, 3).conditions().getLast().what()).contains("nothing for 1 min", "no copy can be read");
    }

    @Test
    void a_conversion_that_cannot_go_on_is_a_condition() {
        var report = report("a", "b", "c").setUnconvertedBytes(1 << 30);
        assertThat(view(report, 3, 3).conditions()).isEmpty();
        report.setConversionWait(CopiesReport.ConversionWait.FOR_ROOM);
        assertThat(view(report, 3, 3).conditions()).extracting(Condition::name).containsExactly(Name.CONVERSION_STALLED);
    }

    @Test
    void nobody_is_told_to_wait_for_a_repair_that_cannot_end() {
        var report = report("a", "b", "c").setUnderprotectedBytes(1 << 20).setRepairBytesLeft(1 << 20);
        report.getDevicesBuilder(2).setTrouble("no space left");
        assertThat(view(report, 3, 3).copies().getImprovement()).contains("fail for device 2 on c");

        report.setUnreachableBytes(4096).setLacksRoom(true).getDevicesBuilder(1).getDeviceBuilder().setOut(true);
        assertThat(view(report, 2, 3).copies().getImprovement()).isEqualTo("bring back device 1 on b");
    }

    @Test
    void an_only_machine_is_not_told_to_add_a_disk_to_another_one() {
        var one = report("a", "a").setUnderprotectedBytes(1 << 20).setLacksRoom(true);
        var two = report("a", "b").setUnderprotectedBytes(1 << 20).setLacksRoom(true);

        assertThat(view(one, 1, 1).conditions().getFirst().action()).contains("device add").doesNotContain("another machine");
        assertThat(view(two, 2, 2).conditions().getFirst().action()).contains("another machine");
    }

    @Test
    void healed_blocks_warn_for_a_day() {
        var report = report("a", "b");
        report.getDevicesBuilder(0).getDeviceBuilder().setBadBlocks(3).setLastBadUnixSeconds(NOW - 86_399);
        assertThat(view(report, 3, 3).conditions()).extracting(Condition::name).containsExactly(Name.BAD_BLOCKS);

        report.getDevicesBuilder(0).getDeviceBuilder().setLastBadUnixSeconds(NOW - 86_400);
        assertThat(view(report, 3, 3).conditions()).isEmpty();
    }

    @Test
    void a_bad_block_is_healed_only_when_it_has_been_rewritten() {
        var report = report("a", "b");
        report.getDevicesBuilder(0).setMissingBytes(4096).getDeviceBuilder().setBadBlocks(1).setLastBadUnixSeconds(NOW);
        assertThat(view(report, 3, 3).conditions().getLast().what()).contains("4K still to be rewritten").doesNotContain("healed");

        report.getDevicesBuilder(0).clearMissingBytes();
        assertThat(view(report, 3, 3).conditions().getLast().what()).contains("healed");
    }

    @Test
    void unreadable_data_is_critical_and_names_its_disk_and_a_pending_verification_is_told() {
        var report = report("a", "b", "c");
        report.getDevicesBuilder(2).setAwaitsVerification(true);
        assertThat(view(report, 3, 3).copies().getImprovement()).isEqualTo("wait until a scrub has verified device 2 on c");
        report.setUnreachableBytes(4096).getDevicesBuilder(1).setUnreadableBytes(4096);
        assertThat(view(report, 3, 3).copies().getSurvives()).startsWith("nothing: 8");
        assertThat(view(report, 3, 3).conditions()).hasSize(2).allMatch(one -> one.name().severity == Condition.Severity.CRITICAL)
                .anyMatch(one -> one.what().contains("device 1 on b"));
    }
}
