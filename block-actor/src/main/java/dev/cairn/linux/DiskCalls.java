package dev.cairn.linux;

import static dev.cairn.linux.Binding.answer;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.variadic;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import java.lang.foreign.Arena;
import java.lang.invoke.MethodHandle;

/// Calls that only the opening of a block device needs. Each answers a value of at least 0, or the negated errno.
public final class DiskCalls {
    private static final long BLKSSZGET = 0x1268;
    private static final long BLKBSZGET = 0x80081270L;
    private static final long BLKBSZSET = 0x40081271L;
    private static final int F_OFD_SETLK = 37;
    private static final short F_RDLCK = 0;
    private static final short F_WRLCK = 1;
    /// struct flock begins with the type. Zeros in the rest mean the whole file.
    private static final int FLOCK_BYTES = 32;
    private static final MethodHandle FCNTL = variadic("fcntl", 2, JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS);

    private DiskCalls() {}

    /// Takes an open file description lock, which lasts until `fd` is closed. EAGAIN says that another one is in the way.
    public static int tryLock(int fd, boolean exclusive) {
        return run("fcntl", (errno, arena) -> {
            var lock = arena.allocate(FLOCK_BYTES, Long.BYTES);
            lock.set(JAVA_SHORT, 0, exclusive ? F_WRLCK : F_RDLCK);
            return (int) FCNTL.invokeExact(errno, fd, F_OFD_SETLK, lock);
        });
    }

    /// Makes the blocks in which the page cache writes the device no larger than this. A change takes CAP_SYS_ADMIN.
    public static int limitCacheBlockBytes(int fd, int bytesMax) {
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(JAVA_INT);
            int answer = Libc.ioctl(fd, BLKBSZGET, bytes);
            return answer < 0 || bytes.get(JAVA_INT, 0) <= bytesMax ? answer
                    : Libc.ioctl(fd, BLKBSZSET, arena.allocateFrom(JAVA_INT, bytesMax));
        }
    }

    /// The smallest unit of direct I/O.
    public static int logicalBlockBytes(int fd) {
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(JAVA_INT);
            int answer = Libc.ioctl(fd, BLKSSZGET, bytes);
            return answer < 0 ? answer : bytes.get(JAVA_INT, 0);
        }
    }
}
