package dev.cairn.node.host;

import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcFiles;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Limits `node.log`, which shares its disk with the journal.
@NullMarked
public record NodeLog(StateDirectory state) {
    private static final long BYTES_MAX = 16 << 20;

    /// A JVM that dies says why on its standard output, and the next start can read neither systemd's journal nor a container's log.
    /// So that output goes to this file, while the node's own log stays on standard error. A terminal keeps both.
    public void captureJvmOutput() throws IOException {
        var output = ProcFiles.link(Path.of("/proc/self/fd/1")).map(Path::toString).orElse("");
        if (hasJvmOutput() || output.matches("/dev/(pts/|tty|console).*")) {
            return;
        }
        Files.write(state.log(), new byte[0], StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        int fd = open(state.log());
        ProcessCalls.redirect(1, fd);
        Libc.close(fd);
    }

    public boolean hasJvmOutput() {
        try {
            return ProcessCalls.isOf(1, state.log().toRealPath());
        } catch (IOException _) {
            return false;
        }
    }

    private static int open(Path log) throws IOException {
        int fd = Libc.open(log.toString(), Libc.O_WRONLY | Libc.O_APPEND | Libc.O_CLOEXEC);
        if (fd < 0) {
            throw new IOException("cannot open %s: %s".formatted(log, Libc.reason(-fd)));
        }
        return fd;
    }

    /// Renames a full log that this process writes, and goes on in a new one. No line is lost, and nothing is copied.
    public void rotate() throws IOException {
        if (state.log().toFile().length() <= BYTES_MAX) {
            return;
        }
        var log = state.log().toRealPath();
        var streams = Stream.of(1, 2).filter(fd -> ProcessCalls.isOf(fd, log)).toList();
        if (streams.isEmpty()) {
            return;
        }
        // First, so that a full disk has room for the new file.
        var older = Path.of(log + ".1");
        Files.deleteIfExists(older);
        var fresh = Files.write(Path.of(log + ".new"), new byte[0]);
        Files.setPosixFilePermissions(fresh, Files.getPosixFilePermissions(log));
        int fd = open(fresh);
        try {
            Files.move(log, older);
            Files.move(fresh, log, StandardCopyOption.ATOMIC_MOVE);
            streams.forEach(stream -> ProcessCalls.redirect(stream, fd));
        } finally {
            Libc.close(fd);
        }
    }
}
