package dev.cairn.tier;

import dev.cairn.block.Formats;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.TreeCalls;
import dev.cairn.transaction.state.Lock;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// The state of a tier as files in its directory, locked by flock(2).
///
/// An agent must work on a full data device. So from format 3 on the lines are metadata: the attributes `user.lines.0`,
/// `user.lines.1` and so on, each with whole lines. Agents of format 2 have `place` and the batches in the files' contents.
record MountedState(MountedVolume volume, Path dir) implements TierState {
    private static final int ATTRIBUTE_BYTES_MAX = 60_000;
    /// Format 2 overwrites a single line with one write of this length.
    private static final int LINE_BYTES = 1024;

    @Override
    public boolean exists(String name) {
        return !Files.notExists(dir.resolve(name));
    }

    @Override
    public List<String> list(String directory) throws IOException {
        try (var files = exists(directory) ? Files.list(dir.resolve(directory)) : Stream.<Path>empty()) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }

    @Override
    public void create(String name) throws IOException {
        if (name.contains("/") && !exists(Path.of(name).getParent().toString())) {
            Files.createDirectories(dir.resolve(name).getParent());
        }
        Files.write(dir.resolve(name), new byte[0], StandardOpenOption.CREATE, StandardOpenOption.WRITE);
    }

    @Override
    public long createdSeconds(String name) throws IOException {
        var stat = volume.stat((Long) Files.getAttribute(dir.resolve(name), "unix:ino"));
        if (stat == null) {
            throw new NoSuchFileException(dir.resolve(name).toString());
        }
        return stat.getCrtimeSec();
    }

    @Override
    public List<String> lines(String name) throws IOException {
        return (contents(name) + String.join("", attributes(name))).lines().toList();
    }

    /// Leaves out the line that an agent was writing when it was killed. Nobody has relied on it.
    private String contents(String name) throws IOException {
        var text = Files.readString(dir.resolve(name));
        return text.substring(0, text.lastIndexOf('\n') + 1);
    }

    private List<String> attributes(String name) throws IOException {
        int fd = open(name);
        try {
            var values = new ArrayList<String>();
            for (byte[] value = TreeCalls.xattr(fd, attribute(0)); value != null; value = TreeCalls.xattr(fd, attribute(values.size()))) {
                values.add(new String(value, StandardCharsets.US_ASCII));
            }
            return values;
        } catch (IOException e) {
            throw exists(name) ? e : new NoSuchFileException(dir.resolve(name).toString());
        } finally {
            Libc.close(fd);
        }
    }

    @Override
    public void append(String name, List<String> lines) throws IOException {
        if (!volume.hasFormat(Formats.V3)) {
            write(name, contents(name).length(), String.join("\n", lines) + "\n");
            return;
        }
        var values = attributes(name);
        int nr = Math.max(0, values.size() - 1);
        var text = new StringBuilder(values.isEmpty() ? "" : values.getLast());
        for (var line : lines) {
            if (text.length() + line.length() >= ATTRIBUTE_BYTES_MAX) {
                set(name, nr++, text.toString());
                text.setLength(0);
            }
            text.append(line).append('\n');
        }
        set(name, nr, text.toString());
        write(name, 0, "");
    }

    @Override
    public void replace(String name, String line) throws IOException {
        create(name);
        if (name.equals(Batches.PLACE) && !volume.hasFormat(Formats.V3)) {
            write(name, 0, line + " ".repeat(LINE_BYTES - 1 - line.length()) + "\n");
        } else {
            set(name, 0, line + "\n");
            write(name, 0, "");
        }
    }

    /// Writes to the contents, and makes the whole file durable.
    private void write(String name, long offset, String text) throws IOException {
        try (var out = FileChannel.open(dir.resolve(name), text.isEmpty() ? StandardOpenOption.READ : StandardOpenOption.WRITE)) {
            var bytes = ByteBuffer.wrap(text.getBytes(StandardCharsets.US_ASCII));
            while (bytes.hasRemaining()) {
                out.write(bytes, offset + bytes.position());
            }
            out.force(true);
        }
    }

    private void set(String name, int nr, String text) throws IOException {
        int answer = TreeCalls.setXattr(FileNames.bytes(dir.resolve(name)), attribute(nr), text.getBytes(StandardCharsets.US_ASCII));
        if (answer < 0) {
            throw new IOException("cannot write " + dir.resolve(name) + ": " + Libc.reason(-answer));
        }
    }

    @Override
    public void rename(String from, String to) throws IOException {
        Files.move(dir.resolve(from), dir.resolve(to), StandardCopyOption.ATOMIC_MOVE);
    }

    @Override
    public void delete(String name) throws IOException {
        Files.deleteIfExists(dir.resolve(name));
    }

    @Override
    public Lock lock(String name, boolean wait) throws IOException {
        int fd = open(name);
        int answer = Libc.flock(fd, wait ? Libc.LOCK_EX : Libc.LOCK_EX | Libc.LOCK_NB);
        if (answer == 0) {
            return new Lock(Libc.stat(fd).stat().inode(), () -> Libc.close(fd));
        }
        Libc.close(fd);
        if (answer == -Libc.EAGAIN) {
            return null;
        }
        throw new IOException("cannot lock " + dir.resolve(name) + ": " + Libc.reason(-answer));
    }

    private int open(String name) throws IOException {
        var path = dir.resolve(name).toString();
        int fd = Libc.open(path, Libc.O_RDONLY | Libc.O_CLOEXEC);
        if (fd < 0) {
            throw fd == -Libc.ENOENT ? new NoSuchFileException(path) : new IOException("cannot open " + path + ": " + Libc.reason(-fd));
        }
        return fd;
    }

    private static byte[] attribute(int nr) {
        return (LINES_ATTRIBUTE + nr).getBytes(StandardCharsets.US_ASCII);
    }
}
