package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three machines whose journals take longer for a flush than the server's lease and an election last.
@Tag("slow")
@Tag("cluster")
class SlowJournalTest {
    private static final boolean LONG = System.getProperty("cairn.long") != null;
    private static final int FLUSH_MILLIS = LONG ? 3000 : 1300;
    private static final Duration WITHIN = Duration.ofMinutes(5);

    private final List<OwnedCluster.Machine> machines = new ArrayList<>();
    private int files;

    @Test
    void the_volume_goes_on_and_status_names_the_disk() throws IOException {
        try (var cluster = new OwnedCluster()) {
            start(cluster);
            var leader = leader();
            var others = machines.stream().filter(machine -> !machine.equals(leader)).toList();
            for (var slow : List.of(others.getFirst(), leader, others.getLast())) {
                delay(slow, FLUSH_MILLIS);
                fsync(slow);
                Scratch.await(WITHIN, "the name of the slow disk", () -> status(others.getLast()).contains("disk of " + slow.state.dir()));
            }
            leader.kill();
            fsync(others.getFirst());
            for (int file = 0; file < files; file++) {
                assertThat(others.getLast().mount.resolve("file" + file)).hasSize(4096);
            }
            if (LONG) {
                leader.up().orFail();
                fsync(leader);
            }
            for (var machine : machines) {
                delay(machine, 0);
            }
            Scratch.await(WITHIN, "the end of the warning", () -> !status(others.getLast()).contains("journal-slow"));
        }
    }

    private void start(OwnedCluster cluster) throws IOException {
        var library = cluster.scratch.dir.resolve("slow.so");
        var source = TestVolume.repositoryRoot().resolve("it-tests/src/test/resources/dev/cairn/it/slow-journal.c");
        TestVolume.run(WITHIN, Map.of(), "gcc", "-std=gnu23", "-shared", "-fPIC", "-o", library.toString(), source.toString()).orFail();
        for (var name : List.of("a", "b", "c")) {
            var machine = cluster.machine(name, "127.0.0.1:" + Scratch.freePort(),
                    List.of("env", "LD_PRELOAD=" + library, "SLOW_JOURNAL=" + cluster.scratch.dir.resolve(name + ".millis")));
            var disk = machine.disk("disk", 1L << 30);
            if (machines.isEmpty()) {
                machine.found("--device", disk);
            } else {
                var token = OnTwoMounts.cairn(machine.home, "invite", machines.getFirst().mount.toString()).orFail().out().strip();
                machine.join(token, "--device", disk).orFail();
            }
            machines.add(machine);
        }
        Scratch.await(WITHIN, "copies on two machines", () -> status(machines.getFirst()).matches("(?s).*survives +any one machine.*"));
    }

    private OwnedCluster.Machine leader() {
        return Awaitility.await().atMost(WITHIN).until(() -> status(machines.getFirst()).lines().filter(line -> line.contains("leads"))
                .flatMap(line -> machines.stream().filter(machine -> line.contains(machine.listen))).findFirst(), Optional::isPresent)
                .orElseThrow();
    }

    private static String status(OwnedCluster.Machine machine) {
        return OnTwoMounts.cairn(machine.home, "status", "--state", machine.state.dir().toString()).out();
    }

    private static void delay(OwnedCluster.Machine machine, int millis) throws IOException {
        Files.writeString(machine.mount.resolveSibling(machine.name + ".millis"), Integer.toString(millis));
    }

    private void fsync(OwnedCluster.Machine machine) {
        var file = machine.mount.resolve("file" + files++);
        TestVolume.run(WITHIN, Map.of(), "dd", "if=/dev/urandom", "of=" + file, "bs=4096", "count=1", "conv=fsync").orFail();
    }
}
