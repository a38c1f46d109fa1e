package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Starts the trial cluster as the README says, and types what it suggests.
@Tag("slow")
@Tag("cluster")
class TrialTest {
    private static final Duration LIMIT = Duration.ofMinutes(6);

    private final Map<String, String> variables = new HashMap<>(TestVolume.SHORT_LIVED);

    @Test
    void every_suggestion_works_and_nothing_is_left() throws IOException {
        try (var scratch = new Scratch()) {
            Path dir = scratch.dir.resolve("my trial");
            variables.putAll(Map.of("CAIRN_TRIAL", dir.toString(), "CAIRN_TRIAL_PORT", String.valueOf(Scratch.freePort()),
                    "CAIRN", ResidentCommands.script().toString()));
            String readme = Files.readString(TestVolume.repositoryRoot().resolve("README.md"));
            String greeting = type(found("(?m)^    (deploy/trial up.*)", readme).getFirst()).orFail().out();
            assertThat(get(found("meanwhile: (\\S+)", greeting).getFirst())).contains("reserved");
            if (type("command -v prometheus").code() == 0) {
                String targets = found("alerts: (\\S+)", greeting).getFirst() + "api/v1/targets";
                Scratch.eventually(() -> assertThat(found("\"health\":\"(\\w+)", get(targets))).containsExactly("up", "up", "up"));
            }

            var printed = new StringBuilder();
            for (String line : found("(?m)^    (.*)", greeting)) {
                if (line.startsWith("truncate -s 0") || line.contains("/dev/zero")) {
                    Scratch.eventually(() -> assertThat(type("$CAIRN status \"$CAIRN_TRIAL/b\"").out())
                            .containsPattern("survives +any one machine"));
                }
                if (line.contains(" status ")) {
                    Scratch.eventually(() -> assertThat(type(line).out()).contains("MISSING"));
                } else if (line.contains(" device list ")) {
                    Scratch.eventually(() -> assertThat(type(line).out()).containsPattern(" out .*c1.img"));
                } else if (line.contains("# fails: ")) {
                    assertThat(type(line).err()).contains(found("# fails: (.*)", line));
                } else {
                    printed.append(type(line).orFail().out());
                }
            }
            List<String> sums = found("(?m)^([0-9a-f]{64})  ", printed.toString());
            assertThat(sums).hasSize(4).containsOnly(sums.getFirst());
            assertThat(dir).doesNotExist();
            assertThat(Files.readString(Path.of("/proc/self/mounts"))).doesNotContain(scratch.dir.toString());
            Scratch.eventually(() -> assertThat(Scratch.processesNaming(dir)).isEmpty());
        }
    }

    @Test
    void a_directory_with_other_files_is_left_alone(@TempDir Path dir) throws IOException {
        Files.writeString(dir.resolve("thesis"), "the only copy");
        variables.put("CAIRN_TRIAL", dir.toString());
        for (String action : List.of("up", "kill a", "remove")) {
            var refused = type("deploy/trial " + action);
            assertThat(refused.code()).isOne();
            assertThat(refused.err()).contains("holds no trial cluster");
        }
        assertThat(dir.toFile().list()).containsExactly("thesis");
    }

    private TestVolume.Ran type(String line) {
        var ran = TestVolume.run(LIMIT, variables, "bash", "-c", "cd \"$0\"; time " + line, TestVolume.repositoryRoot().toString());
        System.out.print("$ " + line + "\n" + ran.out() + ran.err());
        return ran;
    }

    private static List<String> found(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().map(match -> match.group(1)).toList();
    }

    private static String get(String address) {
        try (InputStream body = URI.create(address).toURL().openStream()) {
            return new String(body.readAllBytes(), StandardCharsets.UTF_8);
        } catch (IOException e) {
            throw new AssertionError(address + " does not answer", e);
        }
    }
}
