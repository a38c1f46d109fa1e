package dev.cairn.fuse.activity;

import dev.cairn.proto.CallCounts;
import dev.cairn.proto.Caller;
import dev.cairn.proto.MountActivity;
import dev.cairn.transaction.ActivityLimits;
import java.time.Duration;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntFunction;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Counts the kernel's requests by user and program, while somebody looks. Its tables have fixed bounds, and are empty otherwise.
/// Safe for all threads.
@NullMarked
public final class CallCounter {
    static final int THREADS_MAX = 1024;
    static final int PROGRAMS_MAX = 1024;
    /// Two viewers who ask at nearly the same time get the same window.
    private static final Duration WINDOW_MIN = Duration.ofMillis(500);
    /// For the order of rows: moving so many bytes weighs as much as a call.
    private static final int BYTES_PER_CALL = 16 << 10;

    /// A server such as smbd changes the user of a thread.
    private record ThreadKey(int tid, int uid) {}

    private static final class Tally {
        final CallCounts.Builder counts = CallCounts.newBuilder();
        Caller caller = Caller.getDefaultInstance();
        /// Of the busiest thread that has been added to a program's tally.
        double callerLoad;
    }

    private final IntFunction<Caller> identify;
    private final LongSupplier nanos;
    private volatile boolean on;

    // Guarded by this.
    private final Map<ThreadKey, Tally> threads = new HashMap<>();
    /// By the caller without its pid.
    private final Map<Caller, Tally> programs = new HashMap<>();
    private final CallCounts.Builder total = CallCounts.newBuilder();
    private MountActivity lastWindow = MountActivity.getDefaultInstance();
    private long beganNanos;
    private long untilNanos;

    /// @param identify finds the process of a thread
    CallCounter(IntFunction<Caller> identify, LongSupplier nanos) {
        this.identify = identify;
        this.nanos = nanos;
    }

    /// Orders rows of counts, or of rates.
    public static double load(double calls, double bytes) {
        return calls + bytes / BYTES_PER_CALL;
    }

    private static double load(Tally tally) {
        return load((double) tally.counts.getCalls(), (double) (tally.counts.getReadBytes() + tally.counts.getWrittenBytes()));
    }

    /// This is all that a call costs while nobody looks.
    public boolean isOn() {
        return on;
    }

    public synchronized void count(int tid, int uid, long readBytes, long writtenBytes) {
        if (!isWanted()) {
            return;
        }
        if (threads.size() == THREADS_MAX) {
            foldThreads();
        }
        var tally = threads.computeIfAbsent(new ThreadKey(tid, uid), _ -> new Tally());
        add(tally.counts, 1, readBytes, writtenBytes);
        add(total, 1, readBytes, writtenBytes);
        // A shell's child opens its output before it becomes the program, so the name is read again, but ever more rarely.
        if (Long.bitCount(tally.counts.getCalls()) == 1) {
            tally.caller = tally.caller.toBuilder().mergeFrom(identify.apply(tid)).setUid(uid).build();
        }
    }

    private static void add(CallCounts.Builder sum, long calls, long readBytes, long writtenBytes) {
        sum.setCalls(sum.getCalls() + calls).setReadBytes(sum.getReadBytes() + readBytes)
                .setWrittenBytes(sum.getWrittenBytes() + writtenBytes);
    }

    private boolean isWanted() {
        if (on && nanos.getAsLong() - untilNanos > 0) {
            on = false;
            beginWindow();
            lastWindow = MountActivity.getDefaultInstance();
        }
        return on;
    }

    private void beginWindow() {
        threads.clear();
        programs.clear();
        total.clear();
        beganNanos = nanos.getAsLong();
    }

    private void foldThreads() {
        for (var thread : threads.values()) {
            var program = programs.computeIfAbsent(thread.caller.toBuilder().clearPid().build(), _ -> new Tally());
            add(program.counts, thread.counts.getCalls(), thread.counts.getReadBytes(), thread.counts.getWrittenBytes());
            if (load(thread) > program.callerLoad) {
                program.caller = thread.caller;
                program.callerLoad = load(thread);
            }
        }
        threads.clear();
        programs.values().retainAll(busiest(PROGRAMS_MAX).collect(Collectors.toSet()));
    }

    private Stream<Tally> busiest(int count) {
        return programs.values().stream().sorted(Comparator.comparingDouble((Tally tally) -> -load(tally))).limit(count);
    }

    /// Returns the counts since the last look, and goes on counting for at least this time.
    synchronized MountActivity look(Duration countFor) {
        long nowNanos = nanos.getAsLong();
        if (!isWanted()) {
            beginWindow();
            untilNanos = nowNanos;
            on = true;
        } else if (nowNanos - beganNanos >= WINDOW_MIN.toNanos()) {
            foldThreads();
            var window = MountActivity.newBuilder().setTotal(total);
            busiest(ActivityLimits.ROWS_MAX).forEach(tally -> window.addProgramsBuilder().setCaller(tally.caller).setCounts(tally.counts));
            lastWindow = window.setWindowMillis((int) Duration.ofNanos(nowNanos - beganNanos).toMillis()).build();
            beginWindow();
        }
        untilNanos = nowNanos + Math.max(countFor.toNanos(), untilNanos - nowNanos);
        return lastWindow;
    }

    synchronized int rows() {
        return threads.size() + programs.size();
    }
}
