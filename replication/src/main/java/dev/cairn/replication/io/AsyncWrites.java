package dev.cairn.replication.io;

import dev.cairn.block.DeviceException;
import dev.cairn.block.DeviceLabel.Role;
import dev.cairn.block.DeviceOperation;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/// Runs [ReplicatedWrite]s for which no thread waits. The thread that begins a write takes its first step, and the thread that brings
/// a device's answer takes the next one. Safe for many threads.
public final class AsyncWrites {
    @FunctionalInterface
    public interface Timer {
        /// Returns before the task runs.
        void schedule(long afterNanos, Runnable task);
    }

    private final ChunkIo io;
    private final Role space;
    private final Timer timer;
    /// Guarded by this, like `armed`.
    private final Set<Running> running = new LinkedHashSet<>();
    /// One timeout serves all writes, because nearly all of them end before it.
    private boolean armed;
    private final Runnable mapChanged;

    public AsyncWrites(ChunkIo io, Role space, Timer timer) {
        this.io = io;
        this.space = space;
        this.timer = timer;
        // The listener runs under the map's lock, so the steps go to another thread.
        mapChanged = () -> all().forEach(one -> timer.schedule(0, one::wake));
    }

    /// Returns at once. The result comes on a thread that must not block.
    ///
    /// @param memory has the write's bytes. They must never change, and the caller keeps the memory open until the result
    public CompletableFuture<Void> write(DeviceOperation.Write write, TransferMemory memory) {
        var next = new Running(write, memory);
        synchronized (this) {
            arm();
            running.add(next);
        }
        next.wake();
        return next.result;
    }

    private synchronized List<Running> all() {
        return List.copyOf(running);
    }

    private void arm() {
        if (!armed) {
            timer.schedule(Transfers.ANSWER_NANOS, this::timedOut);
            armed = true;
        }
    }

    private void timedOut() {
        synchronized (this) {
            armed = false;
            if (!running.isEmpty()) {
                arm();
            }
        }
        all().stream().filter(one -> io.nowNanos() - one.dueNanos >= 0).forEach(Running::wake);
    }

    private final class Running implements ChunkIo.Caller {
        private final CompletableFuture<Void> result = new CompletableFuture<>();
        private final ReplicatedWrite write;
        /// Whoever raises it from 0 takes the steps of all. It never returns to 0 after the last step.
        private final AtomicInteger wakes = new AtomicInteger();
        private volatile long dueNanos = io.nowNanos();

        Running(DeviceOperation.Write operation, TransferMemory memory) {
            write = new ReplicatedWrite(io, this, space, operation, memory);
        }

        @Override
        public void wake() {
            int taken = wakes.getAndIncrement() == 0 ? 1 : 0;
            while (taken > 0 && step()) {
                taken = wakes.addAndGet(-taken);
            }
        }

        /// Returns whether the write goes on.
        private boolean step() {
            Runnable tell = () -> result.complete(null);
            try {
                io.chunks().onNextChange(mapChanged);
                long nanos = write.step();
                if (nanos != ChunkIo.Steps.DONE) {
                    dueNanos = io.nowNanos() + nanos;
                    return true;
                }
            } catch (DeviceException | RuntimeException | Error e) {
                tell = () -> result.completeExceptionally(e);
            }
            write.close();
            synchronized (AsyncWrites.this) {
                running.remove(this);
            }
            tell.run();
            return false;
        }
    }
}
