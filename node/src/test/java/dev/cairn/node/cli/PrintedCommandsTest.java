package dev.cairn.node.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.node.Commands;
import java.io.IOException;
import java.math.BigDecimal;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

/// Parses every `cairn …` command that a message, a help text or the manual shows.
///
/// A help text or a sentence of the manual may name a command without any arguments. A message may not: it gives all that the
/// command needs, and says which mount or node it means.
class PrintedCommandsTest {
    private static final Path ROOT = Path.of("..");
    private static final Set<String> OF_THE_LAUNCHER = Set.of("build", "prepare", "java-home", "COMMAND");
    /// Their strings are help texts, or text for a file.
    private static final Set<String> HELP_FILES = Set.of("Setting.java", "MountArguments.java", "Policy.java");
    private static final String STRING = "\"(?:[^\"\\\\\\n]|\\\\.)*+\"";
    private static final Pattern ANNOTATION =
            Pattern.compile("@(?:Command|Option|Parameters)\\((?:[^\")]++|" + STRING + ")*+\\)");
    private static final Pattern QUOTED = Pattern.compile("'cairn ([^'\"]+)'");
    private static final Pattern INLINE = Pattern.compile("`(?:[^`]* )?(?:\\./)?cairn ([^`]+)`");
    private static final Pattern IN_BLOCK = Pattern.compile("(?:^|[;&|(] )\\s*(?:\\./)?cairn (.+)");

    private final CommandLine cairn = lenient();

    /// Placeholders such as INO stand where numbers belong.
    private static CommandLine lenient() {
        return Commands.all().registerConverter(long.class, _ -> 1L).registerConverter(Long.class, _ -> 1L)
                .registerConverter(int.class, _ -> 1).registerConverter(Integer.class, _ -> 1)
                .registerConverter(Size.class, _ -> Size.ZERO).registerConverter(Rate.class, _ -> Rate.NONE)
                .registerConverter(Duration.class, _ -> Duration.ZERO).registerConverter(BigDecimal.class, _ -> BigDecimal.ONE);
    }

    @Test
    void messagesAndHelpTextsHaveOnlyCommandsThatWork() throws IOException {
        var wrong = new ArrayList<String>();
        int commands = 0;
        var names = String.join("|", cairn.getSubcommands().keySet());
        var unquoted = Pattern.compile("(?<!['/.\\w-])cairn (" + names + ")\\b(?![a-z -]*:).*");
        for (var file : files(".java").filter(path -> path.toString().contains("/src/main/java/")).toList()) {
            var name = file.getFileName().toString();
            var source = Files.readString(file).replaceAll("(?m)^\\s*//.*", "");
            var messages = HELP_FILES.contains(name) ? "" : strings(ANNOTATION.matcher(source).replaceAll(""));
            for (var command : found(QUOTED, messages)) {
                commands++;
                problem(command, true).ifPresent(why -> wrong.add("%s: 'cairn %s': %s".formatted(name, command, why)));
            }
            unquoted.matcher(messages).results().forEach(bare -> wrong.add(name + ": not in single quotes: " + bare.group()));
            for (var command : found(QUOTED, strings(source))) {
                mention(command).ifPresent(why -> wrong.add("%s: 'cairn %s': %s".formatted(name, command, why)));
            }
        }
        assertThat(commands).isGreaterThan(80);
        assertThat(wrong).isEmpty();
    }

    @Test
    void theManualHasOnlyCommandsThatWork() throws IOException {
        var wrong = new ArrayList<String>();
        int commands = 0;
        for (var file : files(".md").toList()) {
            boolean fenced = false;
            for (var line : Files.readString(file).replace("\\\n", " ").lines().toList()) {
                fenced ^= line.startsWith("```");
                boolean code = fenced || line.startsWith("    ");
                for (var command : found(code ? IN_BLOCK : INLINE, line)) {
                    commands++;
                    if (!command.equals("{")) {
                        (code ? problem(command, false) : mention(command))
                                .ifPresent(why -> wrong.add("%s: cairn %s: %s".formatted(ROOT.relativize(file), command, why)));
                    }
                }
            }
        }
        assertThat(commands).isGreaterThan(150);
        assertThat(wrong).isEmpty();
    }

