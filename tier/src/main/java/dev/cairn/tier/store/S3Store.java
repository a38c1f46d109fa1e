package dev.cairn.tier.store;

import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.net.HttpURLConnection;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.awscore.AwsRequestOverrideConfiguration;
import software.amazon.awssdk.core.exception.RetryableException;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.GetObjectResponse;
import software.amazon.awssdk.services.s3.model.HeadObjectResponse;
import software.amazon.awssdk.services.s3.model.MultipartUpload;
import software.amazon.awssdk.services.s3.model.ObjectIdentifier;
import software.amazon.awssdk.services.s3.model.Part;
import software.amazon.awssdk.services.s3.model.S3Error;
import software.amazon.awssdk.services.s3.model.Tier;

/// A bucket of Amazon S3, or of any server that speaks its protocol.
///
/// Each request has a deadline that grows with its bytes, and is made three times at most. The server checks the sum of whatever it is sent.
/// That is a Content-MD5, the only checksum that all servers accept.
public final class S3Store implements StreamingStore {
    private static final Logger LOG = LoggerFactory.getLogger(S3Store.class);

    private static final int KEYS_AT_ONCE = 1000;
    /// Some servers say nothing while they join the parts of an upload.
    private static final Duration SILENCE = Duration.ofSeconds(30), SILENCE_WHILE_JOINING = Duration.ofMinutes(30);
    private static final int DELETE_TRIES = 3;
    private static final Set<String> TRANSIENT_CODES = Set.of("InternalError", "SlowDown", "ServiceUnavailable", "OperationAborted");
    private static final int SLOWEST_BYTES_PER_SECOND = 128 << 10;
    /// Of a copy that has thawed. Whoever asked for it is waiting.
    private static final int THAWED_DAYS = 3;
    private static final Duration LEFT_BEHIND_AFTER = Duration.ofDays(1);

    private final Bucket bucket;
    private final S3Client client, joiningClient;
    private final S3Failures failures;
    private final S3Upload.Context uploads;
    private final S3Locks locks;
    private final Waits waits;
    private final Object undeleting = new Object();
    private volatile Instant undeletesAfter = Instant.EPOCH;
    private volatile boolean deletesOneByOne;
    private volatile Instant lookedForLeftBehind = Instant.EPOCH;

    /// Connects to nothing yet.
    public S3Store(Bucket bucket) {
        this(bucket, new Waits());
    }

    S3Store(Bucket bucket, Waits waits) {
        this.bucket = bucket;
        this.waits = waits;
        var credentials = S3Clients.credentials(bucket.credentials(), System.getenv());
        client = S3Clients.create(bucket, credentials, SILENCE);
        joiningClient = S3Clients.create(bucket, credentials, SILENCE_WHILE_JOINING);
        failures = new S3Failures(bucket);
        uploads = new S3Upload.Context(this, bucket, client, joiningClient, failures, new Semaphore(S3Upload.MEMORY_MIB, true));
        locks = new S3Locks(bucket, client, failures);
    }

    /// Tries what a tier needs of the bucket: see [BucketProbe].
    public BucketProbe.Findings probe() throws IOException {
        return new BucketProbe(bucket, this, client, failures).run();
    }

    private String full(String key) {
        return bucket.prefix() + key;
    }

    static Consumer<AwsRequestOverrideConfiguration.Builder> patience(long bytes) {
        return request -> request.apiCallAttemptTimeout(S3Clients.ANSWER.plusSeconds(bytes / SLOWEST_BYTES_PER_SECOND));
    }

    // ---- storing

    @Override
    public void write(String key, long bytesMax, Source source) throws IOException {
        if (bytesMax > S3Upload.OBJECT_BYTES_MAX) {
            throw failures.of(Kind.TOO_LARGE, "", "takes no file above 19 TiB: split the file, or exclude it with copy.size-max", null);
        }
        boolean inParts = new S3Upload(uploads, key, bytesMax).run(source);
        if (inParts) {
            abortLeftBehind();
        }
    }

