package dev.cairn.tier.store;

import static dev.cairn.tier.store.ObjectStore.PART_BYTES;

import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

/// Turns [Contents] into a stream. Several threads read and prepare parts, and the caller's thread takes them in their order.
final class ReadAhead {
    private static final int THREADS = Math.clamp(Runtime.getRuntime().availableProcessors(), 3, 4);
    private static final int ALIGNMENT_BYTES = 4096;

    interface Prepare<T> {
        T of(MemorySegment part) throws IOException;
    }

    interface Take<T> {
        void next(T prepared) throws IOException;
    }

    private ReadAhead() {}

    /// Nobody reads `contents` any more when this returns, so they may be closed then.
    static <T> void run(Contents contents, Waits waits, Prepare<T> prepare, Take<T> take) throws IOException {
        long size = contents.size();
        if (size <= PART_BYTES) {
            try (var arena = Arena.ofConfined()) {
                var part = arena.allocate(size, ALIGNMENT_BYTES);
                contents.read(0, part);
                take.next(prepare.of(part));
            }
            return;
        }
        try (var arena = Arena.ofShared(); var threads = Threads.pool("read-ahead", THREADS)) {
            var buffers = new ArrayDeque<MemorySegment>();
            var coming = new ArrayDeque<Future<T>>();
            try {
                for (long offset = 0; offset < size; offset += PART_BYTES) {
                    long from = offset;
                    long bytes = Math.min(PART_BYTES, size - offset);
                    if (coming.size() == THREADS) {
                        take.next(await(coming.remove()));
                    }
                    var buffer = buffers.size() == THREADS ? buffers.remove() : arena.allocate(bytes, ALIGNMENT_BYTES);
                    buffers.add(buffer);
                    // Offline contents come from the previous copy, which the same outage takes away.
                    coming.add(threads.submit(() -> waits.outlastOutage(() -> from > 0, () -> {
                        contents.read(from, buffer.asSlice(0, bytes));
                        return prepare.of(buffer.asSlice(0, bytes));
                    })));
                }
                while (!coming.isEmpty()) {
                    take.next(await(coming.remove()));
                }
            } finally {
                threads.shutdownNow();
            }
        }
    }

    /// Throws what the other thread has thrown.
    static <T> T await(Future<T> result) throws IOException {
        try {
            return result.get();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("an upload was given up");
        } catch (ExecutionException e) {
            switch (e.getCause()) {
                case IOException failure -> throw failure;
                case RuntimeException failure -> throw failure;
                case Error failure -> throw failure;
                default -> throw new IOException(e.getCause());
            }
        }
    }
}
