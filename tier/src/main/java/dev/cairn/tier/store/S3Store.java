package dev.cairn.tier.store;

import com.google.protobuf.UnsafeByteOperations;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.io.InputStream;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.net.HttpURLConnection;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import software.amazon.awssdk.awscore.AwsRequestOverrideConfiguration;
import software.amazon.awssdk.core.exception.RetryableException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;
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
public final class S3Store implements ObjectStore {
    private static final Logger LOG = LoggerFactory.getLogger(S3Store.class);

    /// What S3 allows. The parts of large objects are larger.
    private static final int PARTS_MAX = 10_000, KEYS_AT_ONCE = 1000;
    private static final int PARTS_AT_ONCE = 8, MIB = 1 << 20, MEMORY_MIB = 256;
    /// A part is one ByteBuffer, so it stays below 2 GiB.
    private static final long OBJECT_BYTES_MAX = (long) PARTS_MAX * (Integer.MAX_VALUE / PART_BYTES * PART_BYTES);
    /// Some servers say nothing while they join the parts of an upload.
    private static final Duration SILENCE = Duration.ofSeconds(30), SILENCE_WHILE_JOINING = Duration.ofMinutes(30);
    private static final int DELETE_TRIES = 3;
    private static final Set<String> TRANSIENT_CODES = Set.of("InternalError", "SlowDown", "ServiceUnavailable", "OperationAborted");
    /// Only file contents get the tier's storage class. Checksums and the catalogue must be readable at once.
    private static final Pattern CONTENTS_KEY = Pattern.compile("(packs|files/[0-9]+)/[0-9]+\\.[0-9]+");
    private static final Pattern OWN_KEY = Pattern.compile(CONTENTS_KEY + "(\\.[a-z]+)?|catalogue/[0-9a-f]+/[0-9a-f]{16}-[0-9a-f-]{36}");
    private static final int SLOWEST_BYTES_PER_SECOND = 128 << 10;
    /// Of a copy that has thawed. Whoever asked for it is waiting.
    private static final int THAWED_DAYS = 3;
    private static final Duration LEFT_BEHIND_AFTER = Duration.ofDays(1);

    private final Bucket bucket;
    private final S3Client client, joiningClient;
    private final S3Failures failures;
    /// For what is being sent. One part may be larger than all of it: then it is sent alone.
    private final Semaphore memory = new Semaphore(MEMORY_MIB, true);
    private volatile boolean deletesOneByOne;
    private volatile Instant lookedForLeftBehind = Instant.EPOCH;

    /// Connects to nothing yet.
    public S3Store(Bucket bucket) {
        this.bucket = bucket;
        var credentials = S3Clients.credentials(bucket.credentials(), System.getenv());
        client = S3Clients.create(bucket, credentials, SILENCE);
        joiningClient = S3Clients.create(bucket, credentials, SILENCE_WHILE_JOINING);
        failures = new S3Failures(bucket);
    }

    /// Tries what a tier needs of the bucket: see [BucketProbe].
    public BucketProbe.Findings probe() throws IOException {
        return new BucketProbe(bucket, this, client, failures).run();
    }

    /// Null: the bucket's default.
    private String storageClass(String key) {
        return bucket.storageClass().isEmpty() || !CONTENTS_KEY.matcher(key).matches() ? null : bucket.storageClass();
    }

    private String full(String key) {
        return bucket.prefix() + key;
    }

    private static Consumer<AwsRequestOverrideConfiguration.Builder> patience(long bytes) {
        return request -> request.apiCallAttemptTimeout(S3Clients.ANSWER.plusSeconds(bytes / SLOWEST_BYTES_PER_SECOND));
    }

    // ---- storing

