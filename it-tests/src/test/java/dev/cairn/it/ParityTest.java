package dev.cairn.it;

import java.io.IOException;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Volumes with 4+2, through the kernel and the commands. `releases/parity.py` has the steps.
@Tag("slow")
@Tag("cluster")
@Tag("split")
class ParityTest {
    @Test
    void one_machine_heals_rot_and_outlives_two_disks_and_version_0_4_refuses_it() throws IOException {
        play("one_machine");
    }

    @Test
    void a_cluster_of_version_0_4_is_converted_and_loses_two_disks_a_machine_and_all_state() throws IOException {
        play("converted_cluster");
    }

    private static void play(String scenario) throws IOException {
        System.out.print(UpgradeTest.python("parity.py", Map.of(), scenario, Release.V0_4.launcher(), Scratch.freePort()));
    }
}
