package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.Commands;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/// Holds the manual's list of dangerous commands to the commands that exist.
class SafeguardsTest {
    /// These can neither destroy data nor lower its protection.
    private static final List<String> HARMLESS = List.of("status", "df", "usage", "snapshot create", "snapshot list", "scrub start",
            "scrub status", "device list", "resize", "invite", "find", "quota", "project", "sum", "sync", "bench", "tier add",
            "tier status", "tier key new", "tier extract", "audit", "undelete", "recount", "stat", "statfs", "fiemap", "walk-inodes",
            "ino-path", "get-referring-entries", "data-waiting", "data-wait-err", "get-attr-x", "setattr", "search-xattrs",
            "list-hidden-xattrs", "read-xattr-totals", "read-xattr-index", "snapshot diff", "versions", "device clear", "notify",
            "compare", "mirror serve", "mirror status", "mirror verify", "acknowledge", "client list", "snapshot hold", "top",
            "gateway run", "gateway user add", "gateway user list", "gateway key show", "gateway key list");
    private static final Pattern OVERRIDE = Pattern.compile("--(force.*|accept-.*|give-up.*|yes)");
    private static final Pattern ROW = Pattern.compile("(?m)^\\| `([^|]+)` \\|.*\\| (yes|no) \\|.*$");

    private record Row(String command, boolean hasDryRun, String text) {}

    private final Map<String, CommandSpec> commands = leaves(Commands.all())
            .collect(Collectors.toMap(spec -> spec.qualifiedName().substring("cairn ".length()), spec -> spec));

    private static Stream<CommandSpec> leaves(CommandLine line) {
        return line.getSubcommands().isEmpty() ? Stream.of(line.getCommandSpec())
                : line.getSubcommands().values().stream().flatMap(SafeguardsTest::leaves);
    }

    private static List<Row> rows() throws IOException {
        return ROW.matcher(Files.readString(Path.of("../docs/operations/safeguards.md"))).results()
                .flatMap(row -> Stream.of(row.group(1).split("`, `")).map(name -> new Row(name, row.group(2).equals("yes"), row.group())))
                .toList();
    }

    private Stream<String> overrides(String command) {
        return commands.get(command).options().stream().map(OptionSpec::longestName).filter(OVERRIDE.asMatchPredicate());
    }

    @Test
    void everyCommandIsListedOrKnownToBeHarmless() throws IOException {
        assertThat(Stream.concat(rows().stream().map(Row::command), HARMLESS.stream()))
                .as("the commands in docs/operations/safeguards.md and in HARMLESS").containsExactlyInAnyOrderElementsOf(commands.keySet());
        assertThat(HARMLESS).allSatisfy(command -> assertThat(overrides(command)).isEmpty());
    }

    @Test
    void eachRowIsRightAboutTheDryRunAndNamesWhatOverridesItsGuard() throws IOException {
        assertThat(rows()).allSatisfy(row -> {
            assertThat(commands.get(row.command).findOption("--dry-run") != null).as("has --dry-run").isEqualTo(row.hasDryRun);
            overrides(row.command).forEach(option -> assertThat(row.text).contains("`" + option));
        });
    }
}
