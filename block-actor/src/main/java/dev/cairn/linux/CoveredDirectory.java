package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;

/// The directory that a mount covers. It is reached through a private bind mount of its parent, which takes CAP_SYS_ADMIN.
@NullMarked
public final class CoveredDirectory implements AutoCloseable {
    private static final int OPEN_TREE = 428;
    private static final int OPEN_TREE_CLONE = 1;
    private static final long FS_IOC_GETFLAGS = 0x80086601L;
    private static final long FS_IOC_SETFLAGS = 0x40086602L;
    private static final int FS_IMMUTABLE_FL = 0x10;

    private final int parentFd;
    private final Path path;

    /// @param mountPoint without symbolic links; nothing has to be mounted there
    public CoveredDirectory(Path mountPoint) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var parent = arena.allocateFrom(mountPoint.resolveSibling(".").toString());
            parentFd = require(ProcessCalls.syscall(OPEN_TREE, Libc.AT_FDCWD, parent.address(), OPEN_TREE_CLONE | Libc.O_CLOEXEC));
        }
        path = Path.of("/proc/self/fd/" + parentFd + "/" + mountPoint.getFileName());
    }

    /// Valid until this is closed.
    public Path path() {
        return path;
    }

    /// As `chattr +i` and `chattr -i`.
    public void setImmutable(boolean immutable) throws IOException {
        int fd = require(Libc.open(path.toString(), Libc.O_RDONLY | Libc.O_DIRECTORY | Libc.O_NOFOLLOW | Libc.O_CLOEXEC));
        try (var arena = Arena.ofConfined()) {
            var flags = arena.allocate(JAVA_INT, 2);
            require(Libc.ioctl(fd, FS_IOC_GETFLAGS, flags));
            flags.set(JAVA_INT, 0, (flags.get(JAVA_INT, 0) & ~FS_IMMUTABLE_FL) | (immutable ? FS_IMMUTABLE_FL : 0));
            require(Libc.ioctl(fd, FS_IOC_SETFLAGS, flags));
        } finally {
            Libc.close(fd);
        }
    }

    private static int require(int answer) throws IOException {
        if (answer < 0) {
            throw new IOException(Libc.reason(-answer));
        }
        return answer;
    }

    @Override
    public void close() {
        Libc.close(parentFd);
    }
}
