package dev.cairn.it;

import dev.cairn.node.config.ThisUser;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

/// Exit codes, routes, JSON keys and their types, against what `releases/shapes.py` printed for each release.
@Tag("slow")
class ScriptsTest {
    /// The answers in which the second release contradicts the first. docs/design/compatibility.md lists them.
    private static final Pattern CONTRADICTION = Pattern.compile("ino-path .*|mkfs .*quorum_slots.*|GET /history: .rows.*");

    @BeforeEach
    void needs_root() {
        assumeTrue(ThisUser.isRoot(), "several of the commands are for root");
    }

    @Test
    void scripts_of_every_release_find_what_they_expect() throws IOException {
        var present = shapes(Map.of());
        assertThat(recorded("473e7a6").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.2").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.3").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.4").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.5").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.6").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.7").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.8").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("0.9").filter(line -> !present.contains(line))).isEmpty();
        assertThat(recorded("3a8475b").filter(line -> !present.contains(line) && !CONTRADICTION.matcher(line).matches()
                && !present.contains(line.replaceFirst(" string$", " number")))).isEmpty();
    }

    @Test
    void a_variable_brings_back_the_json_of_the_second_release() throws IOException {
        var present = shapes(Map.of("CAIRN_JSON", "protobuf"));
        assertThat(recorded("3a8475b").filter(line -> !present.contains(line))).isEmpty();
    }

    @Test
    void forms_of_scoutfs_work() throws IOException {
        UpgradeTest.play("scoutfs", Scratch.freePort());
    }

    private static List<String> shapes(Map<String, String> variables) throws IOException {
        return UpgradeTest.python("shapes.py", variables).lines().toList();
    }

    private static Stream<String> recorded(String release) throws IOException {
        return Files.readAllLines(UpgradeTest.RELEASES.resolve(release + ".shapes")).stream();
    }
}
