package dev.cairn.node.config;

import dev.cairn.linux.FileNames;
import dev.cairn.proto.NodeReport;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Completes the commands in a message, so that the reader can run them as they are printed.
///
/// A message may come from any module or machine, and its author rarely knows the reader's paths. So the author writes a command
/// in single quotes as the manual would, `'cairn up --state STATE DIR'`, and whoever shows the message replaces these words:
///
/// | word | becomes |
/// | --- | --- |
/// | `DIR` | the mount point |
/// | `STATE` | the node's state directory |
/// | `META`, `DATA` | the devices |
///
/// A word stays if its value is not known. An author who puts a path or a name into a command passes it through [#quote].
///
/// @param program how the reader's shell finds Cairn, already quoted
public record Advice(String program, Map<String, String> values) {
    public static final Advice NONE = new Advice("cairn", Map.of());

    private static final Pattern COMMAND = Pattern.compile("'cairn( (?:[^'\\\\$]++|\\\\.|\\$'[^']*+')*+)'");
    /// A quoted value has a backslash before each space and equals sign, so a part of it is never taken for a word.
    private static final Pattern WORD = Pattern.compile("(?<=[^\\\\][ =])(DIR|STATE|META|DATA)(?=[ ,/]|$)");

    public Advice {
        values = Map.copyOf(values);
    }

    /// The advice for whoever runs the node of this configuration.
    public Advice of(NodeConfig config) {
        var advice = withState(config.state());
        if (config.volume() instanceof NodeConfig.Devices(var meta, var data)) {
            advice = advice.withDevices(meta, data);
        }
        return config.mounts().isEmpty() ? advice : advice.withDir(config.mounts().getFirst().dir());
    }

    public Advice withDevices(Path meta, Path data) {
        return with("META", meta).with("DATA", data);
    }

    public Advice withDir(Path dir) {
        return with("DIR", dir);
    }

    public Advice withState(Path state) {
        return with("STATE", state);
    }

    private Advice with(String word, Path path) {
        var more = new HashMap<>(values);
        more.put(word, quote(path));
        return new Advice(program, more);
    }

    public String complete(String message) {
        return COMMAND.matcher(message).replaceAll(found -> Matcher.quoteReplacement("'" + command(found.group(1).substring(1)) + "'"));
    }

    /// Completes every text of a report that may have a command.
    public NodeReport.Builder complete(NodeReport.Builder report) {
        for (var condition : report.getConditionsBuilderList()) {
            condition.setWhat(complete(condition.getWhat())).setAction(complete(condition.getAction()));
            if (condition.hasLastResort()) {
                condition.setLastResort(complete(condition.getLastResort()));
            }
        }
        return report.setWhyNotReady(complete(report.getWhyNotReady()));
    }

    /// One command by itself, without the quotes around it.
    public String command(String arguments) {
        return program + " " + WORD.matcher(arguments)
                .replaceAll(word -> Matcher.quoteReplacement(values.getOrDefault(word.group(), word.group())));
    }

    /// The commands of a message, in their order and without the quotes around them.
    public static List<String> commandsIn(String message) {
        return COMMAND.matcher(message).results().map(MatchResult::group).map(found -> found.substring(1, found.length() - 1)).toList();
    }

    /// A message up to its first command. This part is the same for every reader.
    public static String beforeCommands(String message) {
        return COMMAND.split(message, 2)[0];
    }

    public static String quote(Path path) {
        return quote(FileNames.text(path));
    }

    /// Makes one word for the shell. It uses backslashes, because the whole command stands in single quotes.
    public static String quote(String word) {
        return FileNames.shellWord(word);
    }
}
