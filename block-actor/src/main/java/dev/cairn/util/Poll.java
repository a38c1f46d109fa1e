package dev.cairn.util;

import java.time.Duration;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;

/// A bounded wait for something that sends no event. It makes at least one attempt.
public record Poll(Duration within, Duration every) {
    public interface Attempt<T, E extends Exception> {
        T run() throws E;
    }

    /// Returns the first result that is `good`, or the last one when the time is over.
    public <T, E extends Exception> T until(Attempt<T, E> attempt, Predicate<T> good) throws E {
        long endNanos = System.nanoTime() + within.toNanos();
        var result = attempt.run();
        while (!good.test(result) && System.nanoTime() - endNanos < 0) {
            LockSupport.parkNanos(every.toNanos());
            result = attempt.run();
        }
        return result;
    }

    /// Whether the condition has come true in time.
    public <E extends Exception> boolean until(Attempt<Boolean, E> condition) throws E {
        return until(condition, holds -> holds);
    }
}
