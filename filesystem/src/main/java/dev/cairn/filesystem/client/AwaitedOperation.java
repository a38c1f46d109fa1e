package dev.cairn.filesystem.client;

import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.Operation;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;

/// An operation whose end a caller awaits, by [VolumeClient#perform]. The mount nearly always runs it on the caller's thread, inside
/// `submit`; the wait then allocates nothing. The object can be used again after its end.
public abstract class AwaitedOperation extends Operation {
    /// Another thread that is inside the mount runs this operation too, within microseconds. A wake-up across CPUs takes 70.
    private static final long SPIN_NANOS = Runtime.getRuntime().availableProcessors() > 1 ? 30_000 : 0;
    private static final CompletableFuture<Void> ENDED = CompletableFuture.completedFuture(null);

    /// Null while the operation runs and nobody waits.
    private final AtomicReference<CompletableFuture<Void>> waiter = new AtomicReference<>();
    private Errno error;

    /// The last thing that [#done] and [#failed] do.
    ///
    /// @param outcome null for success
    protected final void end(Errno outcome) {
        error = outcome;
        var waiting = waiter.getAndSet(ENDED);
        if (waiting != null) {
            waiting.complete(null);
        }
    }

    final void reset() {
        waiter.set(null);
    }

    /// For one caller, once.
    final CompletableFuture<Void> whenEnded() {
        var waiting = new CompletableFuture<Void>();
        return waiter.compareAndSet(null, waiting) ? waiting : ENDED;
    }

    /// Returns the error, or null.
    final Errno await() {
        if (waiter.get() != ENDED && isNonBlocking()) {
            long until = System.nanoTime() + SPIN_NANOS;
            while (waiter.get() != ENDED && System.nanoTime() - until < 0) {
                Thread.onSpinWait();
            }
        }
        if (waiter.get() != ENDED) {
            whenEnded().join();
        }
        return error;
    }
}
