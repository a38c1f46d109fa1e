package dev.cairn.tier.store;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;

/// The versions that a bucket keeps of its keys. A lock guards a version, but prevents neither a newer one nor a delete marker.
record S3Versions(Bucket bucket, S3Client client, S3Failures failures) {
    /// @param current whether a request without a version gets this one
    record Version(String key, String id, long size, Instant stored, boolean current, String etag) {
        boolean hasContentsOf(Version other) {
            return size == other.size && etag != null && etag.equals(other.etag);
        }
    }

    interface Visitor {
        /// @param versions those of one key, the newest first, without delete markers
        void visit(List<Version> versions) throws StoreException;
    }

    void list(String prefix, Visitor visitor) throws StoreException {
        var pages = client.listObjectVersionsPaginator(list -> list.bucket(bucket.name()).prefix(bucket.prefix() + prefix)
                .overrideConfiguration(S3Store.patience(0))).iterator();
        var ofKey = new ArrayList<Version>();
        while (pages.hasNext()) {
            for (var found : failures.call("", pages::next).versions()) {
                var key = found.key().substring(bucket.prefix().length());
                if (!ofKey.isEmpty() && !ofKey.getFirst().key.equals(key)) {
                    visitor.visit(List.copyOf(ofKey));
                    ofKey.clear();
                }
                ofKey.add(new Version(key, found.versionId(), found.size(), found.lastModified(), Boolean.TRUE.equals(found.isLatest()),
                        found.eTag()));
            }
        }
        if (!ofKey.isEmpty()) {
            visitor.visit(ofKey);
        }
    }

    List<Version> of(String key) throws StoreException {
        var found = new ArrayList<Version>();
        list(key, versions -> versions.stream().filter(version -> version.key.equals(key)).forEach(found::add));
        return found;
    }

    /// Has the server copy a version over its key. The parts are those of the upload, so the copy usually gets the same ETag.
    void copyOverKey(Version version) throws StoreException {
        var name = bucket.name();
        var key = bucket.prefix() + version.key;
        var storageClass = bucket.storageClass().isEmpty() || !KeyKinds.hasContents(version.key) ? null : bucket.storageClass();
        long partBytes = S3Upload.partBytes(version.size);
        if (version.size <= partBytes) {
            failures.call(version.key, () -> client.copyObject(copy -> copy.sourceBucket(name).sourceKey(key).sourceVersionId(version.id)
                    .destinationBucket(name).destinationKey(key).storageClass(storageClass)
                    .overrideConfiguration(S3Store.patience(partBytes))));
            return;
        }
        var upload = failures.call(version.key,
                () -> client.createMultipartUpload(create -> create.bucket(name).key(key).storageClass(storageClass))).uploadId();
        try {
            var parts = Requests.all(IntStream.rangeClosed(1, (int) Math.ceilDiv(version.size, partBytes)).boxed(), number -> {
                var range = "bytes=" + (number - 1) * partBytes + "-" + (Math.min(version.size, number * partBytes) - 1);
                var answer = failures.call(version.key, () -> client.uploadPartCopy(copy -> copy.sourceBucket(name).sourceKey(key)
                        .sourceVersionId(version.id).copySourceRange(range).destinationBucket(name).destinationKey(key).uploadId(upload)
                        .partNumber(number).overrideConfiguration(S3Store.patience(partBytes))));
                return CompletedPart.builder().partNumber(number).eTag(answer.copyPartResult().eTag()).build();
            });
            failures.call(version.key, () -> client.completeMultipartUpload(complete -> complete.bucket(name).key(key).uploadId(upload)
                    .multipartUpload(all -> all.parts(parts)).overrideConfiguration(S3Store.patience(version.size))));
        } catch (StoreException e) {
            try {
                failures.call(version.key, () -> client.abortMultipartUpload(abort -> abort.bucket(name).key(key).uploadId(upload)));
            } catch (StoreException second) {
                e.addSuppressed(second);
            }
            throw e;
        }
    }
}
