package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.cairn.block.MetadataBlock;
import dev.cairn.fuse.admin.AdminIoctl;
import dev.cairn.it.OwnedCluster.Machine;
import dev.cairn.node.Commands;
import dev.cairn.node.cli.Environment;
import dev.cairn.node.member.Founding;
import dev.cairn.node.member.MemberFile;
import dev.cairn.node.member.Permission;
import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What the disks of a stopped cluster are good for: a check, a rescue mount, a repair, and the whole volume after a reinstallation.
@Tag("slow")
@Tag("cluster")
class StoppedClusterTest {
    private static final long DISK_BYTES = 256 << 20;

    private final OwnedCluster cluster = new OwnedCluster();
    private final Machine a = cluster.machine("a");
    private final Machine b = cluster.machine("b");
    private final Path first = a.disk("disk", DISK_BYTES);
    private final Path second = b.disk("disk", DISK_BYTES);

    StoppedClusterTest() throws IOException {}

    @AfterEach
    void end() throws IOException {
        cluster.close();
    }

    private static void write(Machine machine, String name) throws IOException {
        Files.writeString(machine.mount.resolve(name), name.repeat(50_000));
        TestVolume.shell("sync '%s'".formatted(machine.mount.resolve(name))).orFail();
    }

    private static void has(Machine machine, String... names) throws IOException {
        for (var name : names) {
            assertThat(Files.readString(machine.mount.resolve(name)).equals(name.repeat(50_000))).as(name).isTrue();
        }
    }

    private static TestVolume.Ran run(Machine machine, Object... words) {
        return machine.cairn(Stream.concat(Stream.of(words), Stream.of("--state", machine.state.dir())).toArray());
    }

    /// Closing stands for Ctrl-C.
    static Closeable serve(Machine machine) {
        var printed = new ByteArrayOutputStream();
        var environment = new Environment(new PrintStream(printed), System.err, Map.of(), machine.home, AdminIoctl::call);
        var words = Stream.concat(Stream.of(RecoveryPage.words("cairn check --serve")), Stream.of("--state=" + machine.state.dir()));
        var command = Thread.ofPlatform().daemon().start(() -> Commands.run(environment, words.toArray(String[]::new)));
        Scratch.await(Duration.ofMinutes(1), "served disks", () -> printed.toString(StandardCharsets.UTF_8).contains("serving"));
        return () -> {
            command.interrupt();
            Scratch.await(Duration.ofMinutes(1), "the end of the command", () -> !command.isAlive());
        };
    }

    /// Spoils the second block of each run.
    private static void damage(Path disk) throws IOException {
        try (var file = FileChannel.open(disk, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            var header = ByteBuffer.allocate(16).order(ByteOrder.LITTLE_ENDIAN);
            for (long at = 0; at < DISK_BYTES; at += MetadataBlock.BYTES) {
                file.read(header.clear(), at);
                if (new String(header.array(), 0, 4, StandardCharsets.US_ASCII).equals("CMB1") && header.getInt(12) == 1) {
                    file.write(StandardCharsets.US_ASCII.encode("rotten"), at + 100);
                }
            }
        }
    }

    @Test
    void theDisksAreTheVolume() throws IOException {
        b.join(a.found("--device", first), "--device", second).orFail();
        write(b, "early");
        Scratch.await(Duration.ofMinutes(1), "two copies", () -> a.status().matches("(?s).*survives +any one device.*"));
        TestVolume.shell("cd '%s' && mkdir many && cd many && seq 1000 | xargs touch".formatted(a.mount)).orFail();
        Trickle.spendEarlyCommits(a.mount);
        Files.writeString(a.mount.resolve("unsynced"), "unsynced".repeat(50_000));
        RecoveryPage.run(b, "cairn down").orFail();
        Scratch.refused(run(b, "recover", "--accept-loss"), "still answers");
        a.kill();

        assertThat(run(b, "check").orFail().out()).contains("cannot be reached", "no problems");
        assertThat(run(b, "upgrade").orFail().out()).contains("has format 4 already");
        assertThat(run(b, "secret").orFail().out().strip()).isEqualTo(a.state.secret().toString());
        repairABlockThatIsBadInAllCopies();
        bringAllDisksIntoOneMachine();
        goOnWithoutOneDisk();
    }

    private void repairABlockThatIsBadInAllCopies() throws IOException {
        damage(first);
        Scratch.refused(run(a, "check", "--repair", "--yes"), "check --serve");
        try (var _ = serve(b)) {
            assertThat(run(a, "check").orFail().out()).contains("good in another");
            damage(second);
            assertThat(run(a, "check").out()).contains("checksum is");
            long before = Scratch.checksum(first) + Scratch.checksum(second);
            RecoveryPage.run(a, "cairn up --rescue DIR", a.mount).orFail();
            has(a, "early", "unsynced");
            RecoveryPage.run(a, "cairn umount DIR", a.mount).orFail();
            assertThat(Scratch.checksum(first) + Scratch.checksum(second)).isEqualTo(before);
            assertThat(new MemberFile(b.state).read().hasSlot()).isTrue();
            assertThat(RecoveryPage.run(a, "cairn check --repair --yes").orFail().out()).contains("repaired");
        }
        assertThat(new MemberFile(b.state).read().hasSlot()).isFalse();
        Scratch.refused(b.up(), "has given up its slot", "--join");
        run(b, "check").orFail();
    }

    private void bringAllDisksIntoOneMachine() throws IOException {
        TestVolume.deleteTree(a.state.dir());
        TestVolume.deleteTree(b.state.dir());
        assertThat(a.up("--device", first).err()).contains("cairn recover", "--join").doesNotContain("wipefs");
        assertThat(RecoveryPage.run(a, "cairn recover DISK...", first, second).orFail().out().lines().findFirst().orElseThrow())
                .contains("as it was at 20");
        TestVolume.shell("cp --sparse=always '%s' '%1$s.old'".formatted(second)).orFail();
        RecoveryPage.run(a, "cairn up --listen ADDR DIR", a.listen, a.mount).orFail();
        has(a, "early", "unsynced");
        write(a, "last");
        a.loseState();
    }

    private void goOnWithoutOneDisk() throws IOException {
        // An outdated disk must not draw a newer one into its past.
        run(b, "recover", "--accept-loss", second + ".old").orFail();
        assertThatThrownBy(() -> new Founding(b.state).addDisks(List.of(first), Permission.NONE)).hasMessageContaining("--give-up");

        Scratch.refused(run(a, "recover", second), "as it was at 20", "nothing has been changed", "--accept-loss");
        Scratch.refused(a.up(), "new, empty volume", "cairn recover");
        RecoveryPage.run(a, "cairn recover --accept-loss DISK...", second).orFail();
        RecoveryPage.run(a, "cairn up DIR", a.mount).orFail();
        has(a, "early", "unsynced", "last");
        RecoveryPage.run(a, "cairn device remove --force NR DIR", 0, a.mount).orFail();
        RecoveryPage.run(a, "cairn check DIR", a.mount).orFail();
    }
}
