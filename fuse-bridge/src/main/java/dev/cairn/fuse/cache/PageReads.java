package dev.cairn.fuse.cache;

import java.time.Duration;
import java.util.Collections;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.locks.LockSupport;

/// The unanswered READs that fill the kernel's page cache.
///
/// When another machine has cut a file, the kernel may ask for pages beyond the end. It pads the short reply with zeros and lowers its
/// size of the file, but only if nothing has touched the inode's attributes since it asked. Otherwise read(2) returns those zeros.
/// So whatever touches the attributes of such a file waits for these READs first.
public final class PageReads {
    /// A READ may wait for a lock that in turn waits for the caller.
    private static final Duration WAIT_MAX = Duration.ofMillis(200);
    private static final long POLL_NANOS = 200_000;

    /// One for each request buffer, so that a READ shares no memory with others.
    public static final class Slot {
        private long offset;
        private volatile long ino;

        public void begin(long file, long at) {
            offset = at;
            ino = file;
        }

        public void end() {
            ino = 0;
        }
    }

    private final Set<Slot> slots = Collections.newSetFromMap(new WeakHashMap<>());

    public synchronized Slot newSlot() {
        var slot = new Slot();
        slots.add(slot);
        return slot;
    }

    /// Whether a READ of the file that starts at or before `lastOffset` is unanswered.
    synchronized boolean pending(long ino, long lastOffset) {
        return slots.stream().anyMatch(slot -> slot.ino == ino && slot.offset <= lastOffset);
    }

    /// Waits until no such READ has been seen for `quiet`. That time covers requests and replies that are still inside the kernel.
    void awaitQuiet(long ino, long lastOffset, Duration quiet) {
        long start = System.nanoTime();
        long seen = start;
        for (long now = start; now - start < WAIT_MAX.toNanos(); now = System.nanoTime()) {
            if (pending(ino, lastOffset)) {
                seen = now;
            } else if (now - seen >= quiet.toNanos()) {
                return;
            }
            LockSupport.parkNanos(POLL_NANOS);
        }
    }
}
