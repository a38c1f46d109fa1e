package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/// Finds checks in the shell fragments of tests and guides that `bash -e` lets pass although they have failed.
class ShellChecksTest {
    /// A negated command counts only as the last one of a function or a script, or before `||` or `&&`.
    private static final Pattern NEGATED = Pattern.compile("(^|;|\\bthen|\\bdo) *! (?!.*(\\|\\||&&|; *}$|\"\\)*;?$))");
    /// A command that fails prints nothing, too.
    private static final Pattern EMPTY_OUTPUT = Pattern.compile("(^|;) *(\\[|test) -z \"\\$\\([^|]*$");

    private static boolean cannotFail(String line) {
        return (line.contains("! ") && NEGATED.matcher(line).find()) || (line.contains(" -z ") && EMPTY_OUTPUT.matcher(line).find());
    }

    @Test
    void the_patterns_know_the_kind() {
        assertThat(List.of("git status >changes; ! [ -s changes ]", "  ! grep -q x file", "[ -z \"$(rsync -n a b)\" ]"))
                .allMatch(ShellChecksTest::cannotFail);
        assertThat(List.of("[ ! -s changes ]", "fails() { ! \"$@\"; }", "! grep -q x file || exit 1", "if ! true; then exit; fi"))
                .noneMatch(ShellChecksTest::cannotFail);
    }

    @Test
    void no_test_or_guide_has_such_a_check() throws IOException {
        List<String> found = new ArrayList<>();
        try (Stream<Path> modules = Files.list(Path.of(".."))) {
            var tops = Stream.concat(modules.map(module -> module.resolve("src/test")), Stream.of(Path.of("../docs"), Path.of("bench")));
            for (Path top : tops.filter(Files::isDirectory).toList()) {
                try (Stream<Path> files = Files.walk(top).filter(path -> !path.endsWith("ShellChecksTest.java"))) {
                    for (Path file : files.filter(path -> path.toString().matches(".*\\.(java|sh|py|md)")).toList()) {
                        Files.readAllLines(file).stream().filter(ShellChecksTest::cannotFail)
                                .forEach(line -> found.add(file.getFileName() + ": " + line.strip()));
                    }
                }
            }
        }
        assertThat(found).as("write '[ ! -s FILE ]' or '! COMMAND || exit 1', and send output to a file first").isEmpty();
    }
}
