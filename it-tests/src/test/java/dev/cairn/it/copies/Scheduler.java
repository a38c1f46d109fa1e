package dev.cairn.it.copies;

import dev.cairn.replication.io.Waiting;
import java.util.ArrayList;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/// The time of one history. Code that blocks runs on fibers: virtual threads of which exactly one runs. A fiber that waits runs the
/// events itself until one of them wakes a fiber, and hands over to that one. So the seed alone decides the order.
final class Scheduler implements Waiting {
    static final long MILLI = 1_000_000;
    static final long SECOND = 1000 * MILLI;
    /// Each new map wakes a call, so its timeouts may be long, which saves events.
    static final long PARK_NANOS_MIN = 400 * MILLI;

    /// Of a process or a mount. Its events and fibers end when it dies.
    static class Life {
        boolean dead;
        private final List<Fiber> fibers = new ArrayList<>();
    }

    private static final class Fiber {
        final Life life;
        Thread thread;
        /// Tells the present wait from earlier ones, whose timers are still in the queue.
        long waitNr;
        boolean parked;
        BooleanSupplier until;

        Fiber(Life life) {
            this.life = life;
        }
    }

    private record Event(long at, long nr, Life life, Runnable what, Fiber fiber, long waitNr) implements Comparable<Event> {
        @Override
        public int compareTo(Event other) {
            return at != other.at ? Long.compare(at, other.at) : Long.compare(nr, other.nr);
        }
    }

    /// Unwinds a fiber when the history is over.
    private static final class Stopped extends Error {
        Stopped() {
            super(null, null, false, false);
        }
    }

    final Life always = new Life();
    private final PriorityQueue<Event> events = new PriorityQueue<>();
    private final List<Fiber> fibers = new ArrayList<>();
    /// The thread that has made the scheduler. Every failure is thrown there.
    private final Fiber main = new Fiber(always);
    private volatile Fiber running = main;
    private long now = SECOND;
    private long eventCount;
    private Throwable failure;
    private boolean stopping;

    Scheduler() {
        main.thread = Thread.currentThread();
    }

    @Override
    public long nowNanos() {
        return now;
    }

    long eventCount() {
        return eventCount;
    }

    void at(long when, Life life, Runnable what) {
        events.add(new Event(Math.max(when, now), eventCount++, life, what, null, 0));
    }

    void after(long nanos, Life life, Runnable what) {
        at(now + nanos, life, what);
    }

    void spawn(Life life, Runnable body) {
        var fiber = new Fiber(life);
        fiber.thread = Thread.ofVirtual().unstarted(() -> live(fiber, body));
        fibers.add(fiber);
        life.fibers.add(fiber);
        wake(fiber, now);
    }

    private void live(Fiber fiber, Runnable body) {
        try {
            body.run();
        } catch (RuntimeException | Error e) {
            failure = failure != null || stopping ? failure : e;
        }
        fiber.waitNr++;
        fibers.remove(fiber);
        fiber.life.fibers.remove(fiber);
        handTo(next());
    }

    void sleep(long nanos) {
        wake(running, now + nanos);
        suspend();
    }

    /// The condition is looked at with each [#signal] for the fiber's life.
    void await(BooleanSupplier condition) {
        while (!condition.getAsBoolean()) {
            running.until = condition;
            suspend();
        }
    }

    void signal(Life life) {
        for (var fiber : life.fibers) {
            if (fiber.until != null && fiber.until.getAsBoolean()) {
                wake(fiber, now);
            }
        }
    }

    @Override
    public void park(long nanos) {
        running.parked = true;
        sleep(Math.max(nanos, PARK_NANOS_MIN));
    }

    @Override
    public void unpark(Thread thread) {
        for (var fiber : fibers) {
            if (fiber.thread == thread && fiber.parked) {
                wake(fiber, now);
            }
        }
    }

    /// A seed has to repeat its history, so the order of the set must not count.
    @Override
    public void unparkAll(Set<Thread> threads) {
        fibers.stream().filter(fiber -> fiber.parked && threads.contains(fiber.thread)).forEach(fiber -> wake(fiber, now));
    }

    void unparkAll(Life life) {
        for (var fiber : life.fibers) {
            if (fiber.parked) {
                wake(fiber, now);
            }
        }
    }

    private void wake(Fiber fiber, long when) {
        events.add(new Event(when, eventCount++, fiber.life, null, fiber, fiber.waitNr));
    }

    private void suspend() {
        var self = running;
        switchTo(next());
        self.waitNr++;
        self.parked = false;
        self.until = null;
        if (stopping) {
            throw new Stopped();
        }
        if (failure != null) {
            throw failure instanceof Violation violation ? violation : new AssertionError(failure.toString(), failure);
        }
    }

    private Fiber next() {
        while (failure == null && !stopping) {
            var event = events.remove();
            now = event.at;
            if (event.life.dead) {
                continue;
            }
            if (event.fiber != null && event.fiber.waitNr == event.waitNr) {
                return event.fiber;
            }
            try {
                if (event.what != null) {
                    event.what.run();
                }
            } catch (RuntimeException | Error e) {
                failure = e;
            }
        }
        return main;
    }

    private void switchTo(Fiber next) {
        var self = running;
        if (next != self) {
            handTo(next);
            while (running != self) {
                LockSupport.park();
            }
        }
    }

    private void handTo(Fiber next) {
        boolean isNew = next.thread.getState() == Thread.State.NEW;
        running = next;
        if (isNew) {
            next.thread.start();
        } else {
            LockSupport.unpark(next.thread);
        }
    }

    /// Ends all fibers, so that they give their buffers back.
    void stop() {
        stopping = true;
        List.copyOf(fibers).stream().filter(fiber -> fiber.thread.getState() != Thread.State.NEW).forEach(this::switchTo);
    }
}
