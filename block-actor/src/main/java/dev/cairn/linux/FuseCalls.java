package dev.cairn.linux;

import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.variadic;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.invoke.MethodHandle;

/// The calls by which a FUSE daemon looks at the kernel's side of its own mount.
public final class FuseCalls {
    public static final int O_PATH = 010000000;
    private static final int AT_STATX_FORCE_SYNC = 0x2000;
    private static final int AT_STATX_DONT_SYNC = 0x4000;
    // These numbers are the same on every architecture. Before glibc 2.36 the calls have no functions.
    private static final long SYS_FSOPEN = 430;
    private static final long SYS_FSCONFIG = 431;
    private static final long SYS_FSMOUNT = 432;
    private static final long CLOEXEC = 1;
    private static final long FSCONFIG_CMD_CREATE = 6;
    private static final MethodHandle SYSCALL =
            variadic("syscall", 1, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG);

    private FuseCalls() {}

    /// Mounts fusectl at no directory, so no other process sees the mount. Needs CAP_SYS_ADMIN.
    ///
    /// @return a descriptor of its root, or minus errno
    public static int mountControlPrivately() {
        int context;
        try (var arena = Arena.ofConfined()) {
            context = syscall(SYS_FSOPEN, arena.allocateFrom("fusectl").address(), CLOEXEC);
        }
        if (context < 0) return context;
        int created = syscall(SYS_FSCONFIG, context, FSCONFIG_CMD_CREATE);
        int root = created < 0 ? created : syscall(SYS_FSMOUNT, context, CLOEXEC);
        Libc.close(context);
        return root;
    }

    private static int syscall(long number, long first, long second) {
        return run("syscall " + number, (errno, _) -> (long) SYSCALL.invokeExact(errno, number, first, second, 0L, 0L, 0L));
    }

    /// Returns the attributes that the kernel has cached, without a request to the daemon. Null if the descriptor is bad.
    public static Libc.Stat cachedStat(int fd) {
        return stat(fd, AT_STATX_DONT_SYNC);
    }

    /// Has the kernel ask the daemon for the attributes. Null if that fails.
    public static Libc.Stat freshStat(int fd) {
        return stat(fd, AT_STATX_FORCE_SYNC);
    }

    private static Libc.Stat stat(int fd, int flags) {
        try (var arena = Arena.ofConfined()) {
            return Libc.statx(fd, arena.allocateFrom(""), Libc.AT_EMPTY_PATH | flags).stat();
        }
    }
}
