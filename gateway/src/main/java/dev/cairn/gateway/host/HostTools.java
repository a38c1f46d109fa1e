package dev.cairn.gateway.host;

import dev.cairn.linux.ChildProcess;
import java.io.IOException;
import java.time.Duration;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs the tools of the distribution.
@NullMarked
final class HostTools {
    private static final Duration WITHIN = Duration.ofSeconds(30);

    private HostTools() {}

    /// Returns the output, and fails unless the program succeeds.
    static String run(String... command) throws IOException {
        return attempt(command).orThrow(String.join(" ", command));
    }

    static ChildProcess.Result attempt(String... command) throws IOException {
        return withInput("", command);
    }

    /// The program gets a session of its own, because ctdb(1) kills its whole process group when its time is over.
    static ChildProcess.Result withInput(String input, String... command) throws IOException {
        var program = ChildProcess.find(command[0]).orElseThrow(() -> new IOException(command[0] + " is not installed"));
        return ChildProcess.run(Stream.concat(Stream.of("setsid", program.toString()), Stream.of(command).skip(1)).toList(),
                System.getenv(), input, WITHIN);
    }

    /// For a program that mixes warnings into what Cairn parses, or whose output must not reach a message.
    static String standardOutput(String... command) throws IOException {
        var result = attempt(Stream.concat(Stream.of("sh", "-c", "exec \"$@\" 2>/dev/null", "sh"), Stream.of(command))
                .toArray(String[]::new));
        if (result.code() != 0) {
            throw new IOException("'%s' has failed; run it to see why".formatted(String.join(" ", command)));
        }
        return result.output();
    }
}
