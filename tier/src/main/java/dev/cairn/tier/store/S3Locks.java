package dev.cairn.tier.store;

import dev.cairn.tier.store.StreamingStore.Retention;
import java.time.Duration;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZoneOffset;
import java.time.temporal.ChronoUnit;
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
    /// S3 retains for a hundred years at most.
    private static final Duration RETENTION_MAX = Duration.ofDays(99 * 365);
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
        var latest = now.plus(RETENTION_MAX).truncatedTo(ChronoUnit.DAYS);
        var date = until.isAfter(latest) ? latest : until.plusNanos(999_999_999).truncatedTo(ChronoUnit.SECONDS);
        var had = retention(key).orElse(null);
        if (had != null && had.compliance() && !compliance && had.until().isBefore(date)) {
            return had.until();
        }
        var wanted = new Retention(date, compliance);
        if (had != null && (had.until().isAfter(date) || (had.until().equals(date) && (had.compliance() || !compliance)))) {
            if (compliance && !had.compliance() && !warnedOfWeakLock) {
                warnedOfWeakLock = true;
                LOG.warn("{}/{} stays in governance mode, because its lock is longer than the one that is wanted in compliance mode: "
                        + "shorten the bucket's default retention", bucket.url(), key);
            }
            return until;
        }
        try {
            failures.call(key, () -> client.putObjectRetention(put -> put.bucket(bucket.name()).key(bucket.prefix() + key)
                    .retention(lock -> lock.retainUntilDate(wanted.until())
                            .mode(wanted.compliance() ? ObjectLockRetentionMode.COMPLIANCE : ObjectLockRetentionMode.GOVERNANCE))));
            return until;
        } catch (StoreException e) {
            boolean changesMode = had != null && had.compliance() != wanted.compliance();
            throw explained(e, "s3:PutObjectRetention" + (changesMode ? ", and make compliance the bucket's default mode" : ""));
        }
    }

    private StoreException explained(StoreException e, String permission) {
        return isAccessDenied(e)
                ? failures.of(StoreException.Kind.DENIED, "", "refuses to lock an object: allow " + permission, e) : e;
    }

    private static boolean isAccessDenied(StoreException e) {
        return S3Failures.code(e).equals("AccessDenied");
    }
}
