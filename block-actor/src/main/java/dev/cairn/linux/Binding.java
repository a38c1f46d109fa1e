package dev.cairn.linux;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.StructLayout;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.VarHandle;

/// Binds functions of the C library. Every handle takes [#errnoMemory] as its first argument; the linker puts errno there.
final class Binding {
    private static final Linker LINKER = Linker.nativeLinker();
    private static final Linker.Option CAPTURE = Linker.Option.captureCallState("errno");
    private static final StructLayout CAPTURED = Linker.Option.captureStateLayout();
    private static final VarHandle ERRNO = CAPTURED.varHandle(MemoryLayout.PathElement.groupElement("errno"));
    /// Reused for all calls of a thread; freed with it.
    private static final ThreadLocal<MemorySegment> MEMORY = ThreadLocal.withInitial(() -> Arena.ofAuto().allocate(CAPTURED));

    private Binding() {}

    static MethodHandle call(String name, MemoryLayout result, MemoryLayout... arguments) {
        return LINKER.downcallHandle(function(name), FunctionDescriptor.of(result, arguments), CAPTURE);
    }

    /// On some machines variadic arguments travel another way than fixed ones.
    ///
    /// @param fixed how many arguments come before them
    static MethodHandle variadic(String name, int fixed, MemoryLayout result, MemoryLayout... arguments) {
        return LINKER.downcallHandle(function(name), FunctionDescriptor.of(result, arguments), CAPTURE, Linker.Option.firstVariadicArg(fixed));
    }

    private static MemorySegment function(String name) {
        return LINKER.defaultLookup().find(name)
                .orElseThrow(() -> new UnsatisfiedLinkError("the C library of this system has no " + name));
    }

    /// Of the calling thread.
    static MemorySegment errnoMemory() {
        return MEMORY.get();
    }

    /// What a call returned, or the negated errno.
    static long answer(long returned, MemorySegment errno) {
        return returned >= 0 ? returned : -(int) ERRNO.get(errno, 0L);
    }

    /// One call of a handle. The arena is for its arguments.
    interface Call {
        long on(MemorySegment errno, Arena arena) throws Throwable;
    }

    /// Makes a call and returns its [#answer]. This allocates, so the calls that move data invoke their handles themselves.
    static int run(String name, Call call) {
        var errno = errnoMemory();
        try (var arena = Arena.ofConfined()) {
            return (int) answer(call.on(errno, arena), errno);
        } catch (Throwable t) {
            throw broken(name, t);
        }
    }

    /// As [#run], and again while a signal interrupts the call.
    static int runRepeating(String name, Call call) {
        while (true) {
            int answer = run(name, call);
            if (answer != -Libc.EINTR) return answer;
        }
    }

    /// As [#run], for callers that cannot go on after a failure.
    static int runOrThrow(String name, Call call) throws IOException {
        int answer = run(name, call);
        if (answer < 0) throw new IOException(name + ": " + Libc.reason(-answer));
        return answer;
    }

    /// invokeExact declares Throwable; the calls themselves throw nothing but errors of the JVM.
    static Error broken(String call, Throwable t) {
        if (t instanceof Error error) return error;
        if (t instanceof RuntimeException exception) throw exception;
        return new AssertionError(call + " threw", t);
    }
}
