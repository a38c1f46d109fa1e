package dev.cairn.transaction.mount;

import dev.cairn.transaction.DataPin;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.Tx;
import dev.cairn.transaction.mount.Operation.Hold;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Function;

/// Gives work to a mount. Usually the mount runs on the calling thread, so that the work has ended
/// when `submit` returns; it may also end later, on any other thread.
@FunctionalInterface
public interface Submitter {
    void submit(MountEvent event);

    /// Submits an operation. The future fails with [Errno.Failure], and its dependents must not wait.
    ///
    /// @param pin see [Operation#pin]
    default <T> CompletableFuture<T> start(String name, Operation.Hold hold, DataPin pin, Function<Tx, T> attempt) {
        var outcome = new CompletableFuture<T>();
        submit(new Operation() {
            private T result;

            @Override
            public String name() {
                return name;
            }

            @Override
            public Hold hold() {
                return hold;
            }

            @Override
            public DataPin pin() {
                return pin;
            }

            @Override
            public void run(Tx tx) {
                result = attempt.apply(tx);
            }

            @Override
            public void done() {
                outcome.complete(result);
            }

            @Override
            public void failed(Errno errno) {
                outcome.completeExceptionally(errno.failure());
            }
        });
        return outcome;
    }

    /// Runs an operation and waits for its end. Throws [Errno.Failure].
    default <T> T run(String name, Operation.Hold hold, DataPin pin, Function<Tx, T> attempt) {
        try {
            return start(name, hold, pin, attempt).join();
        } catch (CompletionException e) {
            throw (Errno.Failure) e.getCause();
        }
    }

    /// Commits all changes so far. The result is null, or the error.
    default CompletableFuture<Errno> commit() {
        var committed = new CompletableFuture<Errno>();
        submit(new MountEvent.Commit(committed::complete));
        return committed;
    }
}
