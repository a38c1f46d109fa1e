package dev.cairn.node.host;

import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcessCalls;
import dev.cairn.node.config.StateDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Limits `node.log`, which shares its disk with the journal.
@NullMarked
public record NodeLog(StateDirectory state) {
    private static final long BYTES_MAX = 16 << 20;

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
        int fd = Libc.open(fresh.toString(), Libc.O_WRONLY | Libc.O_APPEND | Libc.O_CLOEXEC);
        if (fd < 0) {
            throw new IOException("cannot open %s: %s".formatted(fresh, Libc.reason(-fd)));
        }
        try {
            Files.move(log, older);
            Files.move(fresh, log, StandardCopyOption.ATOMIC_MOVE);
            streams.forEach(stream -> ProcessCalls.redirect(stream, fd));
        } finally {
            Libc.close(fd);
        }
    }
}
