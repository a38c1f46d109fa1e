package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.Commands;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class HelpTest {
    private final CommandLine cairn = Commands.all();

    private static List<String> help(CommandLine command) {
        return command.getUsageMessage(CommandLine.Help.Ansi.OFF).lines().toList();
    }

    @Test
    void everyCommandIsNamedBelowAHeading() {
        assertThat(help(cairn)).allMatch(line -> line.length() <= 80).containsSubsequence("Everyday:", "Low level, from scoutfs:");
        assertThat(help(cairn).stream().filter(line -> line.matches("  [a-z].*"))
                .flatMap(line -> Stream.of(line.strip().split("  ", 2)[0].split(", ?"))))
                .containsExactlyInAnyOrderElementsOf(cairn.getSubcommands().keySet());
        assertThat(help(cairn)).anyMatch(line -> line.contains("parity")).anyMatch(line -> line.startsWith("  mirror "))
                .anyMatch(line -> line.startsWith("  stat, statfs, "));
    }

    @Test
    void theHelpOfAnEverydayCommandEndsWithAnExample() {
        for (var entry : CommandIndex.SECTIONS.getFirst().entries()) {
            assertThat(help(cairn.getSubcommands().get(entry.name())).getLast()).startsWith("  cairn " + entry.name());
        }
        var device = cairn.getSubcommands().get("device");
        assertThat(help(device)).contains("Commands:").doesNotContain("Everyday:");
        assertThat(help(device.getSubcommands().get("add"))).endsWith("Example:", "  cairn device add /dev/sdc /archive");
    }

    @Test
    void everyExampleIsPrintedOnOneLineAndParses() {
        for (var entry : CommandIndex.SECTIONS.stream().flatMap(section -> section.entries().stream()).toList()) {
            for (var example : entry.examples()) {
                var words = (entry.name() + " " + example).strip();
                assertThat(help(cairn.getSubcommands().get(entry.name()))).contains("  cairn " + words);
                assertThat(cairn.parseArgs(words.split(" ", -1)).errors()).isEmpty();
            }
        }
    }
}
