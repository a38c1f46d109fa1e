package dev.cairn.fuse.cache;

import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;

/// The replies to READDIRPLUS whose names the kernel may not have cached yet. No invalidation reaches such a name, and only a later
/// request of the same descriptor or thread shows that the kernel has read the whole reply.
public final class ListingReplies {
    private static final class Reply {
        final long dir;
        final int thread;
        final CompletableFuture<Void> read = new CompletableFuture<>();
        boolean isTaken;

        Reply(long dir, int thread) {
            this.dir = dir;
            this.thread = thread;
        }
    }

    /// By file handle.
    private final Map<Long, Reply> unread = new ConcurrentHashMap<>();

    /// Runs on the mount's thread, while the listing has its locks.
    public void sent(long handle, long dir, int thread) {
        unread.put(handle, new Reply(dir, thread));
    }

    /// The descriptor has made its next request, or was closed.
    public void read(long handle) {
        var reply = unread.remove(handle);
        if (reply != null) {
            reply.read.complete(null);
        }
    }

    /// The thread waits in another call, as `ls -l` does between two parts of a listing.
    ///
    /// @param thread 0 if the node cannot see it
    public void threadWaits(int thread) {
        unread.forEach((handle, reply) -> {
            if (thread != 0 && reply.thread == thread && unread.remove(handle, reply)) {
                reply.read.complete(null);
            }
        });
    }

    /// Completes when the kernel has read the replies about the directories from `first` to `last`, both included. Each reply counts for
    /// one call, because a program may pause for long. Runs on the mount's thread.
    CompletableFuture<Void> take(long first, long last) {
        var all = CompletableFuture.<Void>completedFuture(null);
        for (var reply : unread.values()) {
            if (!reply.isTaken && reply.dir >= first && reply.dir <= last) {
                reply.isTaken = true;
                all = CompletableFuture.allOf(all, reply.read);
            }
        }
        return all;
    }
}
