package dev.cairn.tier.store;

import dev.cairn.tier.store.Keyring.Name;
import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a keyring locked for as long, and as strictly, as any object that needs it.
///
/// An object has only one lock, but a keyring may need a short one in compliance mode and a long one in governance mode. Either of its
/// copies opens the bucket, so the first takes the locks in compliance mode, and the second those in governance mode.
final class KeyringLocks {
    private static final Logger LOG = LoggerFactory.getLogger(KeyringLocks.class);
    private static final Duration RENEW_EVERY = Duration.ofHours(1);

    private final StreamingStore store;
    /// By the key of a copy.
    private final Map<String, Instant> lockedUntil = new ConcurrentHashMap<>();
    private final Map<Name, Instant> renewed = new ConcurrentHashMap<>();

    KeyringLocks(StreamingStore store) {
        this.store = store;
    }

    /// As [ObjectStore#retain].
    Instant retain(Name keyring, Instant until, boolean compliance) throws StoreException {
        var copy = compliance ? keyring.objectKeys().getFirst() : keyring.objectKeys().getLast();
        var possible = Collections.min(List.of(until, ObjectStore.LOCK_DATE_MAX));
        if (!lockedUntil.getOrDefault(copy, Instant.MIN).isBefore(possible)) {
            return possible;
        }
        var end = store.retain(copy, until, compliance);
        lockedUntil.put(copy, end);
        return end;
    }

    /// An object has been stored. The keyring is older, so under the bucket's default retention it would lose its lock first.
    /// Credentials that may not lock stop no copy.
    void followDefault(Name keyring) throws StoreException {
        var now = Instant.now();
        if (renewed.getOrDefault(keyring, Instant.MIN).plus(RENEW_EVERY).isAfter(now)) {
            return;
        }
        try {
            var lock = store.defaultRetention();
            if (lock.isPresent()) {
                retain(keyring, lock.get().until().plus(RENEW_EVERY), lock.get().compliance());
            }
        } catch (StoreException e) {
            if (S3Failures.isOutage(e)) {
                throw e;
            }
            LOG.warn("the keyring may lose its lock before the objects that need it: {}", e.getMessage());
        }
        renewed.put(keyring, now);
    }

    /// Gives a new keyring the lock of a copy of an older one.
    void inherit(Name keyring, String olderCopy) throws StoreException {
        var lock = store.retention(olderCopy).orElse(null);
        var end = lock == null ? null : retain(keyring, lock.until(), lock.compliance());
        if (end != null && end.isBefore(lock.until()) && end.isBefore(ObjectStore.LOCK_DATE_MAX)) {
            LOG.warn("the new keyring of {} has only the bucket's default lock, until {}: keep the old key, whose keyring stays locked",
                    store, end);
        }
    }

    /// A copy has been stored again, and has no lock.
    void forget() {
        lockedUntil.clear();
        renewed.clear();
    }
}
