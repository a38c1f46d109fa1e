package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.block.Disk;
import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Real nodes under an operator who starts old machines, restores state directories, and recovers twice.
@Tag("slow")
@Tag("cluster")
class HistoriesTest {
    private static final long DISK_BYTES = 256 << 20;
    private static final Duration PATIENCE = Duration.ofMinutes(2);
    private static final Path TREE = Path.of("../quorum-actor/src").toAbsolutePath();

    private final OwnedCluster cluster = new OwnedCluster();
    private final Machine a = cluster.machine("a");
    private final Machine b = cluster.machine("b");
    private final Machine c = cluster.machine("c");

    HistoriesTest() throws IOException {}

    @AfterEach
    void end() throws IOException {
        cluster.close();
    }

    private static void copy(Path from, Path to) {
        TestVolume.shell("cp -a --sparse=always '%s' '%s' && sync '%2$s'".formatted(from, to)).orFail();
    }

    private static void write(Machine machine, String name) {
        copy(TREE, machine.mount.resolve(name));
    }

    private static void has(Machine machine, String... names) {
        for (var name : names) {
            TestVolume.shell("diff -r '%s' '%s'".formatted(TREE, machine.mount.resolve(name))).orFail();
        }
    }

    private static TestVolume.Ran run(Machine machine, Object... words) {
        return machine.cairn(Stream.concat(Stream.of(words), Stream.of("--state", machine.state.dir())).toArray());
    }

    private static void together(Consumer<Machine> step, Machine... machines) {
        CompletableFuture.allOf(Stream.of(machines).map(machine -> CompletableFuture.runAsync(() -> step.accept(machine),
                Thread.ofPlatform()::start)).toArray(CompletableFuture<?>[]::new)).join();
    }

    private static void down(Machine... machines) {
        together(machine -> run(machine, "down").orFail(), machines);
    }

    /// Returns the name of the new history.
    private static String recover(Machine machine, Path... disks) {
        return RecoveryPage.run(machine, "cairn recover --accept-loss DISK...", (Object[]) disks).orFail().out()
                .replaceFirst("(?s).* as history (\\w+).*", "$1");
    }

    @Test
    void anOnlyMachineKeepsItsNewestFiles() throws IOException {
        var one = a.disk("one", DISK_BYTES);
        var two = a.disk("two", DISK_BYTES);
        a.found("--device", one, "--device", two);
        down(a);
        copy(a.state.dir(), a.home.resolve("backup"));
        a.up().orFail();
        write(a, "after the backup");
        down(a);

        a.loseState();
        copy(a.home.resolve("backup"), a.state.dir());
        long before = Scratch.checksum(one) + Scratch.checksum(two);
        Scratch.refused(a.up(), "older than the disks", " recover ");
        Scratch.refused(a.up("--listen", c.listen, "--accept-loss"), "older than the disks", " recover ");
        assertThat(RecoveryPage.run(b, "cairn recover --dry-run DISK...", one, two).orFail().out()).contains("nothing has been changed");
        assertThat(b.state.dir()).doesNotExist();
        assertThat(Scratch.checksum(one) + Scratch.checksum(two)).isEqualTo(before);

        var used = recover(b, one);
        b.found();
        write(b, "after the recovery");
        down(b);
        before = Scratch.checksum(one) + Scratch.checksum(two);
        Scratch.refused(a.up(), used + " (recovered on", "No disk has been changed");
        assertThat(Scratch.checksum(one) + Scratch.checksum(two)).isEqualTo(before);

        var later = recover(c, two);
        c.up().orFail();
        TestVolume.deleteTree(c.mount.resolve("after the backup"));
        copy(TREE.resolve("test"), c.mount.resolve("unwanted"));
        down(c);
        Scratch.refused(run(a, "recover", "--accept-loss"), used, later, "on " + one, "on " + two, " files; last change 20");
        RecoveryPage.run(a, "cairn recover --give-up NAME DISK...", later, one, two).orFail();
        a.up().orFail();
        has(a, "after the backup", "after the recovery");
        a.cairn("check", a.mount).orFail();
    }

    @Test
    void twoMachinesThatWereGivenUpComeBackAndNoFileIsLost() throws IOException {
        var moved = a.disk("2", DISK_BYTES);
        a.found("--device", a.disk("1", DISK_BYTES), "--device", moved);
        for (var machine : List.of(b, c)) {
            machine.join(a.invite(), "--device", machine.disk("1", DISK_BYTES), "--device", machine.disk("2", DISK_BYTES)).orFail();
        }
        write(a, "common");
        a.awaitSurvivesOneMachine();
        down(a, b, c);

        var recovered = recover(a, moved);
        together(machine -> machine.up().orFail(), b, c);
        write(b, "of b and c");
        a.up().orFail();
        Scratch.await(PATIENCE, "the end of the superseded nodes", () -> !b.state.nodeAlive() && !c.state.nodeAlive());
        write(a, "of a");
        assertThat(a.status()).contains("history-conflict", "let it join");
        assertThat(b.status()).contains("history-conflict", "superseded by history " + recovered);
        Scratch.refused(b.up(), "superseded by history " + recovered);

        var refusal = b.join(a.invite());
        Scratch.refused(refusal, recovered, b.home.resolve("2").toString(), " files; last change 20");
        var original = refusal.err().replaceFirst("(?s).*--give-up (\\w+).*", "$1");
        assertThat(b.join(a.invite(), "--give-up", original, "--dry-run").orFail().err()).contains("would give up");
        try (var _ = StoppedClusterTest.serve(c)) {
            RecoveryPage.run(b, "cairn up --rescue DIR", b.mount).orFail();
            copy(b.mount.resolve("of b and c"), a.mount);
            RecoveryPage.run(b, "cairn umount DIR", b.mount).orFail();
        }
        for (var machine : List.of(b, c)) {
            RecoveryPage.run(machine, "cairn up --join TOKEN --listen ADDR --give-up NAME DIR", a.invite(), machine.listen, original,
                    machine.mount).orFail();
        }
        a.awaitSurvivesOneMachine();
        has(c, "common", "of a", "of b and c");
        assertThat(a.cairn("check", a.mount).orFail().out()).contains("no problems");
        Scratch.await(PATIENCE, "the end of the conflict", () -> !a.status().contains("history-conflict"));

        down(a);
        b.cairn("device", "add", Files.move(moved, b.home.resolve("3")), b.mount).orFail();
        a.up().orFail();
        Scratch.await(PATIENCE, "a node that forgets the moved disk", () -> !a.status().contains("device-error"));
    }

