package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// An argument means what its author meant, or is refused with the cause.
class TypedInputTest {
    @TempDir
    Path dir;

    @ParameterizedTest
    @CsvSource({"retain -r --until 2099-01-01 $UNSET, empty", "snapshot restore --delete good $UNSET, empty", "undelete -r $UNSET, empty",
        "snapshot diff good $UNSET, empty", "find $UNSET, empty", "find . -newer $UNSET, empty", "df -p $UNSET, empty",
        "down --state $UNSET, empty", "tier extract --to $UNSET ./store, empty", "retain -r --until 2099-01-01 typo/.., no directory",
        "copies --data +2 ., before the plus", "copies --metadata +2 ., without a plus", "snapshot schedule --daily +1 ., without a plus"})
    void a_slip_is_a_usage_error(String line, String cause) {
        var ran = CommandRun.of(dir, line.replace("$UNSET", "").split(" ", -1));
        assertThat(ran.err()).contains(cause).hasLineCount(1);
        assertThat(ran.code()).isEqualTo(Cairn.USAGE);
    }

    @ParameterizedTest
    @CsvSource({"link/../data, deep/data", "link/./../../data, data", "deep/../link, link", "./deep/sub/.., deep", "link/, deep/sub",
        "link/., deep/sub", "deep/, deep"})
    void two_dots_lead_where_the_kernel_goes(String typed, String meant) throws IOException {
        var real = dir.toRealPath();
        Files.createSymbolicLink(real.resolve("link"), Files.createDirectories(real.resolve("deep/sub")));
        Files.createDirectory(real.resolve("deep/data"));
        Files.createDirectory(real.resolve("data"));
        var asked = new ArrayList<Path>();
        CommandRun.of(real, Map.of(), (path, _) -> {
            asked.add(path);
            throw new IOException("no volume here");
        }, "stat", typed);
        assertThat(asked).containsExactly(real.resolve(meant));
    }

    @Test
    void the_launcher_names_a_deleted_working_directory() throws IOException, InterruptedException {
        var launcher = new ProcessBuilder("sh", "-c", "mkdir gone && cd gone && rmdir ../gone && exec \"$0\" --version",
                Path.of("../cairn").toRealPath().toString()).directory(dir.toFile()).redirectErrorStream(true).start();
        assertThat(new String(launcher.getInputStream().readAllBytes(), StandardCharsets.UTF_8))
                .contains("cairn: the current directory has been deleted");
        assertThat(launcher.waitFor()).isEqualTo(Cairn.FAILED);
    }
}
