package dev.cairn.tier.restore;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;

/// A private directory in which a version is fetched. Its command holds a lock, so the next one can remove what a killed one has left.
public record Workshop(Path dir, int lockFd) implements AutoCloseable {
    private static final String PREFIX = ".cairn-version-";
    private static final String LOCK = "lock";

    public static Workshop in(Path parent) throws IOException {
        var dir = Files.createTempDirectory(parent, PREFIX);
        Files.createFile(dir.resolve(LOCK));
        int fd = lock(dir);
        if (fd < 0) {
            throw new IOException("cannot lock " + dir.resolve(LOCK) + ": " + Libc.reason(-fd));
        }
        return new Workshop(dir, fd);
    }

    /// @param parent a directory that only root can write
    public static void removeAbandoned(Path parent) throws IOException {
        for (var dir : entries(parent)) {
            // One that has nothing but its lock may be just beginning.
            int fd = dir.getFileName().toString().startsWith(PREFIX) && entries(dir).size() > 1 ? lock(dir) : -1;
            if (fd >= 0) {
                new Workshop(dir, fd).close();
            }
        }
    }

    /// Returns a descriptor, or a negative error number.
    private static int lock(Path dir) {
        int fd = Libc.open(FileNames.text(dir.resolve(LOCK)), Libc.O_RDWR | Libc.O_CLOEXEC);
        int answer = fd < 0 ? 0 : Libc.flock(fd, Libc.LOCK_EX | Libc.LOCK_NB);
        if (answer < 0) {
            Libc.close(fd);
            return answer;
        }
        return fd;
    }

    private static List<Path> entries(Path dir) throws IOException {
        try (var entries = Files.list(dir)) {
            return entries.toList();
        } catch (NoSuchFileException removedByAnotherCommand) {
            return List.of();
        }
    }

    @Override
    public void close() throws IOException {
        // NFS keeps the name of an open file.
        Libc.close(lockFd);
        for (var file : entries(dir)) {
            Files.deleteIfExists(file);
        }
        Files.deleteIfExists(dir);
    }
}
