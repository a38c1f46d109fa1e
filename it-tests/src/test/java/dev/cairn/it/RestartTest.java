package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.it.posix.Posix;
import java.io.IOException;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `cairn restart` on real nodes. The script holds the successor back, so that the other machine certainly works in the gap.
@Tag("slow")
class RestartTest {
    @Test
    void the_mount_stays_whatever_the_machine_does() throws IOException {
        assumeTrue(Posix.isRoot(), "needs root");
        DebianTool.assumeInstalled("mkfs.exfat", "exfatprogs");
        DebianTool.assumeInstalled("mount.exfat-fuse", "exfat-fuse");
        var root = TestVolume.repositoryRoot();
        try (var scratch = new Scratch()) {
            System.out.println(TestVolume.run(Duration.ofMinutes(12), TestVolume.SHORT_LIVED, "bash",
                    root + "/it-tests/src/test/resources/dev/cairn/it/host-hazards.sh", root.toString(),
                    ResidentCommands.script().toString(), scratch.dir.toString(), Integer.toString(Scratch.freePort()),
                    Integer.toString(Scratch.freePort())).orFail().out());
        }
    }

    @Test
    void programs_go_on_with_all_that_they_hold_and_see_what_has_changed() throws IOException {
        assumeTrue(Posix.isRoot(), "needs root");
        var root = TestVolume.repositoryRoot();
        try (var scratch = new Scratch()) {
            TestVolume.run(Duration.ofMinutes(12), TestVolume.SHORT_LIVED, "python3",
                    root + "/it-tests/src/test/resources/dev/cairn/it/restart.py", root.toString(), ResidentCommands.script().toString(),
                    scratch.dir.toString(), Integer.toString(Scratch.freePort())).orFail();
        }
    }
}
