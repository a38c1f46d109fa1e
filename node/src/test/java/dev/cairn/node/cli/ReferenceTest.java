package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.Commands;
import dev.cairn.node.status.Condition;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Locale;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

/// Holds the generated parts of the manual equal to the code, and writes them anew on request.
class ReferenceTest {
    private static final String REGENERATE = "./test ReferenceTest -Dcairn.regenerate";
    private static final String MARK = "<!-- The rest is generated: " + REGENERATE + " -->\n";

    @Test
    void everyCommandIsInTheManual() throws IOException {
        var commands = Commands.all().getSubcommands();
        var text = new StringBuilder();
        for (var section : CommandIndex.SECTIONS) {
            text.append("\n## ").append(section.heading()).append("\n\n| command | what it does |\n| --- | --- |\n");
            section.entries().forEach(entry -> addRows(text, commands.get(entry.name()), entry.summary()));
        }
        hold("commands.md", text);
    }

    private static void addRows(StringBuilder text, CommandLine command, String summary) {
        if (command.getSubcommands().isEmpty()) {
            var synopsis = command.setUsageHelpWidth(1000).setColorScheme(CommandLine.Help.defaultColorScheme(CommandLine.Help.Ansi.OFF))
                    .getHelp().synopsis(0).strip().replace(" [--help]", "").replaceAll("\\s*\\n\\s*", "`, `").replace("cairn ", "");
            text.append(row("`" + synopsis + "`", summary));
        }
        for (var subcommand : command.getSubcommands().values()) {
            addRows(text, subcommand, subcommand.getCommandSpec().usageMessage().description()[0].split("\\.( |$)", 2)[0]);
        }
    }

    @Test
    void everyConditionIsInTheManualWithItsRemedy() throws IOException {
        var source = Files.readString(Path.of("src/main/java/dev/cairn/node/status/Condition.java"));
        var text = new StringBuilder();
        addConditions(text, "Critical", Condition.Severity.CRITICAL, source);
        addConditions(text, "Warnings", Condition.Severity.WARNING, source);
        hold("conditions.md", text);
    }

    private static void addConditions(StringBuilder text, String heading, Condition.Severity severity, String source) {
        text.append("\n## ").append(heading).append("\n\n| condition | meaning | remedy |\n| --- | --- | --- |\n");
        var names = Stream.of(Condition.Name.values()).filter(name -> name.severity == severity);
        for (var name : names.sorted(Comparator.comparing(Condition.Name::text)).toList()) {
            var comment = Pattern.compile("((?: +/// .*\\n)+) +" + name.name() + "\\(").matcher(source);
            assertThat(comment.find()).as("a /// comment that says what %s means", name).isTrue();
            text.append(row("`" + name.text() + "`", comment.group(1).replaceAll("\\s+/// ", " ").strip(), name.action));
        }
    }

    @Test
    void everyMetricIsInTheManual() throws IOException {
        hold("metrics.md", MetricList.tables());
    }

    @Test
    void everyAlertIsInTheManual() throws IOException {
        var text = new StringBuilder("\n| alert | severity | after | says | remedy |\n| --- | --- | --- | --- | --- |\n");
        var rules = Files.readString(Path.of("../deploy/prometheus/cairn.rules.yml")).replaceAll("\\{\\{ with .*?\\{\\{ end }}", "");
        rules = Pattern.compile("\\{\\{ \\$(?:labels\\.)?(\\w+).*?}}").matcher(rules)
                .replaceAll(variable -> variable.group(1).toUpperCase(Locale.ROOT));
        Stream.of(rules.split("- alert: ")).skip(1).forEach(rule -> text.append(row("`" + first("(\\w+)", rule).orElseThrow() + "`",
                first("severity: (\\w+)", rule).orElseThrow(), first(" for: (\\w+)", rule).orElse("at once"),
                first("summary: \"(.*)\"", rule).orElseThrow(), first("action: \"(.*)\"", rule).orElseThrow())));
        hold("alerts.md", text);
    }

    private static Optional<String> first(String pattern, String text) {
        return Pattern.compile(pattern).matcher(text).results().map(match -> match.group(1)).findFirst();
    }

    /// The page's first table names the message that each command prints.
    @Test
    void everyJsonKeyIsInTheManual() throws IOException, ReflectiveOperationException {
        var page = Files.readString(Path.of("../docs/reference/json.md"));
        var written = page.substring(0, page.indexOf(MARK));
        var keys = new JsonKeyList();
        for (var link : Pattern.compile("\\[([A-Z][\\w.]+)]\\(#").matcher(written).results().toList()) {
            keys.add(link.group(1));
        }
        hold("json.md", keys.tables());
        assertThat(withJson(Commands.all()).filter(name -> !written.contains("`" + name + "`")))
                .as("commands with --json that the first table of docs/reference/json.md lacks").isEmpty();
    }

    private static Stream<String> withJson(CommandLine command) {
        var spec = command.getCommandSpec();
        return Stream.concat(spec.findOption("--json") == null ? Stream.empty() : Stream.of(spec.qualifiedName().replace("cairn ", "")),
                command.getSubcommands().values().stream().flatMap(ReferenceTest::withJson));
    }

    static String row(String... cells) {
        var escaped = Stream.of(cells).map(cell -> cell.replace("|", "\\|").replaceAll("'(cairn [^']+)'", "`$1`"));
        return "| " + String.join(" | ", escaped.toList()) + " |\n";
    }

    private static void hold(String name, CharSequence generated) throws IOException {
        var page = Path.of("../docs/reference", name);
        var present = Files.readString(page);
        assertThat(present).contains(MARK);
        var wanted = present.substring(0, present.indexOf(MARK)) + MARK + generated;
        if (System.getProperty("cairn.regenerate") != null) {
            Files.writeString(page, wanted);
        }
        assertThat(page).as("the page differs from the code: run " + REGENERATE).hasContent(wanted);
    }
}
