package dev.cairn.it.copies;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/// `-Dcairn.seed=N` plays one history and tells it, `-Dcairn.long` plays 10 000, and `-Dcairn.histories=N` so many.
@Tag("background")
class WholeClusterTest {
    private static final int HISTORIES = Integer.getInteger("cairn.histories", Boolean.getBoolean("cairn.long") ? 10_000 : 24);

    private final Seeds seeds = new Seeds(ClusterHistory::new);

    @Tag("simulation")
    @Tag("slow")
    @Test
    void fsynced_data_is_lost_only_where_a_command_has_said_so() {
        Long seed = Long.getLong("cairn.seed");
        if (seed != null) {
            seeds.assertSound(seed, seed);
            return;
        }
        assertThat(seeds.assertSound(1, HISTORIES)).as("what the histories have met").containsKeys("fsyncs", "merges", "quarantines",
                "drills", "verifications", "healed disks", "recover", "up refused", "join", "moved disks", "restored state directories",
                "restore drills", "retire refused", "consents to a loss", "expired snapshots", "clean checks");
    }

    @Test
    void machines_whose_disks_were_recovered_elsewhere_promise_nothing() {
        new Seeds((seed, omission, log) -> new ClusterHistory(seed, omission, log) {
            @Override
            void happen() {
                startMachinesWithoutDisks();
            }
        }).assertSound(2, 3);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void an_only_machine_promises_nothing_until_a_disk_is_back(boolean comeBack) {
        new Seeds((seed, omission, log) -> new ClusterHistory(seed, omission, log) {
            @Override
            void happen() {
                pullAllDisks(comeBack);
            }
        }).assertSound(3, 3);
    }

    @Tag("slow")
    @Test
    void a_seed_repeats_its_history() {
        seeds.assertRepeatable(2);
    }

    @Tag("slow")
    @ParameterizedTest
    @EnumSource(names = "CLUSTER_.*", mode = EnumSource.Mode.MATCH_ALL)
    void a_rule_that_is_taken_out_is_missed(Omission omission) {
        seeds.assertMissed(omission, 300);
    }
}
