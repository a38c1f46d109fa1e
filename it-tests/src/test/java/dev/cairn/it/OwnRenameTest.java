package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.linux.ProcFiles;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;

class OwnRenameTest extends OnTwoMounts {
    @Test
    void a_working_directory_and_a_mount_below_it_survive_a_rename_while_programs_poll_the_old_path() {
        Assumptions.assumeFalse(ProcFiles.text(Path.of("/proc/self/stack")).isEmpty(), "needs the kernel's stacks");
        var lost = TestVolume.python(Duration.ofMinutes(3), "own-renames.py", a, b, 30, "within", "across").orFail().out();
        assertThat(lost.lines()).containsExactly("within 0", "across 0");
    }
}
