package dev.cairn.tier.store;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/// Reads files from their medium. The page cache has what was written, whatever the disk has made of it.
final class UncachedFiles {
    private static final int ALIGNMENT_BYTES = 4096;
    private static final int TRANSFER_BYTES = 4 << 20;

    private UncachedFiles() {}

    /// Fills `into`, unless the file ends before, and returns the number of bytes.
    static long read(Path file, long offset, MemorySegment into) throws IOException {
        long count = read(file, Libc.O_DIRECT, offset, into);
        return checked(file, count == -Libc.EINVAL ? read(file, 0, offset, into) : count);
    }

    private static long read(Path file, int flags, long offset, MemorySegment into) {
        int fd = open(file, flags);
        if (fd < 0) {
            return fd;
        }
        try (var arena = Arena.ofConfined()) {
            // Some file systems refuse O_DIRECT, and some accept it and use the cache all the same.
            int dropped = Libc.dropCache(fd);
            if (dropped < 0) {
                return dropped;
            }
            long end = Math.ceilDiv(offset + into.byteSize(), ALIGNMENT_BYTES) * ALIGNMENT_BYTES;
            var buffer = arena.allocate(Math.min(TRANSFER_BYTES, end - offset + offset % ALIGNMENT_BYTES), ALIGNMENT_BYTES);
            long done = 0;
            while (done < into.byteSize()) {
                long skipped = (offset + done) % ALIGNMENT_BYTES;
                long from = offset + done - skipped;
                long count = Libc.pread(fd, buffer, Math.min(buffer.byteSize(), end - from), from);
                if (count <= skipped) {
                    return count < 0 ? count : done;
                }
                long used = Math.min(count - skipped, into.byteSize() - done);
                MemorySegment.copy(buffer, skipped, into, done, used);
                done += used;
            }
            return done;
        } finally {
            Libc.close(fd);
        }
    }

    /// An NFS client asks its server when a file is opened, and may answer a plain stat from its cache.
    static long size(Path file) throws IOException {
        int fd = (int) checked(file, open(file, 0));
        try {
            var answer = Libc.stat(fd);
            checked(file, -answer.errno());
            return answer.stat().bytes();
        } finally {
            Libc.close(fd);
        }
    }

    private static int open(Path file, int flags) {
        return Libc.open(FileNames.text(file), Libc.O_RDONLY | Libc.O_NOFOLLOW | Libc.O_CLOEXEC | flags);
    }

    private static long checked(Path file, long answer) throws IOException {
        if (answer < 0) {
            throw answer == -Libc.ENOENT ? new NoSuchFileException(file.toString())
                    : new IOException(Libc.reason((int) -answer).replaceFirst(" [(].*", ""));
        }
        return answer;
    }
}
