package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three machines get a few percent of their CPU time, and find their way back without a command.
@Tag("slow")
@Tag("cluster")
class OverloadTest {
    private static final Duration STARVED = Duration.ofSeconds(System.getProperty("cairn.long") != null ? 240 : 25);

    @Test
    void allMountsWorkAndAllSlotsAreJoinedSoonAfterwards() throws IOException {
        try (var cluster = new OwnedCluster()) {
            var machines = List.of(cluster.machine("a"), cluster.machine("b"), cluster.machine("c"));
            var first = machines.getFirst();
            first.found("--device", first.disk("disk", 1L << 30));
            for (var machine : machines.subList(1, machines.size())) {
                machine.join(first.invite(), "--device", machine.disk("disk", 1L << 30)).orFail();
            }
            first.awaitSurvivesOneMachine();

            var script = TestVolume.repositoryRoot().resolve("it-tests/src/test/resources/dev/cairn/it/starve.py");
            var command = new ArrayList<>(
                    List.of("python3", script.toString(), System.getProperty("cairn.seed", "1"), Long.toString(STARVED.toSeconds())));
            machines.forEach(machine -> command.add(machine.pid() + ":" + machine.mount));
            System.out.print(TestVolume.run(STARVED.plusMinutes(3), Map.of(), command.toArray(String[]::new)).orFail().out());

            await().atMost(Duration.ofMinutes(1)).pollInterval(Duration.ofSeconds(1)).untilAsserted(() -> assertThat(machines)
                    .allSatisfy(machine -> assertThat(machine.status()).doesNotContain("not joined", "MISSING")
                            .containsPattern("survives +any one machine")));
            first.cairn("check", first.mount).orFail();
        }
    }
}
