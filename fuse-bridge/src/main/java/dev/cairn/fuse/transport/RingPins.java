package dev.cairn.fuse.transport;

import dev.cairn.linux.CpuCalls;
import dev.cairn.util.Worker;
import java.io.File;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Duration;
import org.agrona.collections.IntHashSet;

/// Keeps each ring's thread on the CPU of its queue, and only that thread. A thread begins on the CPUs of the one that starts
/// it, so whatever a ring's thread starts (a worker of some pool) would stay on that one CPU for ever. One look a second lets
/// such threads go everywhere again; it takes some 50 µs.
final class RingPins {
    private static final File THREADS = new File("/proc/self/task");
    /// Threads of rings, of all mounts of this process; guarded by itself, together with their affinity.
    private static final IntHashSet PINNED = new IntHashSet();

    /// Its last look is for what was started since the one before.
    private final Worker worker = new Worker("fuse-pins", Duration.ofSeconds(1), RingPins::look).endingWith(RingPins::look);

    /// The calling thread stays on this CPU from now on. Before it ends it has to [#unpin]: another may get its number.
    ///
    /// @return 0, or minus errno when it may not run there
    static int pin(int cpu) {
        synchronized (PINNED) {
            PINNED.add(CpuCalls.threadId());
            return CpuCalls.pin(cpu);
        }
    }

    static void unpin() {
        synchronized (PINNED) {
            PINNED.remove(CpuCalls.threadId());
        }
    }

    void start() {
        worker.start();
    }

    void stop() {
        worker.close();
    }

    private static void look() {
        try (var arena = Arena.ofConfined()) {
            var everywhere = arena.allocate(CpuCalls.CPU_MASK_BYTES, 8);
            var mask = arena.allocate(CpuCalls.CPU_MASK_BYTES, 8);
            // The process's first thread has what the process was given.
            if (CpuCalls.affinity((int) ProcessHandle.current().pid(), everywhere) < 0 || cpus(everywhere) < 2) return;
            letGo(everywhere, mask);
        }
    }

    private static void letGo(MemorySegment everywhere, MemorySegment mask) {
        var threads = THREADS.list();
        if (threads == null) return;
        for (var name : threads) {
            int thread = Integer.parseInt(name);
            synchronized (PINNED) {
                // One that has ended meanwhile answers ESRCH.
                if (!PINNED.contains(thread) && CpuCalls.affinity(thread, mask) == 0 && cpus(mask) == 1)
                    CpuCalls.setAffinity(thread, everywhere);
            }
        }
    }

    static int cpus(MemorySegment mask) {
        int cpus = 0;
        for (long at = 0; at < mask.byteSize(); at += 8) cpus += Long.bitCount(mask.get(ValueLayout.JAVA_LONG, at));
        return cpus;
    }
}
