package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.io.IOException;
import java.lang.invoke.MethodHandle;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs another program. A node must not use ProcessBuilder: its helper program refuses to work once the JDK has been
/// updated, and its alternative, fork(2), is unsafe beside direct I/O.
@NullMarked
public final class ChildProcess {
    private static final MethodHandle MEMFD_CREATE = call("memfd_create", JAVA_INT, ADDRESS, JAVA_INT);
    private static final int MFD_CLOEXEC = 1;
    private static final int OUTPUT_BYTES_MAX = 4 << 20;
    private static final int LATE_DESCRIPTORS_MAX = 64;

    /// @param code   the exit code, or 128 and the number of a signal
    /// @param output standard output and standard error
    /// @param late   the time was over, and the program and its children were killed
    public record Result(int code, String output, boolean late) {
        /// Empty if the program was late.
        public OptionalInt ownCode() {
            return late ? OptionalInt.empty() : OptionalInt.of(code);
        }

        /// Returns the output of a program that has succeeded.
        public String orThrow(String what) throws IOException {
            if (code != 0) {
                throw new IOException(late ? what + " has not ended in time"
                        : "%s ended with %d: %s".formatted(what, code, output.strip().replace('\n', ' ')));
            }
            return output.strip();
        }
    }

    private final int pid;
    private final Optional<ProcessHandle> process;
    private final CompletableFuture<OptionalInt> exit;

    private ChildProcess(int pid) {
        this.pid = pid;
        process = ProcessHandle.of(pid);
        // Another thread waits, because no signal ends a program that hangs on a disk.
        exit = CompletableFuture.supplyAsync(() -> OptionalInt.of(MountCalls.waitFor(pid)),
                Thread.ofPlatform().daemon().name("cairn-child")::start);
    }

    /// Looks on the path, and among the system's tools, which the path of a user or of cron lacks.
    public static Optional<Path> find(String program) {
        return Stream.of((System.getenv().getOrDefault("PATH", "") + ":/usr/sbin:/usr/bin:/sbin:/bin").split(":"))
                .filter(dir -> dir.startsWith("/")).map(dir -> Path.of(dir).resolve(program)).filter(Files::isExecutable).findFirst();
    }

    public static Result run(List<String> command, Duration within) throws IOException {
        return run(command, System.getenv(), within);
    }

    public static Result run(List<String> command, Map<String, String> environment, Duration within) throws IOException {
        return run(command, environment, "", within);
    }

    /// @param input the program's standard input
    public static Result run(List<String> command, Map<String, String> environment, String input, Duration within) throws IOException {
        int inputFd = memoryFile();
        try {
            Files.write(Path.of("/proc/self/fd/" + inputFd), input.getBytes(StandardCharsets.UTF_8));
            int outputFd = memoryFile();
            try (var output = Files.newInputStream(Path.of("/proc/self/fd/" + outputFd))) {
                var code = start(command, environment, Map.of(0, inputFd, 1, outputFd, 2, outputFd)).await(within);
                return new Result(code.orElse(-1), new String(output.readNBytes(OUTPUT_BYTES_MAX), StandardCharsets.UTF_8), code.isEmpty());
            } finally {
                Libc.close(outputFd);
            }
        } finally {
            Libc.close(inputFd);
        }
    }

    /// A file in memory needs no reader, and no room on the system disk.
    public static int memoryFile() throws IOException {
        int fd = Binding.run("memfd_create",
                (errno, arena) -> (int) MEMFD_CREATE.invokeExact(errno, arena.allocateFrom("child"), MFD_CLOEXEC));
        if (fd < 0) {
            throw new IOException("cannot make a file in memory for another program: " + Libc.reason(-fd));
        }
        return fd;
    }

    /// The program inherits only the standard descriptors, and cannot speak to systemd in this service's name.
    ///
    /// @param standard what replaces its descriptors 0, 1 and 2
    public static ChildProcess start(List<String> command, Map<String, String> environment, Map<Integer, Integer> standard)
            throws IOException {
        var program = find(command.getFirst()).orElseThrow(() -> new IOException(command.getFirst() + " is not installed"));
        var variables = environment.entrySet().stream().filter(entry -> !entry.getKey().equals("NOTIFY_SOCKET"))
                .map(entry -> entry.getKey() + "=" + entry.getValue()).toArray(String[]::new);
        // Other threads may open sockets meanwhile, and those get the lowest free numbers.
        var open = ProcessCalls.descriptors();
        var closed = Stream.concat(open.stream(), IntStream.range(3, open.size() + LATE_DESCRIPTORS_MAX).boxed()).distinct().toList();
        int pid = MountCalls.spawn(program.toString(), command.toArray(String[]::new), variables, standard, closed);
        if (pid < 0) {
            throw new IOException("cannot run %s: %s".formatted(program, Libc.reason(-pid)));
        }
        return new ChildProcess(pid);
    }

    public int pid() {
        return pid;
    }

    public boolean hasEnded() {
        return exit.isDone();
    }

    /// Returns the exit code. When the time is over, it kills the program and its children, and returns none.
    public OptionalInt await(Duration within) {
        var code = exit.copy().completeOnTimeout(OptionalInt.empty(), within.toMillis(), TimeUnit.MILLISECONDS).join();
        if (code.isEmpty()) {
            kill();
        }
        return code;
    }

    public void kill() {
        Stream.concat(process.stream(), process.stream().flatMap(ProcessHandle::descendants)).toList()
                .forEach(ProcessHandle::destroyForcibly);
    }
}
