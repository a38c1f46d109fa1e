package dev.cairn.tier.store;

import dev.cairn.tier.store.StreamingStore.Retention;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.ObjectLockEnabled;
import software.amazon.awssdk.services.s3.model.ObjectLockRetentionMode;

/// The Object Lock of a bucket: nobody can delete or replace a version of an object before its date.
final class S3Locks {
    private static final Logger LOG = LoggerFactory.getLogger(S3Locks.class);
    /// S3 retains for a hundred years at most.
    private static final Duration RETENTION_MAX = Duration.ofDays(99 * 365);
    /// A bucket can get Object Lock later, but never loses it.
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

    S3Locks(Bucket bucket, S3Client client, S3Failures failures) {
        this.bucket = bucket;
        this.client = client;
        this.failures = failures;
    }

    synchronized boolean isEnabled() throws StoreException {
        if (state != State.ENABLED && Instant.now().isAfter(asked.plus(ASK_AGAIN_AFTER))) {
            var now = ask();
            if (now == State.UNKNOWN && state != now) {
                LOG.warn("{}: copies of retained files are not locked: the credentials lack s3:GetBucketObjectLockConfiguration",
                        bucket.url());
            }
            state = now;
            asked = Instant.now();
        }
        return state == State.ENABLED;
    }

    State ask() throws StoreException {
        try {
            var found = failures.call("", () -> client.getObjectLockConfiguration(get -> get.bucket(bucket.name())))
                    .objectLockConfiguration();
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
        try {
            var found = failures.call(key, () -> client.getObjectRetention(get -> get.bucket(bucket.name()).key(bucket.prefix() + key)))
                    .retention();
            return Optional.ofNullable(found)
                    .filter(lock -> lock.retainUntilDate() != null && lock.retainUntilDate().isAfter(Instant.now()))
                    .map(lock -> new Retention(lock.retainUntilDate(), lock.mode() == ObjectLockRetentionMode.COMPLIANCE));
        } catch (StoreException e) {
            if (NO_LOCK_CODES.contains(S3Failures.code(e))) {
                return Optional.empty();
            }
            throw explained(e, "s3:GetObjectRetention");
        }
    }

    /// S3 refuses an earlier date and a weaker mode, so the lock that is there is read first.
    void retain(String key, Instant until, boolean compliance) throws StoreException {
        var now = Instant.now();
        if (!until.isAfter(now)) {
            return;
        }
        var latest = now.plus(RETENTION_MAX).truncatedTo(ChronoUnit.DAYS);
        var date = until.isAfter(latest) ? latest : until.plusNanos(999_999_999).truncatedTo(ChronoUnit.SECONDS);
        var had = retention(key).orElse(null);
        var wanted = had == null ? new Retention(date, compliance)
                : new Retention(had.until().isAfter(date) ? had.until() : date, compliance || had.compliance());
        if (wanted.equals(had)) {
            return;
        }
        try {
            failures.call(key, () -> client.putObjectRetention(put -> put.bucket(bucket.name()).key(bucket.prefix() + key)
                    .retention(lock -> lock.retainUntilDate(wanted.until())
                            .mode(wanted.compliance() ? ObjectLockRetentionMode.COMPLIANCE : ObjectLockRetentionMode.GOVERNANCE))));
        } catch (StoreException e) {
            boolean changesMode = had != null && had.compliance() != wanted.compliance();
            throw explained(e, "s3:PutObjectRetention" + (changesMode ? ", and make compliance the bucket's default mode" : ""));
        }
    }

    private StoreException explained(StoreException e, String permission) {
        return isAccessDenied(e)
                ? failures.of(StoreException.Kind.DENIED, "", "refuses to lock the copy of a retained file: allow " + permission, e) : e;
    }

    private static boolean isAccessDenied(StoreException e) {
        return S3Failures.code(e).equals("AccessDenied");
    }
}
