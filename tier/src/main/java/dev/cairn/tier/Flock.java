package dev.cairn.tier;

import dev.cairn.linux.Libc;
import java.io.IOException;
import java.nio.file.Path;

/// An flock(2) on a file of the volume: one agent has it, on whatever machine. It is free again when that one lets it go, or has ended.
record Flock(int fd) implements AutoCloseable {
    /// Waits until nobody else has it.
    static Flock take(Path file) throws IOException {
        return of(file, Libc.LOCK_EX);
    }

    /// Null when another one has it.
    static Flock takeIfFree(Path file) throws IOException {
        return of(file, Libc.LOCK_EX | Libc.LOCK_NB);
    }

    private static Flock of(Path file, int how) throws IOException {
        int fd = new StateFile(file).open();
        int answer = Libc.flock(fd, how);
        if (answer == 0) return new Flock(fd);
        Libc.close(fd);
        if (answer == -Libc.EAGAIN) return null;
        throw new IOException("cannot lock " + file + ": " + Libc.reason(-answer));
    }

    @Override
    public void close() {
        Libc.close(fd);
    }
}
