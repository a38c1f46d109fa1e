package dev.cairn.trees.tree;

import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Runs a producer on its own thread, a bounded number of results ahead of the consumer. Results keep their order.
@NullMarked
public final class Pipeline<T> implements Sequence<T>, AutoCloseable {
    public interface Producer<T> {
        void run(Pipeline<T> into) throws IOException;
    }

    private final BlockingQueue<Future<T>> queue;
    private final Future<T> end = new CompletableFuture<>();
    private final Thread thread;

    public Pipeline(String name, int aheadMax, Producer<T> producer) {
        queue = new ArrayBlockingQueue<>(aheadMax);
        thread = Threads.start(name, () -> produce(producer));
    }

    private void produce(Producer<T> producer) {
        var last = end;
        try {
            producer.run(this);
        } catch (IOException | RuntimeException | Error e) {
            last = CompletableFuture.failedFuture(e);
        }
        try {
            queue.put(last);
        } catch (InterruptedException _) {
            queue.clear();    // the consumer has gone
        }
    }

    public void add(T result) throws IOException {
        addLater(CompletableFuture.completedFuture(result));
    }

    public void addLater(Future<T> result) throws IOException {
        try {
            queue.put(result);
        } catch (InterruptedException _) {
            throw interrupted();
        }
    }

    /// Whether [#next] has a result without waiting.
    public boolean isReady() {
        var first = queue.peek();
        return first != null && first.isDone();
    }

    /// Throws the producer's failure in its turn.
    @Override
    @SuppressWarnings("ReferenceEquality") // The end is a sentinel.
    public @Nullable T next() throws IOException {
        try {
            var result = queue.take();
            return result == end ? null : result.get();
        } catch (InterruptedException _) {
            throw interrupted();
        } catch (ExecutionException e) {
            switch (e.getCause()) {
                case IOException failure -> throw failure;
                case Error error -> throw error;
                case null, default -> throw new IllegalStateException(e.getCause());
            }
        }
    }

    private static IOException interrupted() {
        Thread.currentThread().interrupt();
        return new InterruptedIOException("interrupted");
    }

    /// Waits for the producer, which may be using the consumer's descriptors. First close any stream on which the producer can block.
    @Override
    public void close() throws IOException {
        thread.interrupt();
        try {
            thread.join();
        } catch (InterruptedException _) {
            throw interrupted();
        }
    }
}
