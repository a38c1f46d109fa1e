package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.typesafe.config.ConfigFactory;
import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Three real nodes and their disks lose power at the moment when an fsync returns. Meanwhile one machine writes a stream, so that
/// small commits get range flushes, and the links of another one break. `power-cut.py` is the load and the judge.
@Tag("slow")
@Tag("cluster")
class PowerCutTest {
    private static final int CUTS = Integer.getInteger("cairn.cuts", Boolean.getBoolean("cairn.long") ? 30 : 2);
    private static final String SCRIPT = "power-cut.py";
    private static final int MACHINES = 3;
    private static final int DISKS = 2;
    /// A write-back then takes longer than a commit, so the next whole flush comes too late to hide a missing range flush.
    private static final int DISK_MEGABYTES_PER_SECOND = 5;
    private static final Duration WITHIN = Duration.ofMinutes(3);

    private final OwnedCluster cluster = new OwnedCluster();
    private final Networks networks = new Networks();
    private final List<Machine> machines = new ArrayList<>();
    private final List<VolatileDisk> disks = new ArrayList<>();
    private final Path acknowledged = cluster.scratch.dir.resolve("acknowledged");

    PowerCutTest() throws IOException {}

    @AfterEach
    void end() throws IOException {
        try (cluster; networks) {
            machines.stream().filter(machine -> machine.state.running().isPresent()).forEach(Machine::kill);
        }
    }

    @Test
    void every_acknowledged_fsync_survives() throws IOException {
        assumeTrue(Machines.arePossible(), "needs loop devices and network namespaces");
        var script = TestVolume.repositoryRoot().resolve("it-tests/src/test/resources/dev/cairn/it").resolve(SCRIPT);
        assumeTrue(TestVolume.run(WITHIN, Map.of(), "unshare", "--net", "python3", script.toString(), "probe").code() == 0,
                "needs a kernel with CONFIG_INET_DIAG_DESTROY");
        assumeTrue(Files.exists(VolatileDisk.FUSE_HEADER), "needs a header of libfuse: apt-get install libfuse3-dev");
        DebianTool.assumeInstalled("gcc", "gcc libc6-dev");
        start();
        var client = machines.getLast();
        for (int cut = 1; cut <= CUTS; cut++) {
            client.awaitSurvivesOneMachine();
            loadAndCut(cut);
            restart();
            // The slow disks would take long to scrub it.
            TestVolume.run(WITHIN, Map.of(), "rm", "-f", client.mount.resolve("stream").toString()).orFail();
            // A reader does not notice a write that only one of the two copies has lost, and its reads would heal that copy.
            var scrub = client.cairn("scrub", "start", "--wait", "--json", client.mount);
            play("judge", acknowledged, client.mount);
            assertThat(ConfigFactory.parseString(scrub.orFail().out()).getLong("progress.healed_blocks")).as("lost copies").isZero();
        }
    }

    /// The last machine has no disk.
    private void start() throws IOException {
        networks.create(MACHINES);
        for (int nr = 0; nr < MACHINES; nr++) {
            machines.add(cluster.machine("m" + nr, Networks.address(nr), List.of("nsenter", networks.option(nr))));
        }
        for (int nr = 0; nr < DISKS; nr++) {
            disks.add(VolatileDisk.create(cluster.scratch, "disk" + nr, 1L << 30, DISK_MEGABYTES_PER_SECOND));
        }
        var founder = machines.getFirst();
        founder.found("--device", disks.getFirst().device());
        machines.get(1).join(founder.invite(), "--device", disks.getLast().device()).orFail();
        machines.getLast().join(founder.invite(), "--witness").orFail();
    }

    private void loadAndCut(int cut) {
        play("load", acknowledged, cut, machines.get(0).mount, machines.get(1).mount, machines.get(2).mount, networks.option(2),
                joined(machines.stream().map(Machine::pid)), joined(disks.stream().map(VolatileDisk::pid)));
    }

    private static String joined(Stream<Long> pids) {
        return pids.map(String::valueOf).collect(Collectors.joining(","));
    }

    private void restart() {
        machines.forEach(machine -> Scratch.await(WITHIN, "the end of " + machine.name, () -> !machine.state.nodeAlive()));
        disks.forEach(VolatileDisk::restorePower);
        machines.stream().map(machine -> CompletableFuture.supplyAsync(machine::up, task -> Thread.ofPlatform().start(task))).toList()
                .forEach(started -> started.join().orFail());
    }

    private static void play(Object... arguments) {
        System.out.print(TestVolume.python(WITHIN, SCRIPT, arguments).orFail().out());
    }
}
