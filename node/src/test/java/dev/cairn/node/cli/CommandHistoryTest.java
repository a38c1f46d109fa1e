package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.Commands;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;

class CommandHistoryTest {
    private static final CommandLine CAIRN = Commands.all();

    private static CommandSpec parse(String line) {
        return CAIRN.parseArgs(line.split(" ", -1)).asCommandLineList().getLast().getCommandSpec();
    }

    @Test
    void no_secret_is_recorded_and_paths_stand_apart() {
        for (var line : List.of("up --join SECRET -o fence=SECRET /archive", "mirror pull --resync -e SECRET a:/x /archive",
                "tier add --endpoint https://me:SECRET@host/?key=SECRET cold s3://me:SECRET/@bucket /archive")) {
            assertThat(CommandHistory.describe(parse(line), Map.of()).toString()).contains("/archive").doesNotContain("SECRET");
        }
        var restore = CommandHistory.describe(parse("snapshot restore --delete monday private"), Map.of("SUDO_USER", "ann"));
        assertThat(restore.getUser()).startsWith("ann as ");
        assertThat(restore.getArgumentsList()).containsExactly("--delete", "monday");
        assertThat(restore.getPathsList()).containsExactly("private");
    }

    @Test
    void questions_dry_runs_and_ordinary_pulls_are_no_changes() {
        assertThat(List.of("snapshot delete monday", "snapshot schedule --daily 7", "quota set --user 1 --size 1G", "secret --new"))
                .allMatch(line -> CommandHistory.isChange(parse(line)));
        assertThat(List.of("snapshot delete --dry-run monday", "snapshot schedule", "quota list", "secret", "mirror pull a:/x /y"))
                .noneMatch(line -> CommandHistory.isChange(parse(line)));
    }

    @Test
    void the_listed_commands_and_options_exist() {
        CommandHistory.CHANGES.forEach((name, words) -> {
            var command = CAIRN;
            for (var word : name.substring("cairn ".length()).split(" ", -1)) {
                assertThat(command.getSubcommands()).containsKey(word);
                command = command.getSubcommands().get(word);
            }
            var options = command.getCommandSpec().optionsMap();
            assertThat(words).allMatch(word -> !word.startsWith("--") || options.containsKey(word));
        });
    }
}