    /// Parts of uploads that nobody completes cost money, and no listing shows them. A killed agent leaves some, and so does a failed abort.
    private void abortLeftBehind() {
        var before = Instant.now().minus(LEFT_BEHIND_AFTER);
        if (lookedForLeftBehind.isAfter(before)) return;
        lookedForLeftBehind = Instant.now();
        try {
            call("", () -> {
                for (var upload : client.listMultipartUploadsPaginator(list -> list.bucket(bucket.name()).prefix(bucket.prefix())).uploads())
                    if (isOwn(upload.key()) && upload.initiated().isBefore(before) && lastPart(upload).isBefore(before)) {
                        LOG.info("{}: deleting the unfinished upload {}: nothing arrived for a day", this, upload.key());
                        client.abortMultipartUpload(abort -> abort.bucket(bucket.name()).key(upload.key()).uploadId(upload.uploadId()));
                    }
                return null;
            });
        } catch (StoreException e) {
            LOG.warn("cannot look for uploads that were left behind: {}", e.getMessage());
        }
    }

    /// Other programs may use the same bucket.
    private boolean isOwn(String fullKey) {
        return fullKey.startsWith(bucket.prefix()) && KeyKinds.isOwn(fullKey.substring(bucket.prefix().length()));
    }

    private Instant lastPart(MultipartUpload upload) {
        return client.listPartsPaginator(list -> list.bucket(bucket.name()).key(upload.key()).uploadId(upload.uploadId())).parts().stream()
                .map(Part::lastModified).max(Instant::compareTo).orElse(upload.initiated());
    }

