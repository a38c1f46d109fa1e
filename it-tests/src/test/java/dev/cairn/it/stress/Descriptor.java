package dev.cairn.it.stress;

import static dev.cairn.it.posix.Posix.SELF;
import static dev.cairn.it.stress.Answers.ok;

import dev.cairn.it.posix.Linux;
import java.io.ByteArrayOutputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;

/// An open file. Methods that return a number return the kernel's answer: a count, or the negated errno.
public record Descriptor(int fd, Path path) implements AutoCloseable {
    private static final int READ_BYTES = 1 << 20;

    public static Descriptor open(Path path, int flags) {
        return new Descriptor((int) ok("open " + path, SELF.open(path.toString(), flags, 0644)), path);
    }

    /// Makes a file with these contents.
    static void create(Path path, byte[] bytes) {
        try (var file = open(path, Linux.O_CREAT | Linux.O_EXCL | Linux.O_WRONLY)) {
            file.writeAll(0, bytes);
        }
    }

    static byte[] readAll(Path path, int flags) {
        try (var file = open(path, flags)) {
            return file.readAll();
        }
    }

    long write(long offset, byte[] data) {
        return SELF.pwrite(fd, data, offset);
    }

    void writeAll(long offset, byte[] data) {
        Answers.is("write to " + path, write(offset, data), data.length);
    }

    /// One call of read(2).
    byte[] read(long offset, int length) {
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(length, Run.BLOCK);
            ok("lseek", SELF.lseek(fd, offset, Linux.SEEK_SET));
            long count = ok("read " + path + " at " + offset, SELF.readTo(fd, buffer.address(), length));
            return buffer.asSlice(0, count).toArray(ValueLayout.JAVA_BYTE);
        }
    }

    byte[] readAll() {
        var all = new ByteArrayOutputStream();
        for (var part = read(0, READ_BYTES); part.length > 0; part = read(all.size(), READ_BYTES)) all.writeBytes(part);
        return all.toByteArray();
    }

    long fsync() {
        return SELF.fsync(fd);
    }

    /// Closes a file whose write-back may have failed, which close(2) may report once more.
    void closeAfter(int errno) {
        long answer = SELF.close(fd);
        if (answer != -errno) ok("close " + path, answer);
    }

    @Override
    public void close() {
        ok("close " + path, SELF.close(fd));
    }
}
