package dev.cairn.util;

import java.time.Duration;

/// Lets tests of other packages see a failed [Worker] without waiting for its retries.
public final class ImpatientWorkers {
    private ImpatientWorkers() {}

    /// Its step runs at the start, and whenever it is woken.
    public static Worker of(String name, Worker.Step step) {
        return new Worker(name, Duration.ofDays(1), Duration.ZERO, step);
    }
}
