package dev.cairn.fuse.transport;

import dev.cairn.linux.FuseCalls;
import dev.cairn.linux.Libc;
import java.lang.foreign.Arena;
import java.util.OptionalInt;
import org.jspecify.annotations.NullMarked;

/// A connection's files in fusectl. They are opened at once, because a later mount may get the same number. Safe for all threads.
@NullMarked
public final class ConnectionFiles implements AutoCloseable {
    private static final int MINOR_BITS = 20;
    private static final int NUMBER_BYTES_MAX = 32;

    /// Descriptors, or minus errno.
    private int limitFile;
    private int waitingFile;

    /// @param device of the mount, as [Libc.Stat] has it; 0: it is not mounted
    public ConnectionFiles(long device) {
        long connection = (device >>> 32 << MINOR_BITS) | (int) device;
        open("/sys/fs/fuse/connections/" + connection);
        int root = limitFile >= 0 || device == 0 ? -1 : FuseCalls.mountControlPrivately();
        if (root >= 0) {
            close();
            open("/proc/self/fd/" + root + "/" + connection);
            Libc.close(root);
        }
    }

    private synchronized void open(String directory) {
        limitFile = Libc.open(directory + "/max_background", Libc.O_RDWR | Libc.O_CLOEXEC);
        waitingFile = Libc.open(directory + "/waiting", Libc.O_RDONLY | Libc.O_CLOEXEC);
    }

    /// Returns minus errno if that fails.
    synchronized long setBackgroundLimit(int requests) {
        try (var arena = Arena.ofConfined()) {
            var text = arena.allocateFrom(Integer.toString(requests));
            return limitFile < 0 ? limitFile : Libc.write(limitFile, text, text.byteSize() - 1);
        }
    }

    /// How many requests the kernel has made and not yet finished, whether or not the node has read them. Empty without fusectl.
    public synchronized OptionalInt unanswered() {
        // The file cannot seek, so each count needs a new descriptor.
        int fd = waitingFile < 0 ? waitingFile : Libc.open("/proc/self/fd/" + waitingFile, Libc.O_RDONLY | Libc.O_CLOEXEC);
        try (var arena = Arena.ofConfined()) {
            var text = arena.allocate(NUMBER_BYTES_MAX + 1);
            return fd < 0 || Libc.read(fd, text, NUMBER_BYTES_MAX) <= 0 ? OptionalInt.empty()
                    : OptionalInt.of(Integer.parseInt(text.getString(0).strip()));
        } finally {
            closeIfOpen(fd);
        }
    }

    @Override
    public synchronized void close() {
        closeIfOpen(limitFile);
        closeIfOpen(waitingFile);
        limitFile = -Libc.EBADF;
        waitingFile = -Libc.EBADF;
    }

    private static void closeIfOpen(int fd) {
        if (fd >= 0) {
            Libc.close(fd);
        }
    }
}
