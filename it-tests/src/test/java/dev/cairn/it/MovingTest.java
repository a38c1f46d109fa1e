package dev.cairn.it;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The recipes of docs/guides/moving.md, word by word: only the paths are others, and `ssh` stays on this machine.
@Tag("slow")
class MovingTest {
    @Test
    void a_tree_moves_in_despite_a_kill_and_a_missing_mount_and_moves_out_again() throws IOException {
        assumeTrue(ThisUser.isRoot(), "the page is for root");
        Path root = TestVolume.repositoryRoot();
        try (var scratch = new Scratch()) {
            System.out.println(TestVolume.run(Duration.ofMinutes(10), TestVolume.SHORT_LIVED, "bash",
                    root + "/it-tests/src/test/resources/dev/cairn/it/moving.sh", root + "/docs/guides/moving.md",
                    ResidentCommands.script().getParent().toString(), scratch.dir.toString()).orFail().out());
        }
    }
}
