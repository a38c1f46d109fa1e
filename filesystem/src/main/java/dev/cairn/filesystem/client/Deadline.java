package dev.cairn.filesystem.client;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/// A bounded wait whose failure is a message for an operator.
public final class Deadline {
    private Deadline() {}

    /// The work itself goes on after the deadline.
    ///
    /// @param what begins the error
    public static void await(CompletableFuture<?> future, Duration within, Supplier<String> what) throws IOException {
        try {
            future.get(within.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException e) {
            throw new IOException(what.get() + " (" + e.getCause().getMessage() + ")", e.getCause());
        } catch (TimeoutException e) {
            throw new IOException(what.get() + (within.isZero() ? "" : " (not within " + within.toSeconds() + " s)"), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted", e);
        }
    }
}
