package dev.cairn.fuse.calls;

import dev.cairn.fuse.transport.Backlog;
import dev.cairn.fuse.transport.ReplyLine;
import dev.cairn.transaction.Errno;
import dev.cairn.transaction.mount.MountEvent;
import dev.cairn.transaction.mount.Submitter;
import dev.cairn.util.Worker;
import java.time.Duration;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Lets a killed program end while its request waits for a server or a device. The kernel keeps such a program until the request is
/// answered.
///
///     open --the caller is killed--> cancelled: EINTR at once; the request begins no further operation
///       '--an operation has changed something, or the request is answered--> closed
///
/// It polls, and does not rely on INTERRUPT: the kernel sends that for the first signal only.
final class KillWatch {
    private static final Logger log = LoggerFactory.getLogger(KillWatch.class);
    private static final Duration INTERVAL = Duration.ofMillis(500);
    private static final long CLOSED = 0, CANCELLED = -1;

    /// The current request of one buffer.
    static final class Watched {
        private final ReplyLine line;
        /// The kernel's number of the request while it is open.
        private final AtomicLong state = new AtomicLong(CLOSED);
        private long unique;
        private int pid;
        /// The number at the last look; only the watch's thread uses it.
        private long seen;

        private Watched(ReplyLine line) {
            this.line = line;
        }

        /// @param caller 0: never cancelled
        void open(long number, int caller) {
            unique = number;
            pid = caller;
            reopen();
        }

        /// After an attempt that has changed nothing.
        void reopen() {
            state.setRelease(unique);
        }

        /// Before a change that the kernel has to hear of.
        ///
        /// @return whether it was open
        boolean close() {
            return state.compareAndSet(unique, CLOSED);
        }

        boolean isCancelled() {
            return state.get() == CANCELLED;
        }

        /// @return whether it was cancelled
        boolean end() {
            return state.getAndSet(CLOSED) == CANCELLED;
        }
    }

    private final Set<Watched> requests = Collections.synchronizedSet(Collections.newSetFromMap(new WeakHashMap<>()));
    private boolean paused;
    private final Submitter submitter;
    private final Backlog backlog;
    private final Worker worker = new Worker("fuse-kills", INTERVAL, this::look);

    KillWatch(Submitter submitter, Backlog backlog) {
        this.backlog = backlog;
        this.submitter = submitter;
        worker.start();
    }

    Watched watch(ReplyLine line) {
        var request = new Watched(line);
        requests.add(request);
        return request;
    }

    /// A request that is handed to a successor must not be answered here too.
    synchronized void setPaused(boolean paused) {
        this.paused = paused;
    }

    private synchronized void look() {
        if (paused) return;
        for (var request : requests.toArray(new Watched[0])) {
            long unique = request.state.get();
            if (unique == CLOSED || unique == CANCELLED) continue;
            if (unique == request.seen && Program.isKilled(request.pid) && request.state.compareAndSet(unique, CANCELLED)) {
                try {
                    // First: once answered, the program closes its files, and its unlock must follow the lock that it waited for.
                    submitter.submit(new MountEvent.Cancel(unique));
                    backlog.endWait(unique);
                    request.line.failEarly(unique, Errno.EINTR);
                } catch (RuntimeException e) {
                    log.error("the request of killed process {} could not be ended", request.pid, e);
                }
            }
            request.seen = unique;
        }
    }

    /// @return false when it may still use the connection
    boolean stop(Duration timeout) {
        return worker.close(timeout);
    }
}
