package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.Arrays;

/// A path of any length in a form that system calls take. A path near PATH_MAX or beyond leads through a descriptor of one of its
/// directories, until this is closed. There is always room to append one more name.
public final class ShortPath implements AutoCloseable {
    private static final int BYTES_MAX = 4096 - 1 - 256;

    private byte[] bytes;
    private int fd = -1;

    public ShortPath(Path path) {
        this(FileNames.text(path));
    }

    ShortPath(String path) {
        bytes = FileNames.bytes(path);
        while (bytes.length > BYTES_MAX) {
            int slash = new String(bytes, 0, BYTES_MAX, ISO_8859_1).lastIndexOf('/');
            if (slash < BYTES_MAX / 2) {
                // No name is that long, and the kernel will say so.
                return;
            }
            int next = Libc.open(FileNames.text(Arrays.copyOf(bytes, slash)), TreeCalls.O_PATH | Libc.O_CLOEXEC);
            if (next < 0) {
                // The caller's system call meets the same error on its way. The dot keeps it from creating anything.
                bytes = Arrays.copyOf(bytes, slash + 2);
                bytes[slash + 1] = '.';
                return;
            }
            close();
            fd = next;
            bytes = TreeCalls.path(fd, Arrays.copyOfRange(bytes, slash + 1, bytes.length));
        }
    }

    public Path path() {
        return FileNames.path(bytes);
    }

    MemorySegment cString(Arena arena) {
        return arena.allocateFrom(JAVA_BYTE, Arrays.copyOf(bytes, bytes.length + 1));
    }

    @Override
    public void close() {
        if (fd >= 0) {
            Libc.close(fd);
            fd = -1;
        }
    }
}
