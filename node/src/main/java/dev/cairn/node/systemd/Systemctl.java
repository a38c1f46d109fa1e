package dev.cairn.node.systemd;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Runs systemctl(1).
final class Systemctl {
    /// Longer than a node's unit may take to stop.
    private static final String WITHIN_SECONDS = "260";

    private Systemctl() {}

    /// Whether systemd runs this machine, as sd_booted(3) tells.
    static boolean isBooted() {
        return Files.isDirectory(Path.of("/run/systemd/system"));
    }

    /// Returns the command's output.
    static String run(String... arguments) throws IOException {
        var builder = new ProcessBuilder("timeout", WITHIN_SECONDS, "systemctl").redirectErrorStream(true);
        builder.command().addAll(List.of(arguments));
        builder.environment().remove("NOTIFY_SOCKET");
        var process = builder.start();
        var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
        int code = process.onExit().join().exitValue();
        if (code != 0) {
            throw new IOException("systemctl %s ended with %d: %s".formatted(String.join(" ", arguments), code, output.replace('\n', ' ')));
        }
        return output;
    }
}
