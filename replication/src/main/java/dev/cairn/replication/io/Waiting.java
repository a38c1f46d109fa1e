package dev.cairn.replication.io;

import java.time.Duration;
import java.time.Instant;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;

/// The clock and the waits of [ChunkIo]. A simulation has its own.
public interface Waiting {
    Waiting SYSTEM = new Waiting() {
        @Override
        public long nowNanos() {
            return System.nanoTime();
        }

        @Override
        public boolean isNear(long unixSeconds, Duration distance) {
            return Math.abs(Instant.now().getEpochSecond() - unixSeconds) < distance.toSeconds();
        }

        @Override
        public void park(long nanos) {
            LockSupport.parkNanos(nanos);
        }

        @Override
        public void unpark(Thread thread) {
            LockSupport.unpark(thread);
        }
    };

    long nowNanos();

    /// Whether a time of the server's wall clock is within that distance of now. It never is without a wall clock.
    default boolean isNear(long unixSeconds, Duration distance) {
        return false;
    }

    /// May return sooner or later than asked.
    void park(long nanos);

    void unpark(Thread thread);

    default void unparkAll(Set<Thread> threads) {
        threads.forEach(this::unpark);
    }
}
