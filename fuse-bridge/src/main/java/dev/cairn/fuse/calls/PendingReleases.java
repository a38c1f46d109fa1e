package dev.cairn.fuse.calls;

import dev.cairn.fuse.cache.FileHandles;
import dev.cairn.fuse.transport.Backlog;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import org.jspecify.annotations.NullMarked;

/// Waits for the RELEASE requests that end the locks of closed files. close(2) returns as soon as the kernel has queued its RELEASE, so
/// the next program could otherwise be refused a lock that nobody holds.
@NullMarked
public final class PendingReleases {
    private static final Duration LOOK_AGAIN = Duration.ofNanos(200_000);
    /// Only a mount whose background requests are congested needs so long.
    private static final Poll WITH_COUNT = new Poll(Duration.ofSeconds(2), LOOK_AGAIN);
    /// Without the kernel's count, the whole time passes whenever the file is still open.
    private static final Poll WITHOUT_COUNT = new Poll(Duration.ofMillis(250), LOOK_AGAIN);
    /// A whole read-ahead crosses a slow link in this time.
    private static final Poll READS = new Poll(Duration.ofSeconds(60), Duration.ofMillis(1));

    /// The handle of each READ that waits in the node, by the number of its request.
    private final Map<Long, Long> reads = new ConcurrentHashMap<>();
    private final LockOwners owners;
    private final FileHandles handles;
    private final Backlog backlog;
    private final Executor threads = Threads.pool("cairn-fuse-releases");

    PendingReleases(LockOwners owners, FileHandles handles, Backlog backlog) {
        this.owners = owners;
        this.handles = handles;
        this.backlog = backlog;
    }

    /// Runs `then` on another thread, when the unlocks for all earlier closes of the file have been submitted.
    public void await(long ino, Runnable then) {
        threads.execute(() -> {
            if (mayBeClosed(ino)) {
                // Each request of a read-ahead holds the open file, so the kernel makes the RELEASE only after the last reply.
                awaitBacklog(ino);
                var closed = possiblyClosed(ino);
                var earlier = reads.entrySet().stream().filter(read -> closed.contains(read.getValue())).map(Map.Entry::getKey).toList();
                READS.until(() -> earlier.stream().noneMatch(reads::containsKey));
                if (backlog.isKnown() || !earlier.isEmpty()) {
                    awaitBacklog(ino);
                }
            }
            then.run();
        });
    }

    private void awaitBacklog(long ino) {
        var barrier = backlog.barrier();
        (backlog.isKnown() ? WITH_COUNT : WITHOUT_COUNT).until(() -> barrier.getAsBoolean() || !mayBeClosed(ino));
    }

    /// A READ for the page cache is about to leave the backlog without its reply.
    void readWaits(long request, long handle) {
        reads.put(request, handle);
    }

    void forgetRead(long request) {
        reads.remove(request);
    }

    private boolean mayBeClosed(long ino) {
        return !possiblyClosed(ino).isEmpty();
    }

    /// A release submits its unlocks inside the monitor, so they precede whatever follows this.
    private List<Long> possiblyClosed(long ino) {
        synchronized (owners) {
            return owners.handles(ino).stream().filter(handles::mayBeClosed).toList();
        }
    }
}
