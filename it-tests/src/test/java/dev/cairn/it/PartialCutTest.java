package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Two of three machines with disks cannot reach each other, while the third reaches both, or only one of them.
@Tag("slow")
@Tag("cluster")
class PartialCutTest {
    private static final int MACHINES = 3;
    private static final Duration WITHIN = Duration.ofSeconds(90);

    private final OwnedCluster cluster = new OwnedCluster();
    private final Networks networks = new Networks();
    private final List<Machine> machines = new ArrayList<>();
    private final List<String> acknowledged = new CopyOnWriteArrayList<>();
    private final Path contents = cluster.scratch.dir.resolve("contents");

    PartialCutTest() throws IOException {}

    @AfterEach
    void end() throws IOException {
        try (cluster; networks) {
            machines.stream().filter(machine -> machine.state.running().isPresent()).forEach(Machine::kill);
        }
    }

    @Test
    void twoMachinesGoOnWhicheverLinkIsCut() throws IOException {
        assumeTrue(Networks.arePossible(), "needs network namespaces");
        start();
        for (int nr = 0; nr < MACHINES; nr++) {
            var third = machines.get(nr);
            var pair = List.of((nr + 1) % MACHINES, (nr + 2) % MACHINES);
            var round = third.name;
            Scratch.await(WITHIN, "a whole cluster", () -> machines.stream().map(Machine::status)
                    .allMatch(status -> status.contains("any one machine") && !status.matches("(?s).*(slots-cut|slot-down).*")));

            pair.forEach(machine -> networks.isolate(machine, true));
            var early = machines.stream().map(machine -> write(machine, "early-" + round)).toList();
            Scratch.await(WITHIN, "an expulsion", () -> third.status().contains("its machine is expelled until it reaches slot"));
            var late = machines.stream().map(machine -> write(machine, "late-" + round)).toList();
            Scratch.await(WITHIN, "writes on two machines", () -> late.stream().filter(write -> write.getNow(false)).count() >= 2);
            assertThat(List.of(early.get(nr).join(), late.get(nr).join())).as("the writes of the third machine").containsOnly(true);
            hasEverything(third);

            pair.forEach(machine -> networks.isolate(machine, false));
            early.forEach(CompletableFuture::join);
            late.forEach(CompletableFuture::join);
            machines.forEach(this::hasEverything);
        }
        machines.getFirst().cairn("check", machines.getFirst().mount).orFail();
    }

    @Test
    void aCutFromAMachineWithoutASlotExpelsOneOfTheTwo() throws IOException {
        assumeTrue(Networks.arePossible(), "needs network namespaces");
        start();
        var third = machines.getFirst();
        third.awaitSurvivesOneMachine();
        Scratch.await(WITHIN, "the removal of a slot", () -> third.cairn("quorum", "remove", 2, third.mount).code() == 0);
        machines.forEach(machine -> write(machine, "before").join());

        List.of(1, 2).forEach(machine -> networks.isolate(machine, true));
        Scratch.await(WITHIN, "an expulsion", () -> third.status().matches("(?s).*slots-cut: nodes .* is expelled.*"));
        var late = machines.stream().map(machine -> write(machine, "late")).toList();
        Scratch.await(WITHIN, "writes on two machines", () -> late.stream().filter(write -> write.getNow(false)).count() >= 2);

        List.of(1, 2).forEach(machine -> networks.isolate(machine, false));
        late.forEach(CompletableFuture::join);
        machines.forEach(this::hasEverything);
        Scratch.await(WITHIN, "a whole cluster", () -> !third.status().matches("(?s).*(slots-cut|device-out).*"));
    }

    @Test
    void theServersMachineReturnsFromACutWithoutDeposingItsSuccessor() throws IOException {
        assumeTrue(Networks.arePossible(), "needs network namespaces");
        start();
        var former = machines.getFirst();
        former.awaitSurvivesOneMachine();
        assertThat(former.status()).contains("server on this node");
        networks.plugCable(0, false);
        assertThat(write(machines.getLast(), "cut").join()).isTrue();
        networks.plugCable(0, true);
        Scratch.await(WITHIN, "a new start of the slot", () -> Files.readString(former.state.log()).contains("it joins again"));
        former.awaitSurvivesOneMachine();
        assertThat(write(machines.getLast(), "back").join()).isTrue();
        machines.forEach(this::hasEverything);
        machines.stream().skip(1).forEach(other -> assertThat(other.state.log()).content().doesNotContain("the server has moved"));
    }

    private void start() throws IOException {
        var bytes = new byte[3_000_001];
        new Random(1).nextBytes(bytes);
        Files.write(contents, bytes);
        networks.create(MACHINES);
        for (int nr = 0; nr < MACHINES; nr++) {
            machines.add(cluster.machine("m" + nr, Networks.address(nr), List.of("nsenter", networks.option(nr))));
        }
        machines.getFirst().found("--data-size", "512M");
        machines.stream().skip(1).forEach(machine -> machine.join(machines.getFirst().invite(), "--data-size", "512M").orFail());
    }

    /// Completes with whether fsync has succeeded. An expelled machine loses what it has not committed.
    private CompletableFuture<Boolean> write(Machine machine, String prefix) {
        var name = prefix + "-" + machine.name;
        return CompletableFuture.supplyAsync(() -> TestVolume.run(WITHIN.multipliedBy(3), Map.of(), "dd", "if=" + contents,
                "of=" + machine.mount.resolve(name), "bs=1M", "conv=fsync").code() == 0 && acknowledged.add(name),
                task -> Thread.ofPlatform().daemon().start(task));
    }

    private void hasEverything(Machine machine) {
        for (var name : acknowledged) {
            TestVolume.run(WITHIN, Map.of(), "cmp", contents.toString(), machine.mount.resolve(name).toString()).orFail();
        }
    }
}
