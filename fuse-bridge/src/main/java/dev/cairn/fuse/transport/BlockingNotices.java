package dev.cairn.fuse.transport;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;

/// The notices under way that may wait in the kernel for the reply to a request. No signal ends that wait, so execve(2) would hang.
public final class BlockingNotices {
    private record Notice(long ino, long beganNanos) {}

    private final List<Notice> underWay = new ArrayList<>();
    /// Not null: further notices wait for it.
    private CompletableFuture<Void> reopened;

    long send(long ino, LongSupplier write) {
        var notice = new Notice(ino, System.nanoTime());
        for (var closed = enter(notice); closed != null; closed = enter(notice)) {
            closed.join();
        }
        try {
            return write.getAsLong();
        } finally {
            leave(notice);
        }
    }

    private synchronized CompletableFuture<Void> enter(Notice notice) {
        if (reopened == null) {
            underWay.add(notice);
        }
        return reopened;
    }

    private synchronized void leave(Notice notice) {
        underWay.remove(notice);
    }

    /// The inodes of the notices that have taken this long.
    public synchronized Set<Long> olderThan(Duration age) {
        long nowNanos = System.nanoTime();
        return underWay.stream().filter(notice -> nowNanos - notice.beganNanos >= age.toNanos()).map(Notice::ino)
                .collect(Collectors.toSet());
    }

    /// Holds back further notices, unless one is under way.
    public synchronized boolean close() {
        if (underWay.isEmpty() && reopened == null) {
            reopened = new CompletableFuture<>();
        }
        return reopened != null;
    }

    public synchronized void reopen() {
        if (reopened != null) {
            reopened.complete(null);
        }
        reopened = null;
    }
}
