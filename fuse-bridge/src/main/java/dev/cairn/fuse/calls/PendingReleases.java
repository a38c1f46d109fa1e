package dev.cairn.fuse.calls;

import dev.cairn.fuse.cache.FileHandles;
import dev.cairn.fuse.transport.Backlog;
import dev.cairn.util.Poll;
import dev.cairn.util.Threads;
import java.time.Duration;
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
                var barrier = backlog.barrier();
                (backlog.isKnown() ? WITH_COUNT : WITHOUT_COUNT).until(() -> barrier.getAsBoolean() || !mayBeClosed(ino));
            }
            then.run();
        });
    }

    /// A release submits its unlocks inside the monitor, so they precede whatever follows this.
    private boolean mayBeClosed(long ino) {
        synchronized (owners) {
            return owners.handles(ino).stream().anyMatch(handles::mayBeClosed);
        }
    }
}
