package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// `snapshot diff`, `snapshot restore` and `versions` through the kernel. The stories are in `snapshot-restore.py`.
class SnapshotRestoreTest extends OnTwoMounts {
    static LongStream seeds() {
        Long seed = Long.getLong("cairn.seed");
        return seed != null ? LongStream.of(seed) : LongStream.rangeClosed(1, Boolean.getBoolean("cairn.long") ? 20 : 1);
    }

    private void play(String story, long seed) throws IOException {
        TestVolume.program(Duration.ofMinutes(5), "python3", "snapshot-restore.py", story, ResidentCommands.script(), TestVolume.launcher(),
                a, b, seed).orFail();
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void the_diff_equals_two_walks_and_a_restore_gives_the_snapshots_tree(long seed) throws IOException {
        play("history", seed);
        assertThat(mounts.volume.journal.stream().filter(entry -> entry.event().hasMergeApplied()).count()).isPositive();
    }

    @Test
    void an_owner_sees_what_they_may_list_and_puts_a_folder_back() throws IOException {
        play("owner", 0);
    }

    @Test
    void a_restore_that_cannot_end_does_not_begin() throws IOException {
        play("refusals", 0);
    }
}
