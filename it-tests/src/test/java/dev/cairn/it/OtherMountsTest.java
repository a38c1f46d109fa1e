package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A volume that outlives its mount point: in a bind mount, in another mount namespace, or in a file that is open after `umount -l`.
@Tag("slow")
class OtherMountsTest {
    @Test
    void other_mounts_are_named_and_sigterm_commits_all_the_same() throws Exception {
        assumeTrue(TestVolume.shell("unshare --mount true").code() == 0, "needs a mount namespace");
        try (var scratch = new Scratch(); var script = getClass().getResourceAsStream("other-mounts.sh")) {
            Files.copy(script, scratch.dir.resolve("script"));
            var out = TestVolume.run(Duration.ofMinutes(5), TestVolume.SHORT_LIVED, "unshare", "--mount", "--wd", scratch.dir.toString(),
                    "bash", scratch.dir + "/script", TestVolume.repositoryRoot().toString(), "" + Scratch.freePort()).orFail().out();
            System.out.print(out);
            var lines = out.lines().filter(line -> !line.contains("waiting for")).toList();
            assertThat(lines).hasSize(9);
            assertThat(lines.subList(0, 2)).allSatisfy(line -> assertThat(line)
                    .contains("also mounted at " + scratch.dir + "/bound", scratch.dir + "/mnt in the mount namespace of sleep ("));
            assertThat(lines.get(2)).contains("bind mount of the volume's directory /sub", "use " + scratch.dir + "/mnt");
            assertThat(lines.get(5)).startsWith("mount-ended");
            assertThat(lines).containsSubsequence("with a container: exit 0", "through the bind mount", "detached: exit 0",
                    "after umount -l", "idle: exit 0");
        }
    }
}