    @Override
    public void put(String key, Contents contents) throws IOException {
        if (contents.size() > OBJECT_BYTES_MAX)
            throw failures.of(Kind.TOO_LARGE, "", "takes no file above 19.3 TiB: split the file, or exclude it with copy.size-max", null);
        if (contents.size() > PART_BYTES) {
            putParts(key, contents);
            return;
        }
        send(key, contents, 0, contents.size(), (body, md5) -> client.putObject(put -> put.bucket(bucket.name()).key(full(key))
                .contentMD5(md5).storageClass(storageClass(key)).overrideConfiguration(patience(contents.size())), body));
    }

    /// @param request gets the body and its MD5
    private <T> T send(String key, Contents contents, long offset, long length, BiFunction<RequestBody, String, T> request) throws IOException {
        int mib = (int) Math.min(MEMORY_MIB, Math.ceilDiv(length, MIB));
        memory.acquireUninterruptibly(mib);
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(Math.max(1, length)).asSlice(0, length);
            contents.read(offset, bytes);
            var body = RequestBody.fromContentProvider(() -> UnsafeByteOperations.unsafeWrap(bytes.asByteBuffer()).newInput(), length, "application/octet-stream");
            return call(key, () -> request.apply(body, md5(bytes.asByteBuffer())));
        } finally {
            memory.release(mib);
        }
    }

    private static String md5(ByteBuffer bytes) {
        try {
            var digest = MessageDigest.getInstance("MD5");
            digest.update(bytes);
            return Base64.getEncoder().encodeToString(digest.digest());
        } catch (NoSuchAlgorithmException e) {
            throw new AssertionError("every JDK has MD5", e);
        }
    }

    // ---- storing in parts

    private void putParts(String key, Contents contents) throws IOException {
        long size = contents.size(), partBytes = Math.ceilDiv(Math.ceilDiv(size, PARTS_MAX), (long) PART_BYTES) * PART_BYTES;
        var upload = call(key, () -> client.createMultipartUpload(create -> create.bucket(bucket.name()).key(full(key))
                .storageClass(storageClass(key)))).uploadId();
        try {
            complete(key, upload, sendParts(key, upload, contents, partBytes), size);
        } catch (ExecutionException | InterruptedException | IOException e) {
            abort(key, upload, e);
            switch (e) {
                case ExecutionException failed when failed.getCause() instanceof IOException cause -> throw cause;
                case IOException failed -> throw failed;
                default -> throw new IOException("storing " + key + " was given up", e);
            }
        }
        abortLeftBehind();
    }

    private void complete(String key, String upload, List<CompletedPart> parts, long size) throws StoreException {
        try {
            call(key, () -> joiningClient.completeMultipartUpload(complete -> complete.bucket(bucket.name()).key(full(key)).uploadId(upload)
                    .multipartUpload(all -> all.parts(parts)).overrideConfiguration(patience(size / PARTS_AT_ONCE))));
        } catch (StoreException e) {
            // The answer may have been lost. Tiers never use a key twice, so an object of the right size is this upload.
            boolean mayBeDone = e.kind() == Kind.UNREACHABLE || S3Failures.code(e).equals("NoSuchUpload");
            if (!mayBeDone || size(key) != size) throw e;
        }
    }

    /// Nobody reads `contents` any more when it returns: then they may be closed.
    private List<CompletedPart> sendParts(String key, String upload, Contents contents, long partBytes) throws ExecutionException, InterruptedException {
        long size = contents.size();
        try (var threads = Executors.newFixedThreadPool(PARTS_AT_ONCE, Thread.ofPlatform().daemon().name("s3-part-", 0).factory())) {
            var sent = new ArrayList<Future<CompletedPart>>();
            for (long offset = 0; offset < size; offset += partBytes) {
                long from = offset;
                int number = sent.size() + 1;
                sent.add(threads.submit(() -> sendPart(key, upload, number, contents, from, Math.min(partBytes, size - from))));
            }
            try {
                var completed = new ArrayList<CompletedPart>();
                for (var part : sent) completed.add(part.get());
                return completed;
            } finally {
                // When one has failed the others are in vain.
                threads.shutdownNow();
            }
        }
    }

    private CompletedPart sendPart(String key, String upload, int number, Contents contents, long offset, long length) throws IOException {
        var answer = send(key, contents, offset, length, (body, md5) -> client.uploadPart(part -> part.bucket(bucket.name()).key(full(key))
                .uploadId(upload).partNumber(number).contentMD5(md5).overrideConfiguration(patience(length)), body));
        return CompletedPart.builder().partNumber(number).eTag(answer.eTag()).build();
    }

    private void abort(String key, String upload, Exception why) {
        try {
            call(key, () -> client.abortMultipartUpload(abort -> abort.bucket(bucket.name()).key(full(key)).uploadId(upload)));
        } catch (StoreException e) {
            why.addSuppressed(e);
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
        return fullKey.startsWith(bucket.prefix()) && OWN_KEY.matcher(fullKey.substring(bucket.prefix().length())).matches();
    }

    private Instant lastPart(MultipartUpload upload) {
        return client.listPartsPaginator(list -> list.bucket(bucket.name()).key(upload.key()).uploadId(upload.uploadId())).parts().stream()
                .map(Part::lastModified).max(Instant::compareTo).orElse(upload.initiated());
    }

    // ---- reading

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        long length = into.byteSize();
        if (length == 0) return;
        long came = call(key, () -> client.getObject(get -> get.bucket(bucket.name()).key(full(key)).range("bytes=" + offset + "-" + (offset + length - 1))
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
            return head(key).contentLength();
        } catch (StoreException e) {
            if (e.kind() != Kind.GONE) throw e;
            return -1;
        }
    }

    private HeadObjectResponse head(String key) throws StoreException {
        try {
            return call(key, () -> client.headObject(head -> head.bucket(bucket.name()).key(full(key))));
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
        var object = head(key);
        if (object.restore() != null && object.restore().contains("ongoing-request=\"true\"")) return Thaw.COMING;
        // Each provider has its own names for cold classes. Only a read tells for all of them.
        try {
            read(key, 0, MemorySegment.ofArray(new byte[object.contentLength() == 0 ? 0 : 1]));
            return Thaw.READY;
        } catch (StoreException e) {
            if (e.kind() != Kind.COLD) throw e;
        }
        try {
            call(key, () -> client.restoreObject(restore -> restore.bucket(bucket.name()).key(full(key)).restoreRequest(how -> {
                how.glacierJobParameters(job -> job.tier(Tier.STANDARD));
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
                if (!object.key().endsWith("/")) each.accept(new StoredObject(object.key().substring(bucket.prefix().length()), object.size(), object.lastModified()));
            return null;
        });
    }

    @Override
    public void delete(List<String> keys) throws StoreException {
        for (int from = 0; from < keys.size(); from += KEYS_AT_ONCE) {
            var some = keys.subList(from, Math.min(keys.size(), from + KEYS_AT_ONCE));
            if (!deletesOneByOne && deleteTogether(some)) continue;
            for (var key : some) deleteOne(key);
            deletesOneByOne = true;
        }
    }

    /// @return false when the server does not take DeleteObjects
    private boolean deleteTogether(List<String> keys) throws StoreException {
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
                if (error.code() == null || !TRANSIENT_CODES.contains(error.code()))
                    throw failures.of("AccessDenied".equals(error.code()) ? Kind.DENIED : Kind.OTHER, "", what + "check the permissions and object locks", null);
                if (tries == DELETE_TRIES) throw failures.of(Kind.UNREACHABLE, "", what + "the store is overloaded or failing; agents try again", null);
            }
            left = errors.stream().map(S3Error::key).toList();
            if (!left.isEmpty()) LockSupport.parkNanos(Duration.ofMillis(200L * tries).toNanos());
        }
        return true;
    }

    private void deleteOne(String key) throws StoreException {
        try {
            call(key, () -> client.deleteObject(delete -> delete.bucket(bucket.name()).key(full(key))));
        } catch (StoreException e) {
            if (e.kind() != Kind.GONE) throw e;
        }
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
}
