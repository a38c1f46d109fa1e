package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// Keeps chance out of `./test`: see docs/design/testing.md.
class QuickSetTest {
    private static final Pattern TESTS = Pattern.compile("@(\\w*Test|Property)\\b");
    private static final Pattern TIMING = Pattern.compile(
            "\\b(Awaitility|Thread\\.sleep|TestVolume|VolumeUnderTest|Scratch|TwoMounts|TieredVolume|SimulatedVolume|MemoryMount|TestNode"
            + "|S3Server)\\b");
    private static final Pattern SLOW = Pattern.compile("(?m)^@Tag\\(\"slow\"\\)| extends (PosixTest|OnTwoMounts|FuseMountTest)\\b");
    /// A class joins these after twenty green runs of `./test CLASS --repeat 20 --busy`.
    private static final Set<String> ADMITTED = Set.of("SmokeTest.java", "QuickSetTest.java");

    @Test
    void a_test_whose_result_can_depend_on_timing_is_tagged_slow() throws IOException {
        List<String> untagged = new ArrayList<>();
        try (Stream<Path> modules = Files.list(TestVolume.repositoryRoot())) {
            for (Path sources : modules.map(module -> module.resolve("src/test/java")).filter(Files::isDirectory).toList()) {
                try (Stream<Path> files = Files.walk(sources)) {
                    for (Path file : files.filter(path -> path.toString().endsWith("Test.java")).toList()) {
                        String text = Files.readString(file).replaceAll("//.*", "");
                        if (TESTS.matcher(text).find() && TIMING.matcher(text).find() && !SLOW.matcher(text).find()) {
                            untagged.add(file.getFileName().toString());
                        }
                    }
                }
            }
        }
        assertThat(untagged).containsExactlyInAnyOrderElementsOf(ADMITTED);
    }
}
