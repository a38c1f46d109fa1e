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
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Runs another program to its end. A node must not use ProcessBuilder: its helper program refuses to work once the JDK has been
/// updated, and its alternative, fork(2), is unsafe beside direct I/O.
@NullMarked
public final class ChildProcess {
    private static final MethodHandle MEMFD_CREATE = call("memfd_create", JAVA_INT, ADDRESS, JAVA_INT);
    private static final int MFD_CLOEXEC = 1;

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

    private ChildProcess() {}

    /// Looks on the path, and among the system's tools, which the path of a user or of cron lacks.
    public static Optional<Path> find(String program) {
        return Stream.of((System.getenv().getOrDefault("PATH", "") + ":/usr/sbin:/usr/bin:/sbin:/bin").split(":"))
                .filter(dir -> dir.startsWith("/")).map(dir -> Path.of(dir).resolve(program)).filter(Files::isExecutable).findFirst();
    }

    public static Result run(List<String> command, Duration within) throws IOException {
        return run(command, System.getenv(), within);
    }

    /// The program inherits no descriptor, and cannot speak to systemd in this service's name.
    public static Result run(List<String> command, Map<String, String> environment, Duration within) throws IOException {
        var program = find(command.getFirst()).orElseThrow(() -> new IOException(command.getFirst() + " is not installed"));
        var variables = environment.entrySet().stream().filter(entry -> !entry.getKey().equals("NOTIFY_SOCKET"))
                .map(entry -> entry.getKey() + "=" + entry.getValue()).toArray(String[]::new);
        // A file in memory needs no reader, and no room on the system disk.
        int output = Binding.run("memfd_create",
                (errno, arena) -> (int) MEMFD_CREATE.invokeExact(errno, arena.allocateFrom("output"), MFD_CLOEXEC));
        int input = Libc.open("/dev/null", Libc.O_RDONLY | Libc.O_CLOEXEC);
        try {
            int pid = Math.min(input, output) < 0 ? Math.min(input, output) : MountCalls.spawn(program.toString(),
                    command.toArray(String[]::new), variables, Map.of(0, input, 1, output, 2, output), ProcessCalls.descriptors());
            if (pid < 0) {
                throw new IOException("cannot run %s: %s".formatted(program, Libc.reason(-pid)));
            }
            var code = await(pid, within);
            var said = new String(Files.readAllBytes(Path.of("/proc/self/fd/" + output)), StandardCharsets.UTF_8);
            return new Result(code.orElse(-1), said, code.isEmpty());
        } finally {
            Libc.close(input);
            Libc.close(output);
        }
    }

    /// Another thread waits, because no signal ends a program that hangs on a disk.
    private static OptionalInt await(int pid, Duration within) {
        var process = ProcessHandle.of(pid);
        var code = CompletableFuture.supplyAsync(() -> OptionalInt.of(MountCalls.waitFor(pid)),
                        Thread.ofPlatform().daemon().name("cairn-child")::start)
                .completeOnTimeout(OptionalInt.empty(), within.toMillis(), TimeUnit.MILLISECONDS).join();
        if (code.isEmpty()) {
            Stream.concat(process.stream(), process.stream().flatMap(ProcessHandle::descendants)).toList()
                    .forEach(ProcessHandle::destroyForcibly);
        }
        return code;
    }
}
