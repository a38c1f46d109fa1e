package dev.cairn.linux;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// systemd kills all processes of a unit when its main process ends. A child in a scope of its own lives on.
@NullMarked
public final class SystemdScope {
    /// Runs the command that follows in a new scope.
    public static final String RUN = "systemd-run --scope --quiet --collect --no-ask-password --property=DefaultDependencies=no";
    private static final Duration STARTS_WITHIN = Duration.ofSeconds(5);

    private SystemdScope() {}

    /// Returns the command as it is unless systemd gives this process a scope.
    public static List<String> around(List<String> command) throws IOException {
        var program = ChildProcess.find(command.getFirst());
        boolean isPossible = program.isPresent() && Files.isWritable(Path.of("/run/systemd/system"))
                && ChildProcess.find("systemd-run").isPresent() && ChildProcess.run(inScope(Stream.of("true")), STARTS_WITHIN).code() == 0;
        return isPossible ? inScope(Stream.concat(program.stream().map(Path::toString), command.stream().skip(1))) : command;
    }

    private static List<String> inScope(Stream<String> command) {
        return Stream.concat(Stream.of(RUN.split(" ")), command).toList();
    }
}
