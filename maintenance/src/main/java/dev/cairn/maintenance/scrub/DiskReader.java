package dev.cairn.maintenance.scrub;

import java.util.ArrayDeque;
import java.util.concurrent.Executor;
import org.jspecify.annotations.NullMarked;

/// Orders the reads of all sweeps at one disk. A sweep that hashes a striped file has more to read than the others, and its own disk
/// rests while it waits here. So its reads go first.
@NullMarked
final class DiskReader {
    private final Executor thread;
    private final ArrayDeque<Runnable> forDigests = new ArrayDeque<>();
    private final ArrayDeque<Runnable> others = new ArrayDeque<>();

    DiskReader(Executor thread) {
        this.thread = thread;
    }

    void submit(Runnable read, boolean forDigest) {
        synchronized (this) {
            (forDigest ? forDigests : others).add(read);
        }
        thread.execute(() -> next().run());
    }

    private synchronized Runnable next() {
        return (forDigests.isEmpty() ? others : forDigests).remove();
    }
}
