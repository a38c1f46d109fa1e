package dev.cairn.node.cli;

import dev.cairn.node.Commands;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;

/// One command line, run in this JVM, and what it said.
public record CommandRun(int code, String out, String err) {
    public static CommandRun of(Path cwd, Map<String, String> variables, AdminChannel port, String... args) {
        var out = new ByteArrayOutputStream();
        var err = new ByteArrayOutputStream();
        int code = Commands.run(new Environment(new PrintStream(out, true, StandardCharsets.UTF_8),
                new PrintStream(err, true, StandardCharsets.UTF_8), variables, cwd, port), args);
        return new CommandRun(code, out.toString(StandardCharsets.UTF_8), err.toString(StandardCharsets.UTF_8));
    }

    /// What a person sees of the command's output.
    static String onTerminal(Path cwd, AdminChannel port, String... args) {
        var out = new ByteArrayOutputStream();
        var terminal = new Terminal(new PrintStream(out, true, StandardCharsets.UTF_8));
        Commands.run(new Environment(terminal, terminal, Map.of("CAIRN_MOUNT_PATH", cwd.toString()), cwd, port), args);
        return out.toString(StandardCharsets.UTF_8);
    }

    public static CommandRun of(Path cwd, String... args) {
        return of(cwd, Map.of("HOME", cwd.toString()), (_, _) -> { throw new java.io.IOException("no volume here"); }, args);
    }
}
