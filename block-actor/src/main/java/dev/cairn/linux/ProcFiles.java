package dev.cairn.linux;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/// Reads /proc and /sys. What cannot be read is empty: processes and devices go at any time, and those of other users may be hidden.
public final class ProcFiles {
    private ProcFiles() {}

    /// One character for each byte, because names need not be UTF-8.
    public static String text(Path file) {
        try {
            return Files.readString(file, StandardCharsets.ISO_8859_1);
        } catch (IOException _) {
            return "";
        }
    }

    /// The text of a file with one value.
    public static String value(Path file) {
        return text(file).strip();
    }

    public static String hostName() {
        return new String(value(Path.of("/proc/sys/kernel/hostname")).getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
    }

    public static Optional<Path> link(Path file) {
        try {
            return Optional.of(Files.readSymbolicLink(file));
        } catch (IOException | InvalidPathException _) {
            return Optional.empty();
        }
    }

    public static Stream<Path> entries(Path directory) {
        return Stream.ofNullable(directory.toFile().list()).flatMap(Stream::of).map(directory::resolve);
    }

    /// Whether the process of this directory has its working directory or an open file below the mount point.
    public static boolean uses(Path process, Path mount) {
        return Stream.concat(Stream.of("cwd", "root", "exe").map(process::resolve), entries(process.resolve("fd")))
                .flatMap(link -> link(link).stream()).anyMatch(target -> target.startsWith(mount));
    }

    /// The name that the process of this directory has chosen. It may have any characters.
    public static String program(Path process) {
        return new String(value(process.resolve("comm")).getBytes(StandardCharsets.ISO_8859_1), StandardCharsets.UTF_8);
    }

    /// Names the process of this directory for a message. Control characters become question marks, as in ps(1).
    public static String describe(Path process) {
        var program = program(process).replaceAll("[\\p{C}\\p{Zl}\\p{Zp}]", "?");
        return "%s (%s)".formatted(program.isEmpty() ? "a process" : program, process.getFileName());
    }
}
