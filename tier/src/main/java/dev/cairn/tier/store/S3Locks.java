package dev.cairn.tier.store;

import dev.cairn.tier.store.StreamingStore.Retention;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.DefaultRetention;
import software.amazon.awssdk.services.s3.model.ObjectLockEnabled;
import software.amazon.awssdk.services.s3.model.ObjectLockRetentionMode;

/// The Object Lock of a bucket: nobody can delete or replace a version of an object before its date.
final class S3Locks {
    private static final Logger LOG = LoggerFactory.getLogger(S3Locks.class);
    /// For servers that refuse a later date. Backblaze documents 3,000 days.
    private static final Duration STEP = Duration.ofDays(2900);
    /// A bucket can get Object Lock later, and its default retention can change.
    private static final Duration ASK_AGAIN_AFTER = Duration.ofMinutes(10);
    private static final Set<String> NO_LOCK_CODES = Set.of("ObjectLockConfigurationNotFoundError", "NoSuchObjectLockConfiguration");

    enum State {
        ENABLED,
        DISABLED,
        /// The credentials may not ask.
        UNKNOWN
    }

    private final Bucket bucket;
    private final S3Client client;
    private final S3Failures failures;
    private State state = State.DISABLED;
    private Instant asked = Instant.EPOCH;
    /// Null if the bucket has none.
    private DefaultRetention rule;
    private volatile boolean warnedOfWeakLock;
    private volatile boolean knowsTimes;
    private volatile boolean movesTimes;

    S3Locks(Bucket bucket, S3Client client, S3Failures failures) {
        this.bucket = bucket;
        this.client = client;
        this.failures = failures;
    }

    synchronized boolean isEnabled() throws StoreException {
        if (Instant.now().isAfter(asked.plus(ASK_AGAIN_AFTER))) {
            var now = ask();
            if (now == State.UNKNOWN && state != now) {
                LOG.warn("{}: copies of retained files are not locked: the credentials lack s3:GetBucketObjectLockConfiguration",
                        bucket.url());
            }
            // No bucket loses its Object Lock.
            state = state == State.ENABLED ? state : now;
            asked = Instant.now();
        }
        return state == State.ENABLED;
    }

    synchronized Optional<Retention> byDefault() throws StoreException {
        if (!isEnabled() || rule == null || rule.mode() == null) {
            return Optional.empty();
        }
        var until = OffsetDateTime.now(ZoneOffset.UTC).plusYears(Objects.requireNonNullElse(rule.years(), 0))
                .plusDays(Objects.requireNonNullElse(rule.days(), 0));
        return Optional.of(new Retention(until.toInstant(), rule.mode() == ObjectLockRetentionMode.COMPLIANCE));
    }

    State ask() throws StoreException {
        try {
            var found = failures.call("", () -> client.getObjectLockConfiguration(get -> get.bucket(bucket.name())))
                    .objectLockConfiguration();
            rule = found == null || found.rule() == null ? null : found.rule().defaultRetention();
            return found != null && found.objectLockEnabled() == ObjectLockEnabled.ENABLED ? State.ENABLED : State.DISABLED;
        } catch (StoreException e) {
            if (NO_LOCK_CODES.contains(S3Failures.code(e)) || S3Failures.isUnsupported(e)) {
                return State.DISABLED;
            }
            if (isAccessDenied(e)) {
                return State.UNKNOWN;
            }
            throw e;
        }
    }

    Optional<Retention> retention(String key) throws StoreException {
        return retention(key, null);
    }

    /// @param version null for the current one
    Optional<Retention> retention(String key, String version) throws StoreException {
        try {
            var found = failures.call(key, () -> client.getObjectRetention(get -> get.bucket(bucket.name()).key(bucket.prefix() + key)
                    .versionId(version))).retention();
            return Optional.ofNullable(found)
                    .filter(lock -> lock.retainUntilDate() != null && lock.retainUntilDate().isAfter(Instant.now()))
                    .map(lock -> new Retention(lock.retainUntilDate(), lock.mode() == ObjectLockRetentionMode.COMPLIANCE));
        } catch (StoreException e) {
            if (S3Failures.code(e).equals("MethodNotAllowed")) {
                throw failures.of(StoreException.Kind.GONE, key, "is behind a delete marker: somebody has deleted it", e);
            }
            if (NO_LOCK_CODES.contains(S3Failures.code(e))) {
                return Optional.empty();
            }
            throw explained(e, "s3:GetObjectRetention");
        }
    }

