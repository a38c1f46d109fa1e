package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.linux.HeldFile;
import dev.cairn.linux.MountTable;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The kernel mounts `tracing` in a debugfs when a program enters it, as it does with the child export of an NFS server.
@Tag("slow")
class AutomountTest {
    @Test
    void a_walk_enters_a_directory_that_is_mounted_on_demand(@TempDir Path dir) throws IOException {
        assumeTrue(TestVolume.shell("mount -t debugfs none " + dir).code() == 0, "needs root and a debugfs with tracing");
        try (var top = HeldFile.open(dir); var walk = new TreeWalk(top, "")) {
            assumeTrue(Files.exists(dir.resolve("tracing")), "needs root and a debugfs with tracing");
            assertThat(MountTable.read().at(dir.resolve("tracing"))).isEmpty();
            walk.enter();
            while (!walk.path().equals("tracing")) {
                assertThat(walk.advance()).isTrue();
            }
            assertThat(walk.file().status().device()).isNotEqualTo(top.status().device());
        } finally {
            TestVolume.shell("umount -R " + dir).orFail();
        }
    }
}
