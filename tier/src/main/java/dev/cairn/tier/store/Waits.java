package dev.cairn.tier.store;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Comparator;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The calls that wait for a store instead of failing. Each has a name, which an agent reports.
final class Waits {
    /// This is shorter than the day after which agents abort an upload that has stopped.
    static final Duration OUTAGE_MAX = Duration.ofHours(12);
    private static final Duration PAUSE_MIN = Duration.ofSeconds(1);
    private static final Duration PAUSE_MAX = Duration.ofSeconds(30);
    private static final Duration SLOW = Duration.ofMinutes(1);
    private static final Logger LOG = LoggerFactory.getLogger(Waits.class);

    interface Call<T> {
        T run() throws IOException;
    }

    interface Sleeper {
        void sleep(Duration time) throws InterruptedException;
    }

    private record Wait(String name, Instant reportedFrom) {}

    private final InstantSource clock;
    private final Sleeper sleeper;
    private final Map<Object, Wait> waits = new ConcurrentHashMap<>();

    Waits() {
        this(InstantSource.system(), Thread::sleep);
    }

    Waits(InstantSource clock, Sleeper sleeper) {
        this.clock = clock;
        this.sleeper = sleeper;
    }

    /// Repeats a call while the store is away, so that what an upload has sent so far is not lost.
    ///
    /// @param hasSent whether anything would be lost; if not, the first failure comes through
    <T> T outlastOutage(BooleanSupplier hasSent, Call<T> call) throws IOException {
        var token = new Object();
        Instant began = null;
        var pause = PAUSE_MIN;
        try {
            while (true) {
                try {
                    return call.run();
                } catch (StoreException e) {
                    began = began == null ? clock.instant() : began;
                    if (!S3Failures.isOutage(e) || !hasSent.getAsBoolean() || clock.instant().isAfter(began.plus(OUTAGE_MAX))) {
                        throw e;
                    }
                    var name = e.getMessage() + "; an upload waits, and keeps the parts that it has sent";
                    if (waits.values().stream().noneMatch(wait -> wait.name.equals(name))) {
                        LOG.warn("{}", name);
                    }
                    waits.put(token, new Wait(name, began));
                }
                sleeper.sleep(pause);
                pause = Duration.ofMillis(Math.min(2 * pause.toMillis(), PAUSE_MAX.toMillis()));
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("an upload was given up while it waited for the store");
        } finally {
            waits.remove(token);
        }
    }

    /// Runs a call that has no deadline, such as a system call on a NAS. Its name is reported once it has taken a minute.
    <T> T watch(String name, Call<T> call) throws IOException {
        var token = new Object();
        waits.put(token, new Wait(name, clock.instant().plus(SLOW)));
        try {
            return call.run();
        } finally {
            waits.remove(token);
        }
    }

    /// The name of the longest wait.
    Optional<String> trouble() {
        var now = clock.instant();
        return waits.values().stream().filter(wait -> !wait.reportedFrom.isAfter(now)).min(Comparator.comparing(Wait::reportedFrom))
                .map(Wait::name);
    }
}
