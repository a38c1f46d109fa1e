package dev.cairn.tier.store;

import static dev.cairn.tier.store.ObjectStore.PART_BYTES;

import com.google.protobuf.UnsafeByteOperations;
import dev.cairn.tier.store.StoreException.Kind;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;

/// One object on its way to S3. The stream is cut into parts of one size, which some servers demand, and several parts are sent at once.
/// An object of one part takes a single request.
///
/// The server keeps the parts that it has. So once a part has arrived, the upload waits for the end of an outage.
final class S3Upload implements StreamingStore.Sink {
    static final int MEMORY_MIB = 256;
    private static final int PARTS_MAX = 10_000;
    /// A part is one ByteBuffer, so it stays below 2 GiB.
    static final long OBJECT_BYTES_MAX = (long) PARTS_MAX * (Integer.MAX_VALUE / PART_BYTES * PART_BYTES);
    private static final int PARTS_AT_ONCE = 8;
    private static final int MIB = 1 << 20;

    /// What the uploads of a store share.
    ///
    /// @param joiningClient has the patience for a server that says nothing while it joins the parts
    /// @param memoryMib     for what is being sent. A part that is larger than all of it is sent alone
    record Context(S3Store store, Bucket bucket, S3Client client, S3Client joiningClient, S3Failures failures, Semaphore memoryMib) {}

    private final Context context;
    private final String key;
    private final String bucket;
    private final String fullKey;
    private final long partBytes;
    private final List<Future<CompletedPart>> sent = new ArrayList<>();
    private final ExecutorService threads = Threads.pool("s3-part");
    private final List<CompletedPart> arrived = new ArrayList<>();
    private volatile boolean anyArrived;
    private String uploadId;
    private Part filling;
    private long size;

    S3Upload(Context context, String key, long bytesMax) {
        this.context = context;
        this.key = key;
        bucket = context.bucket.name();
        fullKey = context.bucket.prefix() + key;
        partBytes = partBytes(bytesMax);
    }

    static long partBytes(long bytesMax) {
        return Math.max(1, Math.min(bytesMax, Math.ceilDiv(Math.ceilDiv(bytesMax, PARTS_MAX), PART_BYTES) * PART_BYTES));
    }

    /// @return whether the object went in parts
    boolean run(StreamingStore.Source source) throws IOException {
        try {
            try {
                filling = new Part();
                source.writeTo(this);
                finish();
            } finally {
                threads.shutdownNow();
                threads.close();
                if (filling != null) {
                    filling.close();
                }
            }
        } catch (IOException | RuntimeException e) {
            abort(e);
            throw e;
        }
        return uploadId != null;
    }

    @Override
    public void write(MemorySegment bytes) throws IOException {
        long done = 0;
        while (done < bytes.byteSize()) {
            if (filling.length == partBytes) {
                sendPart();
                filling = new Part();
            }
            long count = Math.min(bytes.byteSize() - done, partBytes - filling.length);
            MemorySegment.copy(bytes, done, filling.memory, filling.length, count);
            filling.length += count;
            done += count;
        }
        size += done;
    }

    private void finish() throws IOException {
        if (uploadId == null) {
            context.failures.call(key, () -> context.client.putObject(put -> put.bucket(bucket).key(fullKey).contentMD5(filling.md5())
                    .storageClass(storageClass()).overrideConfiguration(S3Store.patience(size)), filling.body()));
            return;
        }
        sendPart();
        awaitParts(0);
        context.store.waits().outlastOutage(() -> true, () -> {
            complete();
            return null;
        });
    }

    /// Only file contents get the tier's storage class, because everything else must be readable at once. Null is the bucket's default.
    private String storageClass() {
        var wanted = context.bucket.storageClass();
        return wanted.isEmpty() || !KeyKinds.hasContents(key) ? null : wanted;
    }

    private void sendPart() throws IOException {
        if (uploadId == null) {
            uploadId = context.failures.call(key, () -> context.client.createMultipartUpload(create -> create.bucket(bucket).key(fullKey)
                    .storageClass(storageClass()))).uploadId();
        }
        awaitParts(PARTS_AT_ONCE - 1);
        var part = filling;
        int number = sent.size() + 1;
        // Unlike a task that is submitted, this one runs even if it is interrupted at once. So it always frees its part.
        var task = new FutureTask<>(() -> send(part, number));
        threads.execute(() -> {
            try (part) {
                task.run();
            }
        });
        sent.add(task);
        filling = null;
    }

    /// Waits until at most so many parts are under way.
    private void awaitParts(int underWayMax) throws IOException {
        while (arrived.size() < sent.size() && (sent.size() - arrived.size() > underWayMax || sent.get(arrived.size()).isDone())) {
            arrived.add(ReadAhead.await(sent.get(arrived.size())));
        }
    }

    private CompletedPart send(Part part, int number) throws IOException {
        var md5 = part.md5();
        var answer = context.store.waits().outlastOutage(() -> anyArrived, () -> context.failures.call(key,
                () -> context.client.uploadPart(upload -> upload.bucket(bucket).key(fullKey).uploadId(uploadId).partNumber(number)
                        .contentMD5(md5).overrideConfiguration(S3Store.patience(part.length)), part.body())));
        anyArrived = true;
        return CompletedPart.builder().partNumber(number).eTag(answer.eTag()).build();
    }

    private void complete() throws StoreException {
        try {
            context.failures.call(key, () -> context.joiningClient.completeMultipartUpload(complete -> complete.bucket(bucket).key(fullKey)
                    .uploadId(uploadId).multipartUpload(all -> all.parts(arrived))
                    .overrideConfiguration(S3Store.patience(size / PARTS_AT_ONCE))));
        } catch (StoreException e) {
            // The answer may have been lost. Tiers never use a key twice, so an object of the right size is this upload.
            boolean mayBeDone = e.kind() == Kind.UNREACHABLE || S3Failures.code(e).equals("NoSuchUpload");
            if (!mayBeDone || context.store.size(key) != size) {
                throw e;
            }
        }
    }

    private void abort(Exception why) {
        if (uploadId == null) {
            return;
        }
        try {
            context.failures.call(key, () -> context.client.abortMultipartUpload(abort -> abort.bucket(bucket).key(fullKey)
                    .uploadId(uploadId)));
        } catch (StoreException e) {
            why.addSuppressed(e);
        }
    }

    /// The memory of one part.
    private final class Part implements AutoCloseable {
        private final int mib = (int) Math.min(MEMORY_MIB, partBytes / MIB);
        private final Arena arena = Arena.ofShared();
        private final MemorySegment memory;
        private long length;

        Part() {
            // A small object does not queue behind uploads that wait.
            if (mib > 0) {
                context.memoryMib.acquireUninterruptibly(mib);
            }
            memory = arena.allocate(partBytes);
        }

        RequestBody body() {
            var bytes = UnsafeByteOperations.unsafeWrap(memory.asSlice(0, length).asByteBuffer());
            return RequestBody.fromContentProvider(bytes::newInput, length, "application/octet-stream");
        }

        String md5() {
            try {
                var digest = MessageDigest.getInstance("MD5");
                digest.update(memory.asSlice(0, length).asByteBuffer());
                return Base64.getEncoder().encodeToString(digest.digest());
            } catch (NoSuchAlgorithmException e) {
                throw new AssertionError("every JDK has MD5", e);
            }
        }

        @Override
        public void close() {
            arena.close();
            context.memoryMib.release(mib);
        }
    }
}
