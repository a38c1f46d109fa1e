package dev.cairn.node.cli;

import dev.cairn.linux.FileNames;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/// The JVM replaces bytes that are not UTF-8 in its arguments and its working directory. The kernel still has them.
final class RawArguments {
    private RawArguments() {}

    /// @param decoded the arguments of `main`
    /// @return the same as [FileNames] writes them
    static String[] of(String[] decoded) {
        if (Arrays.stream(decoded).noneMatch(FileNames::isLossy)) {
            return decoded;
        }
        try {
            var all = FileNames.text(Files.readAllBytes(Path.of("/proc/self/cmdline"))).split("\0", -1);
            int end = all.length - 1;
            return end > decoded.length ? Arrays.copyOfRange(all, end - decoded.length, end) : decoded;
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the command line", e);
        }
    }

    static Path workingDirectory() {
        // A JVM cannot start in a directory whose path exceeds PATH_MAX. The launcher leaves it, and names it here.
        var left = System.getenv("CAIRN_CWD");
        if (left != null) {
            return FileNames.path(left);
        }
        var decoded = System.getProperty("user.dir");
        try {
            return FileNames.isLossy(decoded) ? Files.readSymbolicLink(Path.of("/proc/self/cwd")) : Path.of(decoded);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot find the working directory", e);
        }
    }
}
