package dev.cairn.fuse.cache;

import dev.cairn.linux.Libc;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.LongPredicate;
import java.util.stream.Stream;

/// Has the kernel write back what programs have stored through mappings, for a snapshot. FUSE's only means is to drop the pages.
///
/// Dropping waits for a locked page. A read that waits for an archive has locked pages, and a buffered write that the snapshot has
/// paused may have locked its last one. Such a page has no valid contents, so nothing is stored in it and it is left out. A file has at
/// most one buffered write at a time, since the kernel holds the inode's lock for it.
public final class MappedFiles {
    /// A slow file does not hold up the files after it for longer than this.
    private static final long NEXT_FILE_AFTER_MILLIS = 100;
    /// The kernel starts the write-back of a dirty page at once. A page for which it starts none is locked.
    private static final long WRITE_BACK_STARTS_WITHIN_MILLIS = 250;
    /// From when the kernel fills a write's pages until the node has the request.
    private static final Duration REQUEST_ARRIVES_WITHIN = Duration.ofSeconds(1);

    /// Drops pages as [dev.cairn.fuse.transport.KernelCache#contentsChanged] does.
    @FunctionalInterface
    public interface Pages {
        void drop(long ino, long offset, long bytes);
    }

    private final Pages pages;
    private final Executor threads;
    /// By inode, the pages of its paused write. A future is incomplete while only a write-back waits for it.
    private final Map<Long, CompletableFuture<PageRange>> pausedWrites = new ConcurrentHashMap<>();
    /// By inode, the pages of its waiting reads. The lists are immutable.
    private final Map<Long, List<PageRange>> waitingReads = new ConcurrentHashMap<>();
    /// By inode, whether a write-back has come since the drop of the paused write's last page began.
    private final Map<Long, Boolean> lastPageWrittenBack = new ConcurrentHashMap<>();
    /// By inode, when the last drop ended. It is empty while the pages are being dropped.
    private final Map<Long, OptionalLong> droppedAtNanos = new ConcurrentHashMap<>();
    /// The same for all files; null if they were never dropped.
    private volatile OptionalLong allDroppedAtNanos;

    MappedFiles(Pages pages, Executor threads) {
        this.pages = pages;
        this.threads = threads;
    }

    /// A READ keeps these pages locked while it waits for an archive. Run the result when that has ended.
    public Runnable readWaits(long ino, long offset, long bytes) {
        PageRange range = PageRange.of(offset, bytes);
        waitingReads.merge(ino, List.of(range), (some, more) -> Stream.concat(some.stream(), more.stream()).toList());
        return () -> waitingReads.computeIfPresent(ino, (_, ranges) -> {
            var rest = new ArrayList<>(ranges);
            rest.remove(range);
            return rest.isEmpty() ? null : List.copyOf(rest);
        });
    }

    public void writeBackCame(long ino) {
        lastPageWrittenBack.replace(ino, true);
    }

    /// Whether the pages of a buffered write may have been dropped before its bytes were on the volume. A reader may then have
    /// cached the old bytes again.
    public boolean droppedDuringWrite(long ino, long beganNanos) {
        return isAround(allDroppedAtNanos, beganNanos) || (!droppedAtNanos.isEmpty() && isAround(droppedAtNanos.get(ino), beganNanos));
    }

    private static boolean isAround(OptionalLong at, long beganNanos) {
        return at != null && (at.isEmpty() || beganNanos - at.getAsLong() < REQUEST_ARRIVES_WITHIN.toNanos());
    }

    public void writePaused(long ino, long offset, long bytes) {
        PageRange range = PageRange.of(offset, bytes);
        pausedWrites.compute(ino, (_, awaited) -> {
            var paused = awaited == null ? new CompletableFuture<PageRange>() : awaited;
            paused.complete(range);
            return paused;
        });
    }

    public void writeResumed(long ino) {
        pausedWrites.computeIfPresent(ino, (_, paused) -> paused.isDone() ? null : paused);
    }

    /// Returns when the files have been written back.
    void writeBack(long[] inos) {
        // A write that has waited for longer than this was waiting for a lock or a lease, whose loss drops the pages anyway.
        droppedAtNanos.values().removeIf(at -> at.isPresent() && System.nanoTime() - at.getAsLong() > Duration.ofMinutes(1).toNanos());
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
                drop(ino, 0, Long.MAX_VALUE);
                written.complete(null);
                pausedWrites.computeIfPresent(ino, (_, awaited) -> awaited.isDone() ? awaited : null);
            });
        }
        return written;
    }

    private void dropAround(long ino, PageRange write) {
        long lastPage = write.end() - Libc.pageBytes();
        drop(ino, 0, lastPage);
        drop(ino, write.end(), Long.MAX_VALUE);
        lastPageWrittenBack.put(ino, false);
        var dropped = CompletableFuture.runAsync(() -> drop(ino, lastPage, write.end()), threads);
        dropped.copy().completeOnTimeout(null, WRITE_BACK_STARTS_WITHIN_MILLIS, TimeUnit.MILLISECONDS).join();
        if (Boolean.TRUE.equals(lastPageWrittenBack.remove(ino))) {
            dropped.join();
        }
    }

    /// Drops a range but for the pages of waiting reads.
    private void drop(long ino, long start, long end) {
        droppedAtNanos.put(ino, OptionalLong.empty());
        new PageRange(start, end).dropExcept(waitingReads.getOrDefault(ino, List.of()), ino, pages);
        droppedAtNanos.put(ino, OptionalLong.of(System.nanoTime()));
    }

    List<PageRange> waitingReads(long ino) {
        return waitingReads.getOrDefault(ino, List.of());
    }

    /// A restart has dropped the pages of every file.
    public void allDropped() {
        allDroppedAtNanos = OptionalLong.of(System.nanoTime());
    }

    /// Drops a whole file while it may be written. It remembers that only for a file with readers, because a restart drops millions.
    void dropWhileServing(long ino, LongPredicate hasReaders) {
        drop(ino, 0, Long.MAX_VALUE);
        if (!hasReaders.test(ino)) {
            droppedAtNanos.remove(ino);
        }
    }
}