    @Test
    void theRulesRefuseWhatAUserCouldNotRun() {
        assertThat(Stream.of("up", "down", "scrub status", "tier run", "resize", "df --nonsense DIR", "nonsense", "quota sett DIR"))
                .allMatch(command -> problem(command, true).isPresent());
        assertThat(Stream.of("tier nonsense", "df --nonsense", "resize A B")).allMatch(command -> mention(command).isPresent());
    }

    private static Stream<Path> files(String suffix) throws IOException {
        var files = new ArrayList<Path>();
        try (var top = Files.list(ROOT)) {
            for (var entry : top.filter(path -> !path.getFileName().toString().matches("\\..*|target")).toList()) {
                // Other tests write into a module's target directory meanwhile.
                var start = Files.isDirectory(entry.resolve("src")) ? entry.resolve("src") : entry;
                try (var below = Files.walk(start)) {
                    files.addAll(below.filter(path -> path.toString().endsWith(suffix)).toList());
                }
            }
        }
        return files.stream();
    }

    /// The string literals of a source, one on each line. Concatenated ones are joined, with X for the value between them.
    private static String strings(String source) {
        var joined = source.replaceAll("\"\\s*\\+\\s*\"", "").replaceAll("\"\\s*\\+\\s*[\\w.()]+\\s*\\+\\s*\"", "X");
        return String.join("\n", Pattern.compile("'\\\\?\"'|" + STRING).matcher(joined).results().map(MatchResult::group).toList());
    }

    private static List<String> found(Pattern pattern, String text) {
        return pattern.matcher(text).results().map(result -> result.group(1)).toList();
    }

    /// The words up to the end of the shell's command.
    private static List<String> words(String command) {
        var plain = command.replaceAll("\\$\\([^)]*\\)|'[^']*'|\"[^\"]*\"", "X").replaceAll("( #| [|>&<]| 2>|[;)]).*", "");
        return List.of(plain.strip().split("\\s+"));
    }

    /// Help texts and sentences may leave out arguments, but all that they give must exist.
    private Optional<String> mention(String command) {
        return problem(command, false).filter(why -> !why.startsWith("Missing required"));
    }

    private Optional<String> problem(String command, boolean inMessage) {
        var words = words(command);
        if (OF_THE_LAUNCHER.contains(words.getFirst())) {
            return Optional.empty();
        }
        try {
            var called = cairn.parseArgs(words.toArray(String[]::new)).asCommandLineList().getLast();
            boolean complete = !inMessage || called.isUsageHelpRequested() || saysWhere(called);
            return complete ? Optional.empty() : Optional.of("it does not say which mount or node it means");
        } catch (CommandLine.ParameterException e) {
            return Optional.of(e.getMessage());
        }
    }

    /// Without `--state`, `status` shows all nodes of the machine.
    private static boolean saysWhere(CommandLine called) {
        var spec = called.getCommandSpec();
        var given = called.getParseResult();
        if (spec.qualifiedName().equals("cairn status") || given.hasMatchedOption("--state") || given.hasMatchedOption("--path")) {
            return true;
        }
        // A rid or an fsid names its volume.
        if (spec.name().equals("fence")) {
            return given.hasMatchedOption("--volume") || given.hasMatchedPositional(0);
        }
        // The period may be left out before the directory.
        if (spec.name().equals("guard")) {
            return given.originalArgs().getLast().equals("DIR");
        }
        var places = spec.positionalParameters().stream().filter(parameter -> parameter.paramLabel().matches("DIR.*|.?META DATA.*"))
                .toList();
        boolean needsState = spec.findOption("--state") != null && places.isEmpty();
        return spec.subcommands().isEmpty() && !needsState && given.matchedPositionals().containsAll(places);
    }
}
