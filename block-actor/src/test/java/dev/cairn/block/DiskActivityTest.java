package dev.cairn.block;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DiskActivityTest {
    @Test
    void only_finished_requests_are_progress(@TempDir Path dir) throws IOException {
        var stat = Files.writeString(dir.resolve("stat"), "     7 0 56 3    20 0 160 9    0 12 12\n");
        var activity = new DiskActivity(stat);
        assertThat(activity.hasAdvanced()).isFalse();
        Files.writeString(stat, "     7 0 56 3    20 4 160 9    8 900 900\n");
        assertThat(activity.hasAdvanced()).isFalse();
        Files.writeString(stat, "     7 0 56 3    21 4 168 9    7 950 950\n");
        assertThat(activity.hasAdvanced()).isTrue();
        assertThat(DiskActivity.of(stat)).as("of a file").isEmpty();
        Files.delete(stat);
        assertThat(activity.hasAdvanced()).isFalse();
    }
}
