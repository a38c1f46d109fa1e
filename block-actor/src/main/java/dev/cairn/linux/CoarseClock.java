package dev.cairn.linux;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.time.Instant;
import org.jspecify.annotations.NullMarked;

/// The clock from which Linux's own file systems take their timestamps. It ticks every 1 to 10 ms.
@NullMarked
public final class CoarseClock {
    private static final int CLOCK_REALTIME_COARSE = 5;
    private static final MethodHandle CLOCK_GETTIME = Binding.call("clock_gettime", JAVA_INT, JAVA_INT, ADDRESS);
    private static final ThreadLocal<MemorySegment> TIMESPEC = ThreadLocal.withInitial(() -> Arena.ofAuto().allocate(JAVA_LONG, 2));

    private CoarseClock() {}

    /// A system without that clock gets the exact time.
    public static Instant now() {
        var time = TIMESPEC.get();
        int answer = Binding.run("clock_gettime", (errno, _) -> (int) CLOCK_GETTIME.invokeExact(errno, CLOCK_REALTIME_COARSE, time));
        return answer < 0 ? Instant.now() : Instant.ofEpochSecond(time.getAtIndex(JAVA_LONG, 0), time.getAtIndex(JAVA_LONG, 1));
    }
}
