package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.fail;

import dev.cairn.block.TestSeeds;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Random writes, and between them everything that follows changes. See docs/design/simulation.md.
@Tag("slow")
@Tag("embedded")
class WriteHistoryTest {
    private static final int OMISSION_SEEDS_MAX = 10;

    @TempDir
    Path directory;

    private Set<String> play(int seed, Omission omission) throws Exception {
        try (var history = new WriteHistory(Files.createTempDirectory(directory, "history"), seed, omission)) {
            history.play();
            return history.done;
        }
    }

    @AfterEach
    void endAgents() {
        OnTwoMounts.endAgentThreads();
    }

    @Test
    @Tag("simulation")
    void every_follower_of_changes_has_the_bytes_of_a_plain_directory() throws Exception {
        var done = new TreeSet<String>();
        for (int seed : TestSeeds.chosenOr(1, 4).toArray()) {
            done.addAll(play(seed, Omission.NONE));
        }
        if (!TestSeeds.isChosen()) {
            assertThat(done).containsExactlyInAnyOrder("Write", "StoreMapped", "Allocate", "Truncate", "Copy", "move-blocks", "release",
                    "punch-offline", "compact", "pull", "tier copy", "restore point", "snapshot", "diff", "restore", "sum", "changes",
                    "read");
        }
    }

    @Test
    void a_source_that_goes_by_addresses_leaves_wrong_bytes_in_its_mirror() throws Exception {
        for (int seed = 1; seed <= OMISSION_SEEDS_MAX; seed++) {
            try {
                play(seed, Omission.APPEND_IN_PLACE_IS_A_CHANGE);
            } catch (AssertionError harm) {
                assertThat(harm).hasMessageContaining("the mirror's file");
                System.out.println(harm.getMessage());
                play(seed, Omission.NONE);
                return;
            }
        }
        fail("no history has noticed the omission");
    }
}
