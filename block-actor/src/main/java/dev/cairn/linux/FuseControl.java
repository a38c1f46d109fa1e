package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.invoke.MethodHandle;
import org.jspecify.annotations.NullMarked;

/// The kernel's file system `fusectl`, which has a directory for each FUSE connection.
@NullMarked
public final class FuseControl {
    private static final MethodHandle SYSCALL =
            Binding.variadic("syscall", 1, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG);
    private static final MethodHandle POLL = Binding.call("poll", JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT);
    private static final long FSOPEN = 430;
    private static final long FSCONFIG = 431;
    private static final long FSMOUNT = 432;
    private static final long FSCONFIG_CMD_CREATE = 6;
    private static final long CLOEXEC = 1;

    private FuseControl() {}

    /// Opens the file that aborts a connection when it is written. Returns the descriptor, or minus errno.
    ///
    /// @param deviceFd the connection's descriptor of /dev/fuse
    public static int openAbortFile(String connection, int deviceFd) {
        int fd = Libc.open("/sys/fs/fuse/connections/" + connection + "/abort", Libc.O_WRONLY | Libc.O_CLOEXEC);
        int mount = fd < 0 ? mountDetached() : -1;
        if (mount >= 0) {
            fd = Libc.open("/proc/self/fd/" + mount + "/" + connection + "/abort", Libc.O_WRONLY | Libc.O_CLOEXEC);
            Libc.close(mount);
        }
        // The kernel gives the number of an ended connection to the next mount.
        if (fd >= 0 && !isConnected(deviceFd)) {
            Libc.close(fd);
            return -Libc.ENOTCONN;
        }
        return fd;
    }

    /// A struct pollfd that asks for no events is ready only with an error.
    private static boolean isConnected(int deviceFd) {
        return Binding.runRepeating("poll",
                (errno, arena) -> (int) POLL.invokeExact(errno, arena.allocateFrom(JAVA_INT, deviceFd, 0), 1L, 0)) == 0;
    }

    /// Containers rarely mount fusectl. Root can have a mount that appears in no directory.
    private static int mountDetached() {
        try (var arena = Arena.ofConfined()) {
            int context = syscall(FSOPEN, arena.allocateFrom("fusectl").address(), CLOEXEC);
            if (context < 0) {
                return context;
            }
            int created = syscall(FSCONFIG, context, FSCONFIG_CMD_CREATE);
            int mount = created < 0 ? created : syscall(FSMOUNT, context, CLOEXEC);
            Libc.close(context);
            return mount;
        }
    }

    private static int syscall(long number, long first, long second) {
        return Binding.run("syscall", (errno, _) -> (long) SYSCALL.invokeExact(errno, number, first, second, 0L, 0L, 0L));
    }
}
