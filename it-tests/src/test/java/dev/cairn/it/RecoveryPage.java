package dev.cairn.it;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.it.OwnedCluster.Machine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/// The command lines of docs/operations/recovery.md, for the tests that play each loss. [ManualTest] notices a line that no test takes.
final class RecoveryPage {
    private static final Set<String> TAKE_STATE = Set.of("up", "down", "check", "recover");

    private RecoveryPage() {}

    /// The lines of the page's code blocks, without their prompts.
    static List<String> lines() {
        try {
            return Files.readAllLines(Path.of("../docs/operations/recovery.md")).stream().filter(line -> line.startsWith("    "))
                    .map(line -> line.strip().replaceFirst("^\\w\\$ ", "")).toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /// The arguments of a line of the page. Each word in capitals takes the next value, and one with dots takes all that are left.
    static String[] words(String line, Object... values) {
        assertThat(lines()).contains(line);
        var left = new ArrayDeque<>(List.of(values));
        var words = new ArrayList<String>();
        for (var word : line.substring("cairn ".length()).split(" ", -1)) {
            do {
                words.add(Character.isUpperCase(word.charAt(0)) ? left.remove().toString() : word);
            } while (word.endsWith("...") && !left.isEmpty());
        }
        assertThat(left).as("values beyond those of '%s'", line).isEmpty();
        return words.toArray(String[]::new);
    }

    /// As [#words], for a script. The values must need no quotes.
    static String text(String line, Object... values) {
        return String.join(" ", words(line, values));
    }

    /// Adds `--state` where the page says so.
    static TestVolume.Ran run(Machine machine, String line, Object... values) {
        var words = words(line, values);
        var state = TAKE_STATE.contains(words[0]) ? Stream.of("--state", machine.state.dir().toString()) : Stream.<String>empty();
        return machine.cairn(Stream.concat(Stream.of(words), state).toArray());
    }
}
