package dev.cairn.fuse.cache;

import dev.cairn.fuse.transport.KernelCache;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ProcFiles;
import dev.cairn.util.Threads;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Takes the bytes of a refused WRITE out of the page cache before the WRITE is answered. The kernel fills its pages before it asks,
/// and keeps them after an error. The same goes for an append that has landed elsewhere than the kernel believes.
///
/// A notice waits for a page that the WRITE itself keeps locked. So another thread sends each notice, and the caller goes on when that
/// thread has finished or sleeps in the kernel. The caller must not be in the way at the file's gate.
public final class RefusedPages {
    private static final Logger LOG = LoggerFactory.getLogger(RefusedPages.class);
    /// For pages that only other calls can have locked.
    private static final Duration UNLOCKED_WITHIN = Duration.ofMillis(200);
    private static final Duration WAIT_MAX = Duration.ofSeconds(2);
    private static final long POLL_NANOS = 100_000;

    private final KernelCache kernelCache;
    private final ExecutorService threads = Threads.pool("cairn-fuse-refused");

    public RefusedPages(KernelCache kernelCache) {
        this.kernelCache = kernelCache;
    }

    /// Drops the pages of a buffered write. Only its last page can be locked, and a locked page has no valid contents.
    public void drop(long ino, long offset, long bytes) {
        long lastPage = (offset + bytes - 1) & -Libc.pageBytes();
        if (offset < lastPage) send(() -> kernelCache.contentsChanged(ino, offset, lastPage - offset), UNLOCKED_WITHIN);
        send(() -> kernelCache.contentsChanged(ino, lastPage, 1), Duration.ZERO);
    }

    /// Restores pages that are being written back. The kernel drops them only after the reply, when msync may have returned already.
    /// So they get the volume's contents first.
    ///
    /// @param stored what the volume has at `offset`; shorter than `bytes` if the rest cannot be read now
    public void restore(long ino, long offset, long bytes, MemorySegment stored) {
        var answered = new AtomicBoolean();
        send(() -> {
            // After the reply a program may store into the pages again.
            for (long at = 0; at < stored.byteSize() && !answered.get(); at += Libc.pageBytes())
                kernelCache.store(ino, offset + at, stored.asSlice(at, Math.min(Libc.pageBytes(), stored.byteSize() - at)));
        }, UNLOCKED_WITHIN);
        answered.set(true);
        send(() -> kernelCache.contentsChanged(ino, offset, bytes), Duration.ZERO);
    }

    /// @param patience how long to wait although the notice sleeps in the kernel
    private void send(Runnable notice, Duration patience) {
        var sender = new AtomicReference<Path>();
        var sent = threads.submit(() -> {
            try {
                sender.set(ownStat());
                notice.run();
            } catch (RuntimeException e) {
                LOG.error("the bytes of a refused write may stay in the page cache", e);
            }
        });
        long start = System.nanoTime();
        for (long waited = 0; !sent.isDone() && waited < WAIT_MAX.toNanos(); waited = System.nanoTime() - start) {
            if (waited >= patience.toNanos() && sleepsInKernel(sender.get())) return;
            LockSupport.parkNanos(POLL_NANOS);
        }
    }

    /// Null without /proc.
    private static Path ownStat() {
        return ProcFiles.link(Path.of("/proc/thread-self")).map(task -> Path.of("/proc/" + task + "/stat")).orElse(null);
    }

    private static boolean sleepsInKernel(Path stat) {
        return stat != null && ProcFiles.text(stat).contains(") D ");
    }

    /// @return false when the kernel is still being told, and needs its descriptor
    public boolean stop(Duration timeout) throws InterruptedException {
        threads.shutdown();
        return threads.awaitTermination(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }
}
