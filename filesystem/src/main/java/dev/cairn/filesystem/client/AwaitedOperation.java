package dev.cairn.filesystem.client;

import dev.cairn.filesystem.values.Offline;
import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;

/// An operation whose end a caller awaits, by [VolumeClient#perform]. The mount nearly always runs it on the caller's thread, inside
/// `submit`; the wait then allocates nothing. The object can be used again after its end.
@SuppressWarnings("ReferenceEquality") // ENDED is a sentinel.
public class AwaitedOperation extends Operation {
    /// Another thread that is inside the mount runs this operation too, within microseconds. A wake-up across CPUs takes 70.
    private static final long SPIN_NANOS = Runtime.getRuntime().availableProcessors() > 1 ? 30_000 : 0;
    private static final CompletableFuture<Void> ENDED = CompletableFuture.completedFuture(null);

    /// Null while the operation runs and nobody waits.
    private final AtomicReference<CompletableFuture<Void>> waiter = new AtomicReference<>();
    private String name;
    private Hold hold;
    private DataPin pin;
    private Function<? super Tx, ?> attempt;
    private Object result;
    private Offline offline;
    private Errno error;

    /// Says what the operation does when it is next performed.
    public final void prepare(String name, Hold hold, DataPin pin, Function<? super Tx, ?> attempt) {
        this.name = name;
        this.hold = hold;
        this.pin = pin;
        this.attempt = attempt;
        offline = null;
        waiter.set(null);
    }

    @Override
    public final String name() {
        return name;
    }

    @Override
    public final Hold hold() {
        return hold;
    }

    @Override
    public final DataPin pin() {
        return pin;
    }

    @Override
    public void run(Tx tx) {
        try {
            result = attempt.apply(tx);
        } catch (Offline blocks) {
            offline = blocks;
            throw Errno.ENODATA.failure();
        }
    }

    /// What the last attempt has returned.
    protected final Object result() {
        return result;
    }

    /// The blocks for whose lack the operation has failed, or null.
    protected final Offline offline() {
        return offline;
    }

    @Override
    public void done() {
        end(null);
    }

    @Override
    public void failed(Errno errno) {
        end(errno);
    }

    /// @param outcome null for success
    protected void end(Errno outcome) {
        error = outcome;
        var waiting = waiter.getAndSet(ENDED);
        if (waiting != null) {
            waiting.complete(null);
        }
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
