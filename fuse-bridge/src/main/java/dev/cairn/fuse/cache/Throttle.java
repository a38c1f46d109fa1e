package dev.cairn.fuse.cache;

import dev.cairn.transaction.mount.Operation;
import java.util.ArrayDeque;
import java.util.concurrent.Executor;

/// Limits how many background operations are under way. Each one holds the blocks that it has fetched until it ends.
final class Throttle {
    private static final int RUNNING_MAX = 8;

    private final Submitter submitter;
    private final Executor background;
    private final ArrayDeque<Operation> waiting = new ArrayDeque<>();
    private int running;

    Throttle(Submitter submitter, Executor background) {
        this.submitter = submitter;
        this.background = background;
    }

    /// The operation calls [#ended] once.
    void submit(Operation operation) {
        synchronized (this) {
            if (running == RUNNING_MAX) {
                waiting.add(operation);
                return;
            }
            running++;
        }
        submitter.submit(operation);
    }

    synchronized void ended() {
        var next = waiting.poll();
        if (next == null) {
            running--;
        } else {
            background.execute(() -> submitter.submit(next));
        }
    }
}
