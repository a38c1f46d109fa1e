package dev.cairn.tier;

import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;

/// A file of a tier's state: lines of ASCII text. A change is durable when its method returns. The caller holds the file's lock.
///
/// An agent must work on a full data device. So from format 3 on the lines are metadata: the attributes `user.lines.0`,
/// `user.lines.1` and so on, each with whole lines. Format 2 has them in the file's contents, which come first.
record StateFile(Path path) {
    private static final int ATTRIBUTE_BYTES_MAX = 60_000;
    /// Format 2 overwrites a single line with one write of this length.
    private static final int LINE_BYTES = 1024;

    StateFile create() throws IOException {
        Files.write(path, new byte[0], StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        return this;
    }

    List<String> lines() throws IOException {
        return (contents() + String.join("", attributes())).lines().toList();
    }

    /// The line of [#replace]; empty if there is none.
    String line() throws IOException {
        var lines = lines();
        return lines.isEmpty() ? "" : lines.getLast().strip();
    }

    /// Leaves out the line that an agent was writing when it was killed. Nobody has relied on it.
    private String contents() throws IOException {
        var text = Files.readString(path);
        return text.substring(0, text.lastIndexOf('\n') + 1);
    }

    private List<String> attributes() throws IOException {
        int fd = open();
        try {
            var values = new ArrayList<String>();
            for (byte[] value = TreeCalls.xattr(fd, name(0)); value != null; value = TreeCalls.xattr(fd, name(values.size()))) {
                values.add(new String(value, StandardCharsets.US_ASCII));
            }
            return values;
        } catch (IOException e) {
            throw Files.notExists(path) ? new NoSuchFileException(path.toString()) : e;
        } finally {
            Libc.close(fd);
        }
    }

    void append(List<String> lines, boolean asMetadata) throws IOException {
        if (!asMetadata) {
            writeContents(contents().length(), String.join("\n", lines) + "\n");
            return;
        }
        var values = attributes();
        int nr = Math.max(0, values.size() - 1);
        var text = new StringBuilder(values.isEmpty() ? "" : values.getLast());
        for (var line : lines) {
            if (text.length() + line.length() >= ATTRIBUTE_BYTES_MAX) {
                set(nr++, text.toString());
                text.setLength(0);
            }
            text.append(line).append('\n');
        }
        set(nr, text.toString());
        sync();
    }

    /// Atomically replaces the line of a file that has only one.
    void replace(String line, boolean asMetadata) throws IOException {
        if (asMetadata) {
            set(0, line + "\n");
            sync();
        } else {
            writeContents(0, line + " ".repeat(LINE_BYTES - 1 - line.length()) + "\n");
        }
    }

    private void writeContents(long offset, String text) throws IOException {
        try (var out = FileChannel.open(path, StandardOpenOption.WRITE)) {
            var bytes = ByteBuffer.wrap(text.getBytes(StandardCharsets.US_ASCII));
            while (bytes.hasRemaining()) {
                out.write(bytes, offset + bytes.position());
            }
            out.force(true);
        }
    }

    private void set(int nr, String text) throws IOException {
        int answer = TreeCalls.setXattr(
                path.toString().getBytes(StandardCharsets.UTF_8), name(nr), text.getBytes(StandardCharsets.US_ASCII));
        if (answer < 0) {
            throw new IOException("cannot write " + path + ": " + Libc.reason(-answer));
        }
    }

    void sync() throws IOException {
        try (var file = FileChannel.open(path)) {
            file.force(true);
        }
    }

    /// @return a descriptor, for reading
    int open() throws IOException {
        int fd = Libc.open(path.toString(), Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (fd == -Libc.ENOENT) {
            throw new NoSuchFileException(path.toString());
        }
        if (fd < 0) {
            throw new IOException("cannot open " + path + ": " + Libc.reason(-fd));
        }
        return fd;
    }

    private static byte[] name(int nr) {
        return ("user.lines." + nr).getBytes(StandardCharsets.US_ASCII);
    }
}