    @Test
    void aRecoveryThatIsGivenUpLeavesNothingBehind() throws IOException {
        var one = a.disk("one", DISK_BYTES);
        var two = a.disk("two", DISK_BYTES);
        a.found("--device", one, "--device", two);
        b.join(a.invite(), "--device", b.disk("disk", DISK_BYTES)).orFail();
        c.join(a.invite(), "--witness").orFail();
        a.awaitSurvivesOneMachine();
        down(a, b, c);
        var mistake = recover(a, one);
        a.up().orFail();
        write(a, "unwanted");

        Scratch.refused(b.up(), "superseded by history " + mistake);
        together(machine -> RecoveryPage.run(machine, "cairn up --give-up NAME DIR", mistake, machine.mount).orFail(), b, c);
        Scratch.refused(a.join(b.invite(), "--accept-loss"), "keeps running", "--give-up " + mistake);
        a.join(b.invite(), "--give-up", mistake).orFail();
        write(a, "wanted");
        down(a, b, c);

        a.loseState();
        run(a, "recover", one, two, b.home.resolve("disk")).orFail();
        a.up().orFail();
        has(a, "wanted");
        assertThat(a.mount.resolve("unwanted")).doesNotExist();
        a.cairn("check", a.mount).orFail();
    }

    @Test
    void disksOutliveTheLossOfTheirFirstMegabyte() throws IOException {
        var one = a.disk("one", DISK_BYTES);
        var two = a.disk("two", DISK_BYTES);
        a.found("--data", "2+1", "--device", one, "--device", two, "--device", a.disk("three", DISK_BYTES));
        write(a, "files");
        down(a);
        zeroMegabyte(0, one, two);
        a.up().orFail();
        has(a, "files");
        down(a);

        // Disks of version 0.5 have no label at their end. These two have also changed their names.
        var label = Disk.labelAt(one).orElseThrow();
        zeroMegabyte(0, one, two);
        zeroMegabyte((DISK_BYTES >> 20) - 1, one, two);
        TestVolume.shell("cd '%s' && mv one was && mv two one && mv was two".formatted(a.home)).orFail();
        assertThat(run(a, "recover", "--dry-run").orFail().out()).contains("would rebuild the label");
        assertThat(Disk.labelAt(one)).isEmpty();
        assertThat(run(a, "recover").orFail().out()).contains(one + " has its label again", two + " has its label again");
        assertThat(Disk.labelAt(two).orElseThrow().data()).isEqualTo(label.data());
        Scratch.refused(run(a, "recover", a.disk("blank", DISK_BYTES)), "do not show which disk");
        a.up().orFail();
        has(a, "files");
    }

    private static void zeroMegabyte(long nr, Path... disks) {
        for (var disk : disks) {
            TestVolume.shell("dd if=/dev/zero of='%s' bs=1M seek=%d count=1 conv=notrunc".formatted(disk, nr)).orFail();
        }
    }

    @Test
    void aPairRefusesAMetadataDeviceFromABackup() {
        var backup = a.home.resolve("backup");
        a.up("--meta-size", "64M", "--data-size", "64M").orFail();
        write(a, "early");
        copy(a.state.metaImage(), backup);
        // The term goes on and never ends in order, as on a virtual machine that is reverted.
        var stamp = "dd if='%s' bs=4K skip=18 count=1 | cksum".formatted(a.state.dataImage());
        for (int stamps = 0; stamps < 2; stamps++) {
            var before = TestVolume.shell(stamp).orFail().out();
            write(a, "late " + stamps);
            Scratch.await(PATIENCE, "a new stamp", () -> !TestVolume.shell(stamp).orFail().out().equals(before));
        }
        a.kill();

        copy(backup, a.state.metaImage());
        Scratch.refused(a.up(), "a later state of history", "data.img");
        Scratch.refused(run(a, "recover", "--accept-loss"), "--give-up");
        var name = run(a, "recover").err().replaceFirst("(?s).*--give-up (\\w+).*", "$1");
        assertThat(run(a, "recover", "--give-up", name, "--dry-run").orFail().out()).contains("would give up");
        assertThat(run(a, "recover", "--give-up", name).orFail().out()).contains("gave up");
        a.up().orFail();
        has(a, "early");
    }
}
