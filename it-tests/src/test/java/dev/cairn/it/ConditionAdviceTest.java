package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.TrialVolume.Kind;
import dev.cairn.linux.Libc;
import java.time.Duration;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/// Runs the [AdviceTrials] on real nodes. `-Dcairn.conditions=REGEX` runs only the trials of the matching conditions.
@Tag("slow")
@Tag("split")
class ConditionAdviceTest {
    @Test
    void files_on_a_pair() throws Exception {
        run(AdviceTrials.inTurn(AdviceTrials.OF_FILES, AdviceTrials.OF_CHANGES), Kind.PAIR);
    }

    @Test
    void files_on_own_disks() throws Exception {
        run(AdviceTrials.inTurn(AdviceTrials.OF_FILES, AdviceTrials.OF_CHANGES), Kind.OWN_DISKS);
    }

    @Test
    @Tag("cluster")
    void files_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_FILES, Kind.CLUSTER);
    }

    @Test
    @Tag("cluster")
    void changes_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_CHANGES, Kind.CLUSTER);
    }

    @Test
    void space_on_a_pair() throws Exception {
        run(AdviceTrials.OF_SPACE, Kind.PAIR);
    }

    @Test
    void space_on_own_disks() throws Exception {
        run(AdviceTrials.OF_SPACE, Kind.OWN_DISKS);
    }

    @Test
    @Tag("cluster")
    void space_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_SPACE, Kind.CLUSTER);
    }

    @Test
    void nodes_on_a_pair() throws Exception {
        run(AdviceTrials.OF_NODES, Kind.PAIR);
    }

    @Test
    void nodes_on_own_disks() throws Exception {
        run(AdviceTrials.OF_NODES, Kind.OWN_DISKS);
    }

    @Test
    @Tag("cluster")
    void nodes_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_NODES, Kind.CLUSTER);
    }

    @Test
    @Tag("cluster")
    void slots_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_SLOTS, Kind.CLUSTER);
    }

    @Test
    void disks_on_a_pair() throws Exception {
        run(AdviceTrials.inTurn(AdviceTrials.OF_DISKS, AdviceTrials.OF_DAMAGE), Kind.PAIR);
    }

    @Test
    void disks_on_own_disks() throws Exception {
        run(AdviceTrials.inTurn(AdviceTrials.OF_DISKS, AdviceTrials.OF_DAMAGE), Kind.OWN_DISKS);
    }

    @Test
    @Tag("cluster")
    void disks_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_DISKS, Kind.CLUSTER);
    }

    @Test
    @Tag("cluster")
    void damage_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_DAMAGE, Kind.CLUSTER);
    }

    @Test
    void time_on_a_pair() throws Exception {
        run(AdviceTrials.OF_TIME, Kind.PAIR);
    }

    @Test
    void time_on_own_disks() throws Exception {
        run(AdviceTrials.OF_TIME, Kind.OWN_DISKS);
    }

    @Test
    @Tag("cluster")
    void time_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_TIME, Kind.CLUSTER);
    }

    @Test
    void age_on_a_pair() throws Exception {
        run(AdviceTrials.OF_AGE, Kind.PAIR);
    }

    @Test
    void age_on_own_disks() throws Exception {
        run(AdviceTrials.OF_AGE, Kind.OWN_DISKS);
    }

    /// Three nodes need minutes to pass the large state on and to restart with it.
    @Test
    @Tag("cluster")
    @EnabledIfSystemProperty(named = "cairn.long", matches = ".*")
    void age_on_a_cluster() throws Exception {
        run(AdviceTrials.OF_AGE, Kind.CLUSTER);
    }

    private static void run(List<AdviceTrials.Trial> trials, Kind kind) throws Exception {
        assumeTrue(Libc.effectiveUid() == 0, "needs root");
        var chosen = Pattern.compile(System.getProperty("cairn.conditions", "")).asPredicate();
        try (var volume = new TrialVolume(kind)) {
            volume.start();
            for (var trial : trials) {
                if (trial.kinds().contains(kind) && trial.conditions().stream().anyMatch(name -> chosen.test(name.text()))) {
                    long beganNanos = System.nanoTime();
                    volume.ended.clear();
                    volume.awaitAllCopies();
                    trial.steps().run(volume);
                    assertThat(volume.ended).as("the conditions that the trial has seen end").containsAll(trial.conditions());
                    System.out.printf("%s took %d s%n", trial.conditions(), Duration.ofNanos(System.nanoTime() - beganNanos).toSeconds());
                }
            }
        }
    }
}
