package dev.cairn.fuse.cache;

import dev.cairn.linux.Libc;
import java.util.ArrayList;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/// Has the kernel write back what programs have stored through mappings, for a snapshot. FUSE's only means is to drop the pages.
///
/// Dropping waits for a locked page, and a buffered write that the snapshot has paused may have one. So the pages of such a write are
/// left out. A file has at most one buffered write at a time, since the kernel holds the inode's lock for it.
public final class MappedFiles {
    /// A slow file does not hold up the files after it for longer than this.
    private static final long NEXT_FILE_AFTER_MILLIS = 100;

    /// Drops pages as [dev.cairn.fuse.transport.KernelCache#contentsChanged] does.
    @FunctionalInterface
    public interface Pages {
        void drop(long ino, long offset, long bytes);
    }

    private record Range(long start, long end) {}

    private final Pages pages;
    private final Executor threads;
    /// By inode, the pages of its paused write. A future is incomplete while only a write-back waits for it.
    private final Map<Long, CompletableFuture<Range>> pausedWrites = new ConcurrentHashMap<>();

    MappedFiles(Pages pages, Executor threads) {
        this.pages = pages;
        this.threads = threads;
    }

    public void writePaused(long ino, long offset, long bytes) {
        long page = Libc.pageBytes();
        var range = new Range(offset / page * page, Math.ceilDiv(offset + bytes, page) * page);
        pausedWrites.compute(ino, (_, awaited) -> {
            var paused = awaited == null ? new CompletableFuture<Range>() : awaited;
            paused.complete(range);
            return paused;
        });
    }

    public void writeResumed(long ino) {
        pausedWrites.computeIfPresent(ino, (_, paused) -> paused.isDone() ? null : paused);
    }

    /// Returns when the files have been written back.
    void writeBack(long[] inos) {
        var slow = new ArrayList<CompletableFuture<?>>();
        for (long ino : inos) {
            var written = writeBack(ino);
            written.copy().completeOnTimeout(null, NEXT_FILE_AFTER_MILLIS, TimeUnit.MILLISECONDS).join();
            slow.add(written);
        }
        slow.forEach(CompletableFuture::join);
    }

    private CompletableFuture<Void> writeBack(long ino) {
        var paused = pausedWrites.computeIfAbsent(ino, _ -> new CompletableFuture<>());
        var written = paused.thenAcceptAsync(range -> dropAround(ino, range), threads);
        if (!paused.isDone()) {
            threads.execute(() -> {
                pages.drop(ino, 0, 0);
                written.complete(null);
                pausedWrites.computeIfPresent(ino, (_, awaited) -> awaited.isDone() ? awaited : null);
            });
        }
        return written;
    }

    private void dropAround(long ino, Range range) {
        if (range.start > 0) {
            pages.drop(ino, 0, range.start);
        }
        pages.drop(ino, range.end, 0);
    }
}