    /// S3 refuses an earlier date and a weaker mode, so the lock that is there is read first. An object has one lock, so the
    /// mode of one and the later date of the other would make a lock that nobody has asked for and nobody can end.
    Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        var now = Instant.now();
        if (!until.isAfter(now)) {
            return until;
        }
        var date = until.isAfter(ObjectStore.LOCK_DATE_MAX) ? ObjectStore.LOCK_DATE_MAX
                : until.plusNanos(999_999_999).truncatedTo(ChronoUnit.SECONDS);
        var had = retention(key).orElse(null);
        if (had != null && had.compliance() && !compliance && had.until().isBefore(date)) {
            return had.until();
        }
        if (had != null && (had.until().isAfter(date) || (had.until().equals(date) && (had.compliance() || !compliance)))) {
            if (compliance && !had.compliance() && !warnedOfWeakLock) {
                warnedOfWeakLock = true;
                LOG.warn("{}/{} stays in governance mode, because its lock is longer than the one that is wanted in compliance mode: "
                        + "shorten the bucket's default retention", bucket.url(), key);
            }
            return Collections.min(List.of(until, date));
        }
        try {
            put(key, new Retention(date, compliance), had);
        } catch (StoreException e) {
            var nearer = now.plus(STEP).truncatedTo(ChronoUnit.DAYS);
            if (!S3Failures.isUnsupported(e) || !nearer.isBefore(date)) {
                throw e;
            }
            return retain(key, nearer, compliance);
        }
        return Collections.min(List.of(until, date));
    }

    /// Whether a renewal has changed an object's time, as in Ceph before version 18.
    boolean movesTimes() {
        return movesTimes;
    }

    private Instant storedTime(String key) throws StoreException {
        return failures.call(key, () -> client.headObject(head -> head.bucket(bucket.name()).key(bucket.prefix() + key))).lastModified();
    }

    /// A lock counts when it has been read back: a server may answer 200 and keep another date.
    private void put(String key, Retention wanted, Retention had) throws StoreException {
        var before = had == null || knowsTimes ? null : storedTime(key);
        try {
            failures.call(key, () -> client.putObjectRetention(put -> put.bucket(bucket.name()).key(bucket.prefix() + key)
                    .retention(lock -> lock.retainUntilDate(wanted.until())
                            .mode(wanted.compliance() ? ObjectLockRetentionMode.COMPLIANCE : ObjectLockRetentionMode.GOVERNANCE))));
        } catch (StoreException e) {
            boolean changesMode = had != null && had.compliance() != wanted.compliance();
            throw explained(e, "s3:PutObjectRetention" + (changesMode ? ", and make compliance the bucket's default mode" : ""));
        }
        var kept = retention(key).orElse(null);
        boolean holds = kept != null && !kept.until().isBefore(wanted.until()) && (kept.compliance() || !wanted.compliance());
        if (!holds && wanted.until().isAfter(Instant.now())) {
            throw failures.of(StoreException.Kind.OTHER, key, "has %s, although the server accepted %s: upgrade the server, or use another"
                    .formatted(describe(kept), describe(wanted)), null);
        }
        // The header has whole seconds.
        if (before != null && before.isBefore(Instant.now().minusSeconds(2))) {
            movesTimes = !before.equals(storedTime(key));
            knowsTimes = true;
        }
    }

    private static String describe(Retention lock) {
        return lock == null ? "no lock" : "a %s lock until %s".formatted(lock.compliance() ? "compliance" : "governance", lock.until());
    }

    private StoreException explained(StoreException e, String permission) {
        return isAccessDenied(e)
                ? failures.of(StoreException.Kind.DENIED, "", "refuses to lock an object: allow " + permission, e) : e;
    }

    private static boolean isAccessDenied(StoreException e) {
        return S3Failures.code(e).equals("AccessDenied");
    }
}
