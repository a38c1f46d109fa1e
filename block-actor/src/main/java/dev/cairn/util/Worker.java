package dev.cairn.util;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A background loop: it repeats one step on a thread of its own until it is closed. `cairn status` shows all that run.
///
///     idle <--> busy --the step throws--> retrying --for a minute--> failed        a step that succeeds ends both
///
/// A failed worker is a condition of the node. It tries only now and then, so that mending the cause needs no restart.
public final class Worker implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Worker.class);
    private static final Duration RETRY_FOR = Duration.ofMinutes(1);
    private static final Duration FAILED_INTERVAL = Duration.ofSeconds(5);
    private static final Set<Worker> RUNNING = ConcurrentHashMap.newKeySet();

    public interface Step {
        void run() throws Exception;
    }

    public enum State { IDLE, BUSY, RETRYING, FAILED }

    /// @param failure the message of the last step, if that has thrown
    public record Status(String name, State state, long sinceNanos, Optional<String> failure) {}

    private final Duration interval;
    private final Duration retryFor;
    private final Step step;
    private final Semaphore wakeUps = new Semaphore(0);
    private Runnable lastStep = () -> {};
    private Duration nextPause;
    private volatile Status status;
    private volatile Thread thread;
    private volatile boolean closed;

    /// @param interval from the end of one step to the start of the next
    public Worker(String name, Duration interval, Step step) {
        this(name, interval, RETRY_FOR, step);
    }

    Worker(String name, Duration interval, Duration retryFor, Step step) {
        this.interval = interval;
        this.retryFor = retryFor;
        this.step = step;
        status = new Status(name, State.IDLE, System.nanoTime(), Optional.empty());
    }

    /// The workers of this process, by name.
    public static List<Status> all() {
        return RUNNING.stream().map(Worker::status).sorted(Comparator.comparing(Status::name)).toList();
    }

    public Status status() {
        return status;
    }

    /// Before the start: gives the worker's thread something to do when it has been closed.
    public Worker endingWith(Runnable last) {
        lastStep = last;
        return this;
    }

    /// The first step runs at once.
    public void start() {
        startAfter(Duration.ZERO);
    }

    public void startAfter(Duration delay) {
        RUNNING.add(this);
        thread = Threads.start("cairn-" + status.name, () -> {
            pause(delay);
            while (!closed) {
                nextPause = interval;
                runStep();
                pause(status.state == State.FAILED && interval.compareTo(FAILED_INTERVAL) < 0 ? FAILED_INTERVAL : nextPause);
            }
            RUNNING.remove(this);
            lastStep.run();
        });
    }

    private void runStep() {
        try {
            step.run();
            status = new Status(status.name, State.IDLE, System.nanoTime(), Optional.empty());
        } catch (Exception | Error e) {
            var why = Optional.of(Objects.requireNonNullElse(e.getMessage(), e.toString()));
            if (!closed && !why.equals(status.failure)) {
                // Cairn's own exceptions and those of I/O explain themselves.
                LOG.atWarn().setCause(e.getClass().getPackageName().matches("java.(lang|util)") ? e : null)
                        .log("the background task '{}' has failed, and tries again: {}", status.name, why.get());
            }
            boolean retries = System.nanoTime() - status.sinceNanos < retryFor.toNanos();
            status = new Status(status.name, retries ? State.RETRYING : State.FAILED, status.sinceNanos, why);
        }
    }

    /// For a step that has found no work: the next one follows after this time instead of the interval, or when the worker is woken.
    public void sleepAfterStep(Duration time) {
        nextPause = time;
    }

    /// For the step: waits until the time is over, or the worker is woken or closed.
    public void pause(Duration time) {
        enter(State.IDLE);
        try {
            if (!closed && wakeUps.tryAcquire(time.toNanos(), TimeUnit.NANOSECONDS)) {
                wakeUps.drainPermits();
            }
        } catch (InterruptedException e) {
            LOG.debug("an interrupt has woken the background task '{}'", status.name, e);
        }
        enter(State.BUSY);
    }

    private void enter(State state) {
        if (status.failure.isEmpty()) {
            status = new Status(status.name, state, System.nanoTime(), Optional.empty());
        }
    }

    /// Ends the present pause, or else the next one.
    public void wake() {
        wakeUps.release();
    }

    public boolean isClosed() {
        return closed;
    }

    /// Returns at once. A running step is not interrupted, because that would close the files that it uses.
    @Override
    public void close() {
        closed = true;
        wake();
    }

    /// Closes the worker, and returns whether its last step has ended in time.
    public boolean close(Duration within) {
        close();
        try {
            return thread == null || thread.join(within);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }
}
