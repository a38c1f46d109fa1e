package dev.cairn.tier.history;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;

/// Runs blocking jobs so that a seed decides how they interleave. Each job has a thread, but only one thread runs at any moment: the job
/// gives the turn back at calls to the outside.
final class Turns {
    /// Unwinds a job whose agent was killed.
    static final class Killed extends Error {
        private static final long serialVersionUID = 1;

        Killed() {
            super(null, null, false, false);
        }
    }

    static final class Task {
        final Object owner;
        final long began;
        long standsUntilTurn;
        private final Semaphore turn = new Semaphore(0);
        private BooleanSupplier ready = () -> true;
        private boolean killed;

        Task(Object owner, long began) {
            this.owner = owner;
            this.began = began;
        }
    }

    private final Semaphore driver = new Semaphore(0);
    private final List<Task> tasks = new ArrayList<>();
    private Throwable failure;
    /// Null while the driver has the turn.
    Task current;
    /// Counts the turns, so that the model can tell what happened before a job began.
    long count;

    void start(Object owner, Runnable job) {
        var task = new Task(owner, count);
        tasks.add(task);
        Thread.ofVirtual().start(() -> {
            task.turn.acquireUninterruptibly();
            try {
                requireAlive();
                job.run();
            } catch (Throwable e) {
                failure = task.killed || failure != null ? failure : e;
            } finally {
                tasks.remove(task);
                driver.release();
            }
        });
    }

    /// Gives the turn back until the condition holds.
    void await(BooleanSupplier ready) {
        requireAlive();
        var task = current;
        task.ready = ready;
        driver.release();
        task.turn.acquireUninterruptibly();
        requireAlive();
    }

    void requireAlive() {
        if (current != null && current.killed) {
            throw new Killed();
        }
    }

    List<Task> runnable() {
        return tasks.stream().filter(task -> task.ready.getAsBoolean()).toList();
    }

    void run(Task task) {
        count++;
        current = task;
        task.turn.release();
        driver.acquireUninterruptibly();
        current = null;
        if (failure != null) {
            var thrown = failure;
            failure = null;
            throw new AssertionError(thrown.toString(), thrown);
        }
    }

    void kill(Object owner) {
        for (var task : List.copyOf(tasks)) {
            if (task.owner.equals(owner)) {
                task.killed = true;
                run(task);
            }
        }
    }
}
