package dev.cairn.it;

import static dev.cairn.it.Scratch.refused;
import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.linux.MountTable;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `cairn up --listen` and `--join` on real nodes, from nothing to machines that die with their disks.
@Tag("slow")
@Tag("cluster")
class JoinTest {
    private static final long DISK_BYTES = 512 << 20;
    private static final Executor OWN_THREAD = task -> Thread.ofPlatform().daemon().start(task);

    private final OwnedCluster cluster = new OwnedCluster();
    private final Map<String, byte[]> written = new HashMap<>();

    JoinTest() throws IOException {}

    @AfterEach
    void end() throws IOException {
        cluster.close();
    }

    private void write(Machine machine, String name) throws IOException {
        var bytes = new byte[3_000_001];
        new Random(name.hashCode()).nextBytes(bytes);
        var file = Files.write(machine.mount.resolve(name), bytes);
        try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.force(true);
        }
        written.put(name, bytes);
    }

    private void hasEverything(Machine machine) throws IOException {
        for (var file : written.entrySet()) {
            assertThat(Arrays.mismatch(Files.readAllBytes(machine.mount.resolve(file.getKey())), file.getValue()))
                    .as("first wrong byte of %s on %s", file.getKey(), machine.name).isEqualTo(-1);
        }
    }

    @Test
    void anyOneMachineMayDieWithItsDisks() throws IOException {
        var a = cluster.machine("a");
        var b = cluster.machine("b");
        var c = cluster.machine("c");
        var d = cluster.machine("d");
        var token = a.found("--data-size", "512M");
        write(a, "alone");
        b.join(token, "--device", b.disk("one", DISK_BYTES), "--device", b.disk("two", DISK_BYTES / 2)).orFail();
        b.join(token, "--device", b.home.resolve("one")).orFail();

        var blank = c.disk("blank", DISK_BYTES);
        long untouched = Scratch.checksum(blank);
        refused(c.join(token, "--device", blank), "the token has been used or has expired");
        refused(c.join(a.invite(), "--device", blank, "--device", Files.createLink(c.home.resolve("again"), blank)), "is listed twice");
        assertThat(Scratch.checksum(blank)).isEqualTo(untouched);
        assertThat(c.join(b.invite(), "--dry-run", "--device", blank).orFail().out()).contains("The size in df will be about");
        assertThat(c.join(b.invite(), "--device", blank).orFail().out()).contains("The size in df will be about");
        write(c, "three");
        b.awaitSurvivesOneMachine();
        aRetirementIsTakenBack(b);

        a.destroy();
        hasEverything(b);
        write(b, "without the first");
        assertThat(d.join(c.invite(), "--data-size", "512M").orFail().err()).contains("with slot 0, in the place of " + a.listen);
        write(d, "new");
        d.awaitSurvivesOneMachine();

        var dead = Files.readAllLines(b.state.dir().resolve("node_id")).getFirst();
        b.destroy();
        hasEverything(d);
        write(c, "without the second");
        hasEverything(d);
        d.cairn("check", d.mount).orFail();

        refused(c.cairn("retire", c.mount), "is out", "retire --node " + dead);
        refused(c.cairn("retire", "--force", c.mount), "would stand still");
        refused(c.cairn("retire", "--cancel", c.mount), "no removal");
        assertThat(d.cairn("retire", "--node", dead, d.mount).orFail().out()).contains("no longer uses devices", "Slot 1 is removed");
        refused(d.cairn("retire", "--node", "nobody", d.mount), "no node nobody");
        hasEverything(c);
    }

    private static void aRetirementIsTakenBack(Machine machine) {
        assertThat(machine.cairn("retire", "--dry-run", machine.mount).orFail().out()).contains("this machine", "the rest fits");
        refused(machine.cairn("retire", "--cancel", machine.mount), "no removal");
        // The removal must not end before it is cancelled.
        machine.cairn("copies", "--rate", "1K", machine.mount).orFail();
        var retiring = CompletableFuture.supplyAsync(() -> machine.cairn("retire", machine.mount));
        Scratch.eventually(() -> assertThat(machine.cairn("copies", machine.mount).out()).contains("device remove --cancel"));
        assertThat(machine.cairn("retire", "--cancel", machine.mount).orFail().out()).contains("keeps device");
        assertThat(retiring.join().err()).contains("has been cancelled");
        assertThat(machine.cairn("copies", "--rate", "0", machine.mount).orFail().out()).doesNotContain("removing");
        machine.awaitSurvivesOneMachine();
    }

    @Test
    void aMachineThatWasReplacedWhileItRebootedGetsItsCopiesBack() throws IOException {
        var a = cluster.machine("a");
        var b = cluster.machine("b");
        var c = cluster.machine("c");
        b.join(a.found("--data-size", "512M"), "--data-size", "512M").orFail();
        cluster.machine("witness").join(a.invite(), "--witness").orFail();
        write(a, "before");
        a.awaitSurvivesOneMachine();

        b.kill();
        assertThat(c.join(a.invite(), "--data-size", "512M").orFail().err()).contains("in the place of " + b.listen);
        Scratch.await(Duration.ofMinutes(3), "the end of the rebuild", () -> a.status().contains("on 2 devices of 2 machines"));
        write(c, "meanwhile");
        b.up().orFail();
        Scratch.await(Duration.ofMinutes(3), "the loss of its slot", () -> b.status().contains("no slot here"));
        Scratch.await(Duration.ofMinutes(3), "its part", () -> a.status().contains("3 of metadata, on 3 devices of 3 machines"));
        a.awaitSurvivesOneMachine();
        a.destroy();
        hasEverything(b);
    }

    /// Both stories wait for over a minute, so they wait together.
    @Test
    void witnessesWaitForTheOnlyDiskUnlessTheyAreToldToEnd() throws IOException {
        var ending = aNodeThatCannotCommitEndsInTheDocumentedTime();
        witnessesKeepTheirVotesAndTheirClosedFilesWhileTheOnlyDiskIsAway();
        ending.join();
    }

    private CompletableFuture<Void> aNodeThatCannotCommitEndsInTheDocumentedTime() throws IOException {
        var dead = cluster.machine("dead");
        var witness = cluster.machine("ending");
        witness.join(dead.found("--data-size", "512M"), "--witness").orFail();
        Trickle.spendEarlyCommits(witness.mount);
        write(witness, "before");
        Files.writeString(witness.mount.resolve("before"), "not committed");
        dead.kill();

        ProcessHandle.of(witness.pid()).orElseThrow().destroy();

        return CompletableFuture.runAsync(() -> {
            Scratch.await(Duration.ofSeconds(130), "the end of the node", () -> !witness.state.nodeAlive());
            assertThat(witness.status()).contains("its last commit has not finished");
        }, OWN_THREAD);
    }

    private void witnessesKeepTheirVotesAndTheirClosedFilesWhileTheOnlyDiskIsAway() throws IOException {
        var a = cluster.machine("a");
        var waiting = cluster.machine("waiting");
        waiting.join(a.found("--data-size", "512M"), "--witness").orFail();
        cluster.machine("witness").join(a.invite(), "--witness").orFail();
        write(a, "before");
        // This change is too large for the journal, so the root directory is only on the disk.
        Files.setAttribute(a.mount, "user:large", Arrays.copyOf(written.get("before"), 65_000));
        TestVolume.shell("sync '%s'".formatted(a.mount)).orFail();
        waiting.kill();
        a.kill();

        var first = CompletableFuture.supplyAsync(waiting::up, OWN_THREAD);
        Scratch.await(Duration.ofMinutes(3), "a server", () -> waiting.status().contains("has the server"));
        Awaitility.await("a node that waits for over a minute").during(Duration.ofSeconds(65)).atMost(Duration.ofSeconds(85))
                .until(() -> waiting.state.nodeAlive() && !MountTable.read().cairnAt(waiting.mount));
        var second = CompletableFuture.supplyAsync(waiting::up, OWN_THREAD);
        a.up().orFail();
        second.join().orFail();
        Scratch.await(Duration.ofMinutes(3), "the end of the first command", first::isDone);
        hasEverything(waiting);

        // The majority stays when the only disk goes. A file that was closed then would be lost with its machine's shutdown.
        Files.writeString(waiting.mount.resolve("closed"), "before");
        a.cairn("down", "--state", a.state.dir()).orFail();
        var late = CompletableFuture.supplyAsync(() -> TestVolume.shell("echo after >'%s/late'".formatted(waiting.mount)), OWN_THREAD);
        Awaitility.await("a write that waits for the disk").during(Duration.ofSeconds(3)).until(() -> !late.isDone());
        a.up().orFail();
        late.join().orFail();
        assertThat(a.mount.resolve("closed")).hasContent("before");
        assertThat(a.mount.resolve("late")).hasContent("after");
    }

    @Test
    void anEarlierVolumeBecomesAClusterAndOutlivesItsStateDirectories() throws IOException {
        var a = cluster.machine("a");
        var b = cluster.machine("b");
        var witness = cluster.machine("witness");
        a.up("--meta-size", "128M", "--data-size", "256M").orFail();
        write(a, "before");
        Path disk = b.disk("disk", 2 * DISK_BYTES);
        b.join(a.found(), "--device", disk).orFail();
        witness.join(a.invite(), "--witness").orFail();
        hasEverything(b);
        a.awaitSurvivesOneMachine();

        b.loseState();
        write(a, "while b is away");
        var token = RecoveryPage.run(witness, "cairn invite DIR", witness.mount).orFail().out().strip();
        RecoveryPage.run(b, "cairn up --join TOKEN --listen ADDR --device DISK DIR", token, b.listen, disk, b.mount).orFail();
        a.awaitSurvivesOneMachine();
        a.cairn("secret", "--new", a.mount).orFail();
        write(b, "with a new secret");
        b.awaitSurvivesOneMachine();

        b.cairn("down", "--state", b.state.dir()).orFail();
        a.destroy();
        witness.destroy();
        assertThat(b.cairn("check", "--state", b.state.dir()).orFail().out()).contains("cannot be reached", "no problems");
        refused(b.cairn("recover", "--state", b.state.dir()), "--accept-loss");
        b.cairn("recover", "--accept-loss", "--state", b.state.dir()).orFail();
        b.up().orFail();
        hasEverything(b);
        write(b, "alone again");
        b.cairn("check", b.mount).orFail();
    }
}
