package dev.cairn.linux;

import static dev.cairn.linux.Binding.broken;
import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.errnoMemory;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.runOrThrow;
import static dev.cairn.linux.Binding.runRepeating;
import static dev.cairn.linux.Libc.O_CLOEXEC;
import static dev.cairn.linux.Libc.read;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.List;
import java.util.Map;

/// Mounting and unmounting, and child processes that pass a descriptor on.
public final class MountCalls {
    public static final long MS_RDONLY = 1, MS_NOSUID = 2, MS_NODEV = 4, MS_NOEXEC = 8, MS_SYNCHRONOUS = 16, MS_DIRSYNC = 128,
            MS_NOSYMFOLLOW = 256, MS_NOATIME = 1024, MS_NODIRATIME = 2048;
    public static final int MNT_FORCE = 1, MNT_DETACH = 2;
    private static final int MSG_CMSG_CLOEXEC = 0x40000000;

    private static final MethodHandle MOUNT =
            call("mount", JAVA_INT, ADDRESS, ADDRESS, ADDRESS, JAVA_LONG, ADDRESS);
    private static final MethodHandle UMOUNT2 = call("umount2", JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle STATFS = call("statfs", JAVA_INT, ADDRESS, ADDRESS);
    private static final MethodHandle SOCKETPAIR = call("socketpair", JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS);
    private static final MethodHandle RECVMSG = call("recvmsg", JAVA_LONG, JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle PIPE2 = call("pipe2", JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle WAITPID = call("waitpid", JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle POSIX_SPAWN =
            call("posix_spawn", JAVA_INT, ADDRESS, ADDRESS, ADDRESS, ADDRESS, ADDRESS, ADDRESS);
    private static final MethodHandle ACTIONS_INIT = call("posix_spawn_file_actions_init", JAVA_INT, ADDRESS);
    private static final MethodHandle ACTIONS_DESTROY = call("posix_spawn_file_actions_destroy", JAVA_INT, ADDRESS);
    private static final MethodHandle ACTIONS_CLOSE = call("posix_spawn_file_actions_addclose", JAVA_INT, ADDRESS, JAVA_INT);
    private static final MethodHandle ACTIONS_DUP2 =
            call("posix_spawn_file_actions_adddup2", JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT);

    private MountCalls() {}

    public static int mount(String source, String target, String type, long flags, String options) {
        return run("mount", (errno, arena) -> (int) MOUNT.invokeExact(errno, arena.allocateFrom(source), arena.allocateFrom(target),
                arena.allocateFrom(type), flags, arena.allocateFrom(options)));
    }

    public static int umount2(String target, int flags) {
        return run("umount2", (errno, arena) -> (int) UMOUNT2.invokeExact(errno, arena.allocateFrom(target), flags));
    }

    /// 0 or minus errno; what statfs(2) says is not looked at.
    public static int statfs(String path) {
        return run("statfs", (errno, arena) -> (int) STATFS.invokeExact(errno, arena.allocateFrom(path), arena.allocate(256, 8)));
    }

    // ---- for fusermount3: a child process that inherits one end of a socket, and the file descriptor it sends

    public static final int SOCK_STREAM = 1, SOCK_SEQPACKET = 5;

    /// Two connected sockets; both are inherited by children.
    public static int[] socketPair(int type) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var pair = arena.allocate(JAVA_INT, 2);
            runOrThrow("socketpair", (errno, _) -> (int) SOCKETPAIR.invokeExact(errno, 1 /* AF_UNIX */, type, 0, pair));
            return pair.toArray(JAVA_INT);
        }
    }

    /// A pipe that closes on exec, read end first: its write end reaches a child only as the stderr that [#spawn] makes of it.
    public static int[] pipe() throws IOException {
        try (var arena = Arena.ofConfined()) {
            var pair = arena.allocate(JAVA_INT, 2);
            runOrThrow("pipe2", (errno, _) -> (int) PIPE2.invokeExact(errno, pair, O_CLOEXEC));
            return pair.toArray(JAVA_INT);
        }
    }

    /// Starts a program that inherits every descriptor not marked close-on-exec, with `stderr` as its standard error.
    ///
    /// @return its pid, or minus errno
    public static int spawn(String program, String[] arguments, String[] environment, int stderr) {
        return spawn(program, arguments, environment, Map.of(2, stderr), List.of());
    }

    /// @param standard what the program gets as its descriptors 0, 1 and 2
    /// @param closed   what it does not inherit
    static int spawn(String program, String[] arguments, String[] environment, Map<Integer, Integer> standard, List<Integer> closed) {
        try (var arena = Arena.ofConfined()) {
            var errno = errnoMemory();
            var actions = arena.allocate(512, 16);      // posix_spawn_file_actions_t is opaque: 80 bytes in glibc
            var pid = arena.allocate(JAVA_INT);
            var _ = (int) ACTIONS_INIT.invokeExact(errno, actions);
            int error = 0;
            for (int fd : standard.keySet())
                if (error == 0) error = (int) ACTIONS_DUP2.invokeExact(errno, actions, (int) standard.get(fd), fd);
            for (int fd : closed)
                if (error == 0) error = (int) ACTIONS_CLOSE.invokeExact(errno, actions, fd);
            if (error == 0)
                error = (int) POSIX_SPAWN.invokeExact(errno, pid, arena.allocateFrom(program), actions,
                        MemorySegment.NULL, strings(arena, arguments), strings(arena, environment));
            var _ = (int) ACTIONS_DESTROY.invokeExact(errno, actions);
            return error == 0 ? pid.get(JAVA_INT, 0) : -error;
        } catch (Throwable t) {
            throw broken("posix_spawn", t);
        }
    }

    /// Waits for a child; its exit status, 128 + signal when one killed it, or minus errno.
    public static int waitFor(int pid) {
        try (var arena = Arena.ofConfined()) {
            var status = arena.allocate(JAVA_INT);
            int r = runRepeating("waitpid", (errno, _) -> (int) WAITPID.invokeExact(errno, pid, status, 0));
            if (r < 0) return r;
            int s = status.get(JAVA_INT, 0);
            return (s & 0x7f) == 0 ? s >> 8 & 0xff : 128 + (s & 0x7f);
        }
    }

    /// Receives one message that carries a file descriptor (SCM_RIGHTS).
    ///
    /// @return the descriptor, closed on exec; minus errno; or 0 when the other end closed or sent no descriptor
    public static int receiveDescriptor(int socket) {
        try (var arena = Arena.ofConfined()) {
            var data = arena.allocate(8, 8);
            var vector = arena.allocate(16, 8);
            vector.set(ADDRESS, 0, data);
            vector.set(JAVA_LONG, 8, 1);
            // struct cmsghdr { size_t len; int level; int type; int fd; }, padded to 24
            var control = arena.allocate(24, 8);
            // struct msghdr { void *name; u32 namelen; iovec *iov; size_t iovlen; void *control; size_t controllen; int flags; }
            var message = arena.allocate(56, 8);
            message.set(ADDRESS, 16, vector);
            message.set(JAVA_LONG, 24, 1);
            message.set(ADDRESS, 32, control);
            message.set(JAVA_LONG, 40, control.byteSize());
            int n = runRepeating("recvmsg", (errno, _) -> (long) RECVMSG.invokeExact(errno, socket, message, MSG_CMSG_CLOEXEC));
            if (n < 0) return n;
            boolean carriesOne = n > 0 && message.get(JAVA_LONG, 40) >= 20 && control.get(JAVA_LONG, 0) >= 20
                    && control.get(JAVA_INT, 8) == 1 /* SOL_SOCKET */ && control.get(JAVA_INT, 12) == 1 /* SCM_RIGHTS */;
            return carriesOne ? control.get(JAVA_INT, 16) : 0;
        }
    }

    /// Reads until the end; what a child wrote to its standard error.
    public static String readAll(int fd) {
        try (var arena = Arena.ofConfined()) {
            var buffer = arena.allocate(4096);
            var text = new StringBuilder();
            for (;;) {
                long n = read(fd, buffer, buffer.byteSize());
                if (n <= 0) return text.toString().strip();
                text.append(new String(buffer.asSlice(0, n).toArray(JAVA_BYTE),
                        java.nio.charset.StandardCharsets.UTF_8));
            }
        }
    }

    static MemorySegment strings(Arena arena, String[] strings) {
        var array = arena.allocate(ADDRESS, strings.length + 1L);       // the last one stays null
        for (int i = 0; i < strings.length; i++) array.setAtIndex(ADDRESS, i, arena.allocateFrom(strings[i]));
        return array;
    }
}
