package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.runOrThrow;
import static dev.cairn.linux.Binding.variadic;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.invoke.MethodHandle;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.IntPredicate;

/// What it takes to stop the threads that read a descriptor, and to pass it on to another program in this process.
public final class ProcessCalls {
    public static final int SIGKILL = 9;
    public static final int SIGUSR1 = 10;

    private static final MethodHandle SYSCALL = variadic("syscall", 1, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG, JAVA_LONG);
    private static final int GETTID = Architecture.choose(186, 178);
    private static final int KILL = Architecture.choose(62, 129);
    private static final int TGKILL = Architecture.choose(234, 131);
    private static final int FCNTL = Architecture.choose(72, 25);
    private static final int DUP3 = Architecture.choose(292, 24);
    private static final int F_SETFD = 2;
    private static final int F_SETFL = 4;
    private static final int FD_CLOEXEC = 1;
    private static final int SIGPIPE = 13;
    private static final int STDERR = 2;
    private static final Path DESCRIPTORS = Path.of("/proc/self/fd");

    private ProcessCalls() {}

    static int syscall(long number, long first, long second, long third) {
        return run("syscall", (errno, _) -> (long) SYSCALL.invokeExact(errno, number, first, second, third));
    }

    public static int threadId() {
        return syscall(GETTID, 0, 0, 0);
    }

    /// Makes a thread of this process begin its system call again. The JVM catches SIGPIPE, and does nothing about it.
    public static void wake(int threadId) {
        syscall(TGKILL, ProcessHandle.current().pid(), threadId, SIGPIPE);
    }

    /// Returns 0, or minus errno. A ProcessHandle would first read /proc/PID/stat, which can wait for a mount of this process.
    public static int kill(int pid, int signal) {
        return syscall(KILL, pid, signal, 0);
    }

    public static void setBlocking(int fd, boolean blocking) {
        syscall(FCNTL, fd, F_SETFL, blocking ? 0 : Libc.O_NONBLOCK);
    }

    public static void setInherited(int fd, boolean inherited) {
        syscall(FCNTL, fd, F_SETFD, inherited ? 0 : FD_CLOEXEC);
    }

    /// Makes `fd` a duplicate of `to`. Answers `fd`, or minus errno.
    public static int redirect(int fd, int to) {
        return syscall(DUP3, to, fd, 0);
    }

    /// What this process has open beside the standard descriptors.
    public static List<Integer> descriptors() throws IOException {
        try (var open = Files.list(DESCRIPTORS)) {
            return open.map(link -> Integer.valueOf(link.getFileName().toString())).filter(fd -> fd > STDERR).toList();
        }
    }

    /// Whether the descriptor is of the file with this real path.
    public static boolean isOf(int fd, Path file) {
        return ProcFiles.link(DESCRIPTORS.resolve(Integer.toString(fd))).filter(file::equals).isPresent();
    }

    /// Replaces this program, in the directory `/`. It returns only by an exception.
    ///
    /// @param kept which descriptors stay open beside the standard ones. Java would pass on its sockets and files too
    public static void execute(List<String> command, Map<String, String> environment, IntPredicate kept) throws IOException {
        var chdir = call("chdir", JAVA_INT, ADDRESS);
        var execve = call("execve", JAVA_INT, ADDRESS, ADDRESS, ADDRESS);
        var variables = environment.entrySet().stream().map(entry -> entry.getKey() + "=" + entry.getValue()).toArray(String[]::new);
        runOrThrow("chdir", (errno, arena) -> (int) chdir.invokeExact(errno, arena.allocateFrom("/")));
        descriptors().forEach(fd -> setInherited(fd, kept.test(fd)));
        runOrThrow("cannot run " + command.getFirst(), (errno, arena) -> (int) execve.invokeExact(errno,
                arena.allocateFrom(command.getFirst()), MountCalls.strings(arena, command.toArray(String[]::new)),
                MountCalls.strings(arena, variables)));
    }
}
