package dev.cairn.chunks;

import java.util.concurrent.locks.LockSupport;

/// The clock and the waits of [ChunkIo]. A simulation has its own.
public interface Waiting {
    Waiting SYSTEM = new Waiting() {
        @Override
        public long nowNanos() {
            return System.nanoTime();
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

    /// May return sooner or later than asked.
    void park(long nanos);

    void unpark(Thread thread);
}
