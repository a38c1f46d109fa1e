package dev.cairn.tier.store;

import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// The settings that may change while a store is open: the key file and the compression.
final class Settings {
    private static final Logger LOG = LoggerFactory.getLogger(Settings.class);
    private static final Duration VALID_FOR = Duration.ofSeconds(10);

    /// Each reading has a new number, because the key file and the keyring may have changed under the same settings.
    record Version(long number, String key, boolean compressed, long readNanos) {}

    private final Stores.Policy policy;
    private final AtomicLong readings = new AtomicLong();
    private volatile Version version;
    private volatile boolean expired;

    Settings(Bucket first, Stores.Policy policy) {
        this.policy = policy;
        version = of(first);
    }

    private Version of(Bucket bucket) {
        return new Version(readings.incrementAndGet(), bucket.key(), bucket.compressed(), System.nanoTime());
    }

    synchronized Version current() {
        var last = version;
        if (expired || System.nanoTime() - last.readNanos > VALID_FOR.toNanos()) {
            expired = false;
            try {
                version = of(policy.bucket());
            } catch (IOException e) {
                // The agent reports a policy that it cannot read, and goes on with the previous one.
                LOG.debug("the settings of the store stay as they are: {}", e.getMessage());
                version = new Version(readings.incrementAndGet(), last.key, last.compressed, System.nanoTime());
            }
        }
        return version;
    }

    void expire() {
        expired = true;
    }
}
