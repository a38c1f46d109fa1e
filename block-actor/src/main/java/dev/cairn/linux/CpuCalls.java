package dev.cairn.linux;

import static dev.cairn.linux.Binding.call;
import static dev.cairn.linux.Binding.run;
import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/// Which CPUs a thread may run on.
public final class CpuCalls {
    private static final MethodHandle SCHED_SETAFFINITY = call("sched_setaffinity", JAVA_INT, JAVA_INT, JAVA_LONG, ADDRESS);
    private static final MethodHandle SCHED_GETAFFINITY = call("sched_getaffinity", JAVA_INT, JAVA_INT, JAVA_LONG, ADDRESS);
    // glibc exports gettid only since 2.30.
    private static final long SYS_GETTID = Architecture.choose(186, 178);
    private static final MethodHandle GETTID = Binding.variadic("syscall", 1, JAVA_LONG, JAVA_LONG);

    private CpuCalls() {}

    /// As many CPUs as a mask can name here: the kernel's own limit.
    public static final int CPU_MASK_BYTES = 1024;

    /// Keeps the calling thread on one CPU.
    ///
    /// @return 0 or minus errno; EINVAL when it may not run there
    public static int pin(int cpu) {
        try (var arena = Arena.ofConfined()) {
            var mask = arena.allocate(CPU_MASK_BYTES, 8);
            mask.set(JAVA_BYTE, cpu / 8, (byte) (1 << cpu % 8));
            return setAffinity(0, mask);
        }
    }

    /// @param thread 0: the calling one
    /// @return 0 or minus errno
    public static int setAffinity(int thread, MemorySegment mask) {
        return run("sched_setaffinity", (errno, _) -> (int) SCHED_SETAFFINITY.invokeExact(errno, thread, mask.byteSize(), mask));
    }

    /// Where a thread may run.
    ///
    /// @return 0 or minus errno
    public static int affinity(int thread, MemorySegment mask) {
        return run("sched_getaffinity", (errno, _) -> (int) SCHED_GETAFFINITY.invokeExact(errno, thread, mask.byteSize(), mask));
    }

    public static int threadId() {
        return run("gettid", (errno, _) -> (long) GETTID.invokeExact(errno, SYS_GETTID));
    }
}
