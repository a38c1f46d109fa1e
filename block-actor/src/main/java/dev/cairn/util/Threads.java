package dev.cairn.util;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/// Makes named threads that do not keep the process alive. A loop is a [Worker].
public final class Threads {
    private Threads() {}

    public static Thread start(String name, Runnable task) {
        return Thread.ofPlatform().daemon().name(name).start(task);
    }

    /// Starts a thread for each task.
    public static Executor each(String name) {
        return task -> start(name, task);
    }

    /// Has as many threads as there are tasks, and keeps idle ones for a minute.
    public static ExecutorService pool(String name) {
        return Executors.newCachedThreadPool(factory(name));
    }

    /// Has at most `count` threads, and keeps idle ones for a minute. Further tasks wait in order.
    public static ExecutorService pool(String name, int count) {
        var pool = new ThreadPoolExecutor(count, count, 1, TimeUnit.MINUTES, new LinkedBlockingQueue<>(), factory(name));
        pool.allowCoreThreadTimeOut(true);
        return pool;
    }

    /// Whether the event has come in time, in whatever way.
    public static boolean await(CompletableFuture<?> event, Duration within) {
        try {
            event.get(within.toNanos(), TimeUnit.NANOSECONDS);
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } catch (ExecutionException | TimeoutException e) {
            return event.isDone();
        }
    }

    public static ThreadFactory factory(String name) {
        return Thread.ofPlatform().daemon().name(name + "-", 0).factory();
    }
}
