package dev.cairn.node.cli;

import dev.cairn.util.Threads;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;

/// Says on standard error what is being waited for, so that nobody wonders: a person after a second, a script's log after ten.
public record Progress(PrintStream err, String command) {
    private static final Duration LOOK_AGAIN = Duration.ofMillis(20), RENEW = Duration.ofMillis(200), REPEAT = Duration.ofSeconds(10);

    public static boolean personWatches() {
        return System.console() != null && System.console().isTerminal();
    }

    public void warn(String what) {
        err.printf("%s: warning: %s%n", command, what);
    }

    /// Says what a command is about to do, if scripts read its output.
    public void announce(String plan) {
        err.printf("%s: %s%n", command, plan);
    }

    /// What it does at the moment, on one line of a terminal that the next call replaces; empty to end that.
    public void now(String what) {
        if (personWatches()) err.printf("\r\033[K%s", what);
    }

    /// Says how far something is until it is done: on one line of a terminal, and otherwise on a line of its own every ten seconds.
    public void follow(Supplier<String> what, Supplier<Boolean> done) {
        if (!personWatches()) {
            await(Duration.ofNanos(Long.MAX_VALUE), what, done);
            return;
        }
        while (!done.get()) {
            now(what.get());
            sleep(RENEW);
        }
        now("");
    }

    /// As [#follow], for work that blocks.
    public <T> T during(Supplier<String> what, Callable<T> work) throws IOException {
        var task = new FutureTask<>(work);
        Threads.start("cairn-command", task);
        follow(what, task::isDone);
        if (task.state() == FutureTask.State.SUCCESS) return task.resultNow();
        switch (task.exceptionNow()) {
            case IOException failure -> throw failure;
            case RuntimeException failure -> throw failure;
            case OutOfMemoryError full -> throw full;
            case Throwable other -> throw new IllegalStateException(other);
        }
    }

    /// Adds the advice to a state that has not changed for almost as long as a script's log is silent.
    public static Supplier<String> withAdviceOnStall(Supplier<String> state, String advice) {
        var last = new AtomicReference<>("");
        var changedNanos = new AtomicLong();
        return () -> {
            var now = state.get();
            if (!now.equals(last.getAndSet(now))) changedNanos.set(System.nanoTime());
            return System.nanoTime() - changedNanos.get() < REPEAT.minusSeconds(2).toNanos() ? now : now + "; " + advice;
        };
    }

    private static void sleep(Duration time) {
        try {
            Thread.sleep(time);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CommandFailure("interrupted", e);
        }
    }

    /// Asks again and again until the supplier says true; false when the time is over. It may also throw.
    public boolean await(Duration within, Supplier<String> what, Supplier<Boolean> done) {
        var patience = personWatches() ? Duration.ofSeconds(1) : REPEAT;
        long start = System.nanoTime(), spoken = start + patience.toNanos() - REPEAT.toNanos();
        while (!done.get()) {
            long now = System.nanoTime();
            if (now - start > within.toNanos()) return false;
            if (now - spoken >= REPEAT.toNanos()) {
                spoken = now;
                err.printf("%s: %s ... (%d s)%n", command, what.get(), (now - start) / 1_000_000_000L);
            }
            // Each question costs the node a whole status, which slows its start. A short wait is still noticed at once.
            sleep(Duration.ofNanos(Math.clamp((now - start) / 20, LOOK_AGAIN.toNanos(), RENEW.toNanos())));
        }
        return true;
    }
}
