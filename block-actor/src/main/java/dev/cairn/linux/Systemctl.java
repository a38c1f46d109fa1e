package dev.cairn.linux;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs systemctl(1).
@NullMarked
public final class Systemctl {
    /// Longer than a node's unit may take to stop.
    private static final Duration ENDS_WITHIN = Duration.ofSeconds(260);

    private Systemctl() {}

    /// Whether systemd runs this machine, as sd_booted(3) tells.
    public static boolean isBooted() {
        return Files.isDirectory(Path.of("/run/systemd/system"));
    }

    /// Returns the command's output.
    public static String run(String... arguments) throws IOException {
        var command = Stream.concat(Stream.of("systemctl"), Stream.of(arguments)).toList();
        return ChildProcess.run(command, ENDS_WITHIN).orThrow(String.join(" ", command));
    }
}
