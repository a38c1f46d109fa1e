package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.TestSeeds;
import dev.cairn.replication.map.Code;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// No repair makes things worse. `-Dcairn.seed=N` plays one random history and tells it, and `-Dcairn.long` plays 3,000.
@Tag("background")
class RepairHistoryTest {
    private static final int THREE_MACHINES = 1;
    private static final int ONE_MACHINE = 3;

    private static Map<String, Long> play(int seed, Code code, Consumer<RepairHistory> script) {
        return new Seeds((_, omission, _) -> new RepairHistory(seed, omission, null, code, false, script)).assertSound(seed, seed);
    }

    @Tag("simulation")
    @Tag("slow")
    @Test
    void the_disks_yield_after_each_step_what_they_yielded_before() {
        var seeds = TestSeeds.chosenOr(1, Boolean.getBoolean("cairn.long") ? 3000 : 14).summaryStatistics();
        new Seeds(RepairHistory::new).assertSound(seeds.getMin(), seeds.getMax());
    }

    @Test
    void a_machine_that_is_off_during_a_join_keeps_its_fragments() {
        assertThat(play(THREE_MACHINES, new Code(4, 2), RepairHistory::joinWhileAMachineIsOff))
                .containsKeys("joins during an absence", "fsyncs without a machine");
    }

    @Tag("slow")
    @Test
    void a_removal_keeps_the_fragments_that_a_lost_disk_leaves_without_a_successor() {
        assertThat(play(THREE_MACHINES, new Code(4, 2), RepairHistory::loseADiskDuringARemoval)).doesNotContainKey("order refused");
    }

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(strings = {"4+2", "3"})
    void catching_up_spreads_no_rot(String code) {
        assertThat(play(THREE_MACHINES, Code.parse(code), RepairHistory::rotDuringAnAbsence)).containsKey("rotten copies");
    }

    @Tag("slow")
    @Test
    void a_degraded_scrub_reports_rot() {
        assertThat(play(ONE_MACHINE, new Code(2, 2), RepairHistory::scrubWithoutEachDisk)).containsKey("degraded scrubs");
    }

    @Test
    void a_pass_does_not_wait_for_the_fragments_of_a_disk_that_is_declared_lost() {
        assertThat(play(ONE_MACHINE, new Code(2, 2), RepairHistory::scrubWithoutALostDisk)).containsKey("incomplete passes");
    }

    @Tag("slow")
    @ParameterizedTest
    @ValueSource(strings = {"2+1", "2"})
    void an_old_image_heals_rot_before_it_is_overwritten(String code) {
        assertThat(play(ONE_MACHINE, Code.parse(code), RepairHistory::restoreAnImageBesideRot)).containsKey("rotten copies");
    }
}
