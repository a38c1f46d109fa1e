package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The disk with one machine's state directory fills, so that its slot cannot vote.
@Tag("slow")
@Tag("cluster")
class FullSystemDiskTest {
    private static final String NEEDS_ALL = "survives +any one device; without one of its machines it stops";
    /// The script stops after a time and not after a count, so that only a stalled fsync can make it late.
    private static final String COMMITS = """
            import os, sys, time
            fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND)
            end = time.monotonic() + 3
            while time.monotonic() < end:
                os.write(fd, b"x" * 100)
                os.fsync(fd)
            """;

    @Test
    void noMachineCountsItsVote() throws IOException {
        assumeTrue(ThisUser.isRoot(), "needs a tmpfs");
        try (var cluster = new OwnedCluster()) {
            var a = cluster.machine("a");
            var b = cluster.machine("b");
            var c = cluster.machine("c");
            var ballast = cluster.scratch.tmpfs("c.home/state", 160).resolve("ballast");
            a.found("--device", a.disk("disk", 256 << 20));
            for (var machine : List.of(b, c)) {
                machine.join(a.invite(), "--device", machine.disk("disk", 256 << 20)).orFail();
            }
            a.awaitSurvivesOneMachine();

            TestVolume.shell("cat /dev/zero > " + ballast);
            for (var machine : List.of(a, b, c)) {
                Scratch.eventually(() -> assertThat(machine.status()).containsPattern(NEEDS_ALL));
            }

            // The slot goes out only when its journal has used up the space that it has allocated ahead.
            Scratch.await(Duration.ofMinutes(5), "the journal's failure", () -> {
                TestVolume.shell("cat /dev/zero >> " + ballast);
                var ran = TestVolume.run(Duration.ofSeconds(45), Map.of(), "python3", "-c", COMMITS, a.mount.resolve("log").toString());
                assertThat(ran.code()).as(() -> ran.err() + "\n" + a.status()).isZero();
                return c.status().contains("slot-out");
            });
            for (var machine : List.of(a, b, c)) {
                Scratch.eventually(() -> assertThat(machine.status()).containsPattern(NEEDS_ALL)
                        .containsPattern("slot +2 at .*vote").contains("slot 2 is out", "No space left on device"));
            }
            Scratch.refused(a.cairn("quorum", "remove", 1, a.mount), "would stand still");

            Files.delete(ballast);
            a.awaitSurvivesOneMachine();
        }
    }
}
