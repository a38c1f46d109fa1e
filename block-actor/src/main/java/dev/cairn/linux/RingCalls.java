package dev.cairn.linux;

import static dev.cairn.linux.Binding.answer;
import static dev.cairn.linux.Binding.broken;
import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.errnoMemory;
import static dev.cairn.linux.Binding.run;
import static dev.cairn.linux.Binding.runOrThrow;
import static dev.cairn.linux.Binding.variadic;
import static dev.cairn.linux.Libc.O_CLOEXEC;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/// io_uring, and what wakes a thread that waits for one.
public final class RingCalls {
    private static final MethodHandle EVENTFD = call("eventfd", JAVA_INT, JAVA_INT, JAVA_INT);
    // syscall(2), because libc has no io_uring; the numbers are the same on every architecture.
    private static final int SYS_IO_URING_SETUP = 425, SYS_IO_URING_ENTER = 426, SYS_IO_URING_REGISTER = 427;
    private static final MethodHandle IO_URING_SETUP = syscall(JAVA_INT, ADDRESS);
    private static final MethodHandle IO_URING_ENTER = syscall(JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS, JAVA_LONG);
    private static final MethodHandle IO_URING_REGISTER = syscall(JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT);

    private RingCalls() {}

    /// @return how many submissions the kernel has taken, or minus errno
    public static int ioUringEnter(int ring, int submit, int complete, int flags) {
        var errno = errnoMemory();
        try {
            return (int) answer((long) IO_URING_ENTER.invokeExact(errno, (long) SYS_IO_URING_ENTER, ring, submit, complete, flags,
                    MemorySegment.NULL, 0L), errno);
        } catch (Throwable t) {
            throw broken("io_uring_enter", t);
        }
    }

    /// @return the ring's descriptor, closed on exec, or minus errno
    public static int ioUringSetup(int entries, MemorySegment params) {
        return run("io_uring_setup", (errno, _) -> (long) IO_URING_SETUP.invokeExact(errno, (long) SYS_IO_URING_SETUP, entries, params));
    }

    /// @param count of what there is at `argument`
    /// @return 0 or positive as the operation says, or minus errno
    public static int ioUringRegister(int ring, int operation, MemorySegment argument, int count) {
        return run("io_uring_register", (errno, _) ->
                (long) IO_URING_REGISTER.invokeExact(errno, (long) SYS_IO_URING_REGISTER, ring, operation, argument, count));
    }

    /// A counter to be waited for, closed on exec.
    public static int eventfd() throws IOException {
        return runOrThrow("eventfd", (errno, _) -> (int) EVENTFD.invokeExact(errno, 0, O_CLOEXEC));
    }

    /// Adds one to what [#eventfd] gave.
    public static void count(int eventfd) {
        try (var arena = Arena.ofConfined()) {
            var one = arena.allocate(8, 8);
            one.set(JAVA_LONG, 0, 1);
            Libc.write(eventfd, one, 8);
        }
    }

    private static MethodHandle syscall(MemoryLayout... arguments) {
        var all = new MemoryLayout[arguments.length + 1];
        all[0] = JAVA_LONG;
        System.arraycopy(arguments, 0, all, 1, arguments.length);
        return variadic("syscall", 1, JAVA_LONG, all);
    }
}
