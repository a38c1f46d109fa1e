package dev.cairn.it.stress;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/// Work on a daemon thread. A task that hangs in a mount ends when the run kills its nodes.
record Task(Thread thread, CompletableFuture<Void> result) {
    interface Work {
        void run() throws Exception;
    }

    interface NumberedWork {
        void run(int nr) throws Exception;
    }

    static Task start(Work work) {
        var result = new CompletableFuture<Void>();
        return new Task(Thread.ofPlatform().name("stress").daemon().start(() -> {
            try {
                work.run();
                result.complete(null);
            } catch (Exception | Error e) {
                result.completeExceptionally(e);
            }
        }), result);
    }

    static List<Task> start(int count, NumberedWork work) {
        var tasks = new ArrayList<Task>();
        for (int i = 0; i < count; i++) {
            int nr = i;
            tasks.add(start(() -> work.run(nr)));
        }
        return tasks;
    }

    void join() {
        result.join();
    }
}