    // ---- reading

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        try {
            read(key, null, offset, into);
        } catch (StoreException e) {
            if (e.kind() != Kind.GONE || !undelete(key)) throw e;
            read(key, null, offset, into);
        }
    }

    /// @param version null for the current one
    void read(String key, String version, long offset, MemorySegment into) throws StoreException {
        long length = into.byteSize();
        if (length == 0) return;
        long came = call(key, () -> client.getObject(get -> get.bucket(bucket.name()).key(full(key)).versionId(version).range("bytes=" + offset + "-" + (offset + length - 1))
                .overrideConfiguration(patience(length)), (answer, bytes) -> startsAt(answer, offset) ? fill(into, answer, bytes) : -1L));
        if (came < 0) throw failures.of(Kind.OTHER, "", "ignores the Range header, which Cairn needs: check the server and any proxy before it", null);
        if (came != length) throw failures.of(Kind.DAMAGED, key, "is shorter than what was stored: it has %d bytes from offset %d on, and %d are missing".formatted(came, offset, length - came), null);
    }

    private static boolean startsAt(GetObjectResponse answer, long offset) {
        if (answer.contentRange() != null) return answer.contentRange().startsWith("bytes " + offset + "-");
        return offset == 0 || answer.sdkHttpResponse().statusCode() == HttpURLConnection.HTTP_PARTIAL;
    }

    private static long fill(MemorySegment into, GetObjectResponse answer, InputStream bytes) {
        var buffer = new byte[1 << 16];
        long came = 0;
        try {
            for (int count; came < into.byteSize() && (count = bytes.read(buffer, 0, (int) Math.min(buffer.length, into.byteSize() - came))) >= 0; came += count)
                MemorySegment.copy(buffer, 0, into, ValueLayout.JAVA_BYTE, came, count);
        } catch (IOException e) {
            throw RetryableException.create("the answer ended after " + came + " bytes", e);
        }
        if (came < into.byteSize() && (answer.contentLength() == null || came < answer.contentLength()))
            throw RetryableException.create("the answer ended after " + came + " bytes");
        return came;
    }

    @Override
    public long size(String key) throws StoreException {
        try {
            return head(key, null).contentLength();
        } catch (StoreException e) {
            if (e.kind() != Kind.GONE) throw e;
            return undelete(key) ? head(key, null).contentLength() : -1;
        }
    }

    private HeadObjectResponse head(String key, String version) throws StoreException {
        try {
            return call(key, () -> client.headObject(head -> head.bucket(bucket.name()).key(full(key)).versionId(version)));
        } catch (StoreException e) {
            // An answer to HEAD has no body. A listing says whether the bucket, the region or the credentials are the cause.
            if (e.kind() != Kind.UNREACHABLE) hasAny(key);
            throw e;
        }
    }

    boolean hasAny(String prefix) throws StoreException {
        return !call("", () -> client.listObjectsV2(list -> list.bucket(bucket.name()).prefix(full(prefix)).maxKeys(1))).contents().isEmpty();
    }

    @Override
    public Thaw thaw(String key) throws StoreException {
        return thaw(key, null);
    }

    Thaw thaw(String key, String version) throws StoreException {
        var object = head(key, version);
        if (object.restore() != null && object.restore().contains("ongoing-request=\"true\"")) return Thaw.COMING;
        // Each provider has its own names for cold classes. Only a read tells for all of them.
        try {
            read(key, version, 0, MemorySegment.ofArray(new byte[object.contentLength() == 0 ? 0 : 1]));
            return Thaw.READY;
        } catch (StoreException e) {
            if (e.kind() != Kind.COLD) throw e;
        }
        try {
            call(key, () -> client.restoreObject(restore -> restore.bucket(bucket.name()).key(full(key)).versionId(version).restoreRequest(how -> {
                how.glacierJobParameters(job -> job.tier(bucket.bulkThaws() ? Tier.BULK : Tier.STANDARD));
                // Intelligent tiering puts it back by itself.
                if (object.archiveStatus() == null) how.days(THAWED_DAYS);
            })));
        } catch (StoreException e) {
            if (!S3Failures.code(e).equals("RestoreAlreadyInProgress")) throw e;
        }
        return Thaw.COMING;
    }

    // ---- listing and deleting

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        call("", () -> {
            for (var object : client.listObjectsV2Paginator(list -> list.bucket(bucket.name()).prefix(full(prefix))).contents())
                // Gateways on a file system list its directories, too.
                if (!object.key().endsWith("/") && !KeyKinds.isLitter(object.key().substring(bucket.prefix().length())))
                    each.accept(new StoredObject(object.key().substring(bucket.prefix().length()), object.size(), object.lastModified()));
            return null;
        });
    }

    @Override
    public void delete(List<String> wanted) throws StoreException {
        var keys = withoutMissing(wanted);
        var refused = new ArrayList<StoreException>();
        for (int from = 0; from < keys.size(); from += KEYS_AT_ONCE) {
            var some = keys.subList(from, Math.min(keys.size(), from + KEYS_AT_ONCE));
            if (!deletesOneByOne && deleteTogether(some, refused)) continue;
            for (var key : some) deleteOne(key, refused);
            deletesOneByOne = true;
        }
        if (!refused.isEmpty()) throw refused.getFirst();
    }

    /// Callers name every object that a copy can have. A bucket with versions would keep a delete marker for each one that never existed.
    private List<String> withoutMissing(List<String> keys) throws StoreException {
        var stems = keys.stream().map(KeyKinds::stem).filter(stem -> !stem.isEmpty()).distinct().toList();
        if (stems.isEmpty() || !mayKeepVersions()) return keys;
        var present = new HashSet<String>();
        for (var stem : stems) list(stem, object -> present.add(object.key()));
        return keys.stream().filter(key -> present.contains(key) || KeyKinds.stem(key).isEmpty()).toList();
    }

    private boolean mayKeepVersions() throws StoreException {
        try {
            return call("", () -> client.getBucketVersioning(get -> get.bucket(bucket.name()))).status() != null;
        } catch (StoreException e) {
            if (e.kind() == Kind.UNREACHABLE) throw e;
            return !S3Failures.isUnsupported(e);
        }
    }

    /// @return false when the server does not take DeleteObjects
    private boolean deleteTogether(List<String> keys, List<StoreException> refused) throws StoreException {
        var left = keys.stream().map(this::full).toList();
        for (int tries = 1; !left.isEmpty(); tries++) {
            var objects = left.stream().map(key -> ObjectIdentifier.builder().key(key).build()).toList();
            List<S3Error> errors;
            try {
                errors = call("", () -> client.deleteObjects(delete -> delete.bucket(bucket.name()).delete(which -> which.objects(objects).quiet(true))))
                        .errors().stream().filter(error -> !"NoSuchKey".equals(error.code())).toList();
            } catch (StoreException e) {
                if (S3Failures.isUnsupported(e)) return false;
                throw e;
            }
            for (var error : errors) {
                var what = "could not delete " + error.key() + " (" + error.code() + ": " + error.message() + "): ";
                if (!isTransient(error)) {
                    var kind = "AccessDenied".equals(error.code()) ? Kind.DENIED : Kind.OTHER;
                    refused.add(failures.of(kind, "", what + "check the permissions and object locks", null));
                } else if (tries == DELETE_TRIES) {
                    throw failures.of(Kind.UNREACHABLE, "", what + "the store is overloaded or failing; agents try again", null);
                }
            }
            left = errors.stream().filter(S3Store::isTransient).map(S3Error::key).toList();
            if (!left.isEmpty()) LockSupport.parkNanos(Duration.ofMillis(200L * tries).toNanos());
        }
        return true;
    }

    private static boolean isTransient(S3Error error) {
        return error.code() != null && TRANSIENT_CODES.contains(error.code());
    }

    private void deleteOne(String key, List<StoreException> refused) throws StoreException {
        try {
            call(key, () -> client.deleteObject(delete -> delete.bucket(bucket.name()).key(full(key))));
        } catch (StoreException e) {
            if (S3Failures.code(e).equals("AccessDenied")) refused.add(e);
            else if (e.kind() != Kind.GONE) throw e;
        }
    }

    // ---- versions

    S3Versions versions() {
        return new S3Versions(bucket, joiningClient, failures);
    }

    /// Makes an old version the current one again, with its lock. Returns false while it has to thaw.
    boolean putBack(S3Versions.Version version) throws StoreException {
        var lock = hasObjectLock() ? locks.retention(version.key(), version.id()) : Optional.<Retention>empty();
        if (thaw(version.key(), version.id()) == Thaw.COMING) return false;
        versions().copyOverKey(version);
        if (lock.isPresent()) retain(version.key(), lock.get().until(), lock.get().compliance());
        return true;
    }

    /// Puts locked contents back that a delete marker hides, and returns whether they are there now. Only reading the hidden version would
    /// confirm a copy that a lifecycle rule deletes when its lock ends.
    private boolean undelete(String key) throws StoreException {
        try {
            if (KeyKinds.stem(key).isEmpty() || Instant.now().isBefore(undeletesAfter) || !hasObjectLock() || versions().of(key).isEmpty()) return false;
            // The readers of a file's parts come at the same time.
            synchronized (undeleting) {
                for (var version : versions().of(key)) {
                    if (version.current()) return true;
                    if (locks.retention(key, version.id()).isEmpty()) continue;
                    if (!putBack(version)) throw failures.of(Kind.OTHER, key, "was deleted: its locked version is thawing, and is put back in some hours", null);
                    LOG.warn("{}/{} was deleted, and has been put back from its locked version: find out who deleted it", this, key);
                    return true;
                }
            }
        } catch (StoreException e) {
            if (e.kind() != Kind.DENIED && !S3Failures.isUnsupported(e)) throw e;
            LOG.warn("locked versions of deleted objects are not put back: {}", e.getMessage());
            undeletesAfter = Instant.now().plus(Duration.ofHours(1));
        }
        return false;
    }

    // ---- locking

    /// Also true if the credentials may not ask.
    boolean mayHaveObjectLock() throws StoreException {
        return locks.ask() != S3Locks.State.DISABLED;
    }

    @Override
    public boolean hasObjectLock() throws StoreException {
        return locks.isEnabled();
    }

    @Override
    public Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        return locks.retain(key, until, compliance);
    }

    @Override
    public Optional<Retention> defaultRetention() throws StoreException {
        return locks.byDefault();
    }

    @Override
    public Optional<Retention> retention(String key) throws StoreException {
        return locks.retention(key);
    }

    @Override
    public Waits waits() {
        return waits;
    }

    private <T> T call(String key, Supplier<T> request) throws StoreException {
        return failures.call(key, request);
    }

    @Override
    public String toString() {
        return bucket.url();
    }

    @Override
    public void close() {
        client.close();
        joiningClient.close();
    }

    @Override
    public boolean movesTimes() {
        return locks.movesTimes();
    }
}
