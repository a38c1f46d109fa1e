package dev.cairn.tier;

import java.io.IOException;
import java.util.List;

/// The small files in which the agents of a tier keep their common state, by their names below the tier's directory. Each holds lines
/// of ASCII text. A change of lines is durable when its method returns.
public interface TierState {
    /// The extended attributes that hold a file's lines have this name and a number from 0 on.
    String LINES_ATTRIBUTE = "user.lines.";

    /// One agent holds it, on whatever machine, until the agent closes it or ends.
    ///
    /// @param ino the inode of the locked file
    record Lock(long ino, Runnable unlock) implements AutoCloseable {
        @Override
        public void close() {
            unlock.run();
        }
    }

    /// True when in doubt.
    boolean exists(String name);

    List<String> list(String directory) throws IOException;

    /// Does nothing if the file exists.
    void create(String name) throws IOException;

    long createdSeconds(String name) throws IOException;

    /// Throws NoSuchFileException if the file does not exist.
    List<String> lines(String name) throws IOException;

    void append(String name, List<String> lines) throws IOException;

    /// The line of [#replace]; empty if there is none, or no file.
    default String line(String name) throws IOException {
        var lines = exists(name) ? lines(name) : List.<String>of();
        return lines.isEmpty() ? "" : lines.getLast().strip();
    }

    /// Atomically replaces the line of a file that has only one. It creates a missing file.
    void replace(String name, String line) throws IOException;

    void rename(String from, String to) throws IOException;

    void delete(String name) throws IOException;

    /// Null if another agent holds the lock and `wait` is false. Throws NoSuchFileException if the file does not exist.
    Lock lock(String name, boolean wait) throws IOException;
}
