package dev.cairn.tier.store;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.BucketVersioningStatus;
import software.amazon.awssdk.services.s3.model.ExpirationStatus;
import software.amazon.awssdk.services.s3.model.LifecycleRule;

/// Tries a bucket before a tier relies on it. What keeps a tier from working is an exception; what costs money or needs a rule is a
/// warning.
public final class BucketProbe {
    static final String OBJECT_LOCK = "Object Lock";
    /// The least time that Amazon and Google bill for an object.
    private static final Map<String, Integer> BILLED_DAYS = Map.of("STANDARD_IA", 30, "ONEZONE_IA", 30, "GLACIER_IR", 90, "GLACIER", 90,
            "DEEP_ARCHIVE", 180, "NEARLINE", 30, "COLDLINE", 90, "ARCHIVE", 365);
    private static final Set<String> THAWING_CLASSES = Set.of("GLACIER", "DEEP_ARCHIVE");
    private static final List<String> OWN_PREFIXES = List.of("files/", "packs/", Catalogue.PREFIX, Keyring.PREFIX);

    public record Findings(List<String> works, List<String> warnings) {}

    private interface Trial {
        void run() throws IOException;
    }

    private final Bucket bucket;
    private final S3Store store;
    private final S3Client client;
    private final S3Failures failures;
    private final String key = "cairn-probe-" + UUID.randomUUID();
    private final List<String> works = new ArrayList<>();
    private final List<String> warnings = new ArrayList<>();

    BucketProbe(Bucket bucket, S3Store store, S3Client client, S3Failures failures) {
        this.bucket = bucket;
        this.store = store;
        this.client = client;
        this.failures = failures;
    }

    Findings run() throws IOException {
        boolean restorable = store.hasAny(Catalogue.PREFIX);
        works.add("list");
        try {
            require("write", () -> write("first"));
        } catch (StoreException e) {
            // Read-only credentials are the safest ones for a restore drill.
            if (!restorable) {
                throw e;
            }
            return new Findings(works, List.of(e.getMessage() + ". You can restore from this tier, but nothing is copied to it"));
        }
        try {
            require("read", () -> expect("first"));
            attempt("overwrite", "File contents are never overwritten, so copying still works", () -> {
                write("second");
                expect("second");
            });
            require("upload in parts", this::beginUpload);
        } finally {
            attempt("delete", "Old copies will stay and cost money, as does " + key, this::delete);
        }
        checkLock();
        checkRules();
        checkCosts();
        return new Findings(works, warnings);
    }

    private void require(String what, Trial trial) throws IOException {
        try {
            trial.run();
            works.add(what);
        } catch (StoreException e) {
            throw new StoreException(e.kind(), "cannot " + what + ": " + e.getMessage(), e);
        }
    }

    private void attempt(String what, String consequence, Trial trial) throws IOException {
        try {
            require(what, trial);
        } catch (StoreException e) {
            warnings.add(e.getMessage() + ". " + consequence);
        }
    }

    private void write(String word) throws IOException {
        store.put(key, Contents.of(("(" + word + ")").getBytes(US_ASCII)));
    }

    /// Reads from the middle, as staging does.
    private void expect(String word) throws StoreException {
        var found = new byte[word.length()];
        store.read(key, 1, MemorySegment.ofArray(found));
        if (!new String(found, US_ASCII).equals(word) || store.size(key) != found.length + 2L) {
            throw failures.of(Kind.DAMAGED, key, "came back with other contents: check the server and any cache before it", null);
        }
    }

    /// This also tries the storage class, without an object that would be billed for months.
    private void beginUpload() throws IOException {
        var full = bucket.prefix() + key;
        var upload = failures.call("", () -> client.createMultipartUpload(create -> create.bucket(bucket.name()).key(full)
                .storageClass(bucket.storageClass().isEmpty() ? null : bucket.storageClass()))).uploadId();
        try {
            failures.call("", () -> client.abortMultipartUpload(abort -> abort.bucket(bucket.name()).key(full).uploadId(upload)));
        } catch (StoreException e) {
            warnings.add("cannot abort an upload: " + e.getMessage());
        }
    }

    private void delete() throws StoreException {
        store.delete(List.of(key));
        if (store.size(key) >= 0) {
            throw failures.of(Kind.OTHER, key, "is still there after it was deleted", null);
        }
    }

    private void checkLock() {
        try {
            switch (new S3Locks(bucket, client, failures).ask()) {
                case ENABLED -> works.add(OBJECT_LOCK);
                case UNKNOWN -> warnings.add("cannot ask whether the bucket has Object Lock, so the copies of retained files are not "
                        + "locked: allow s3:GetBucketObjectLockConfiguration if you want that");
                case DISABLED -> { }
            }
            store.defaultRetention().ifPresent(lock -> warnings.add(
                    "the bucket itself locks each new object in %s mode, today's until %s. %s".formatted(
                            lock.compliance() ? "compliance" : "governance", LocalDate.ofInstant(lock.until(), ZoneOffset.UTC),
                            lock.compliance() ? "Nobody can delete it before that, and a longer lock in governance mode is set only then"
                                    : "A shorter lock does not turn it into compliance mode")));
        } catch (StoreException e) {
            warnings.add("cannot ask whether the bucket has Object Lock: " + e.getMessage());
        }
    }

    private void checkRules() {
        var rules = rules();
        for (var rule : rules) {
            boolean expires = rule.expiration() != null && (rule.expiration().days() != null || rule.expiration().date() != null);
            if (expires && OWN_PREFIXES.stream().anyMatch(below -> touches(rule, below))) {
                warnings.add("lifecycle rule '" + rule.id() + "' DELETES objects here, and released files have no other copy: remove it");
            }
            if (touches(rule, Catalogue.PREFIX)
                    && rule.transitions().stream().anyMatch(to -> THAWING_CLASSES.contains(String.valueOf(to.storageClassAsString())))) {
                warnings.add("lifecycle rule '" + rule.id() + "' moves the catalogue to a cold class: limit it to files/ and packs/");
            }
        }
        var covering = rules.stream().filter(rule -> bucket.prefix().startsWith(prefix(rule))).toList();
        if (covering.stream().allMatch(rule -> rule.noncurrentVersionExpiration() == null)) {
            checkVersions();
        }
        if (covering.stream().allMatch(rule -> rule.abortIncompleteMultipartUpload() == null)) {
            warnings.add("interrupted uploads may stay and cost money: add a lifecycle rule AbortIncompleteMultipartUpload (7 days)");
        }
    }

    private void checkVersions() {
        var advice = "deleted copies stay and cost money: add a lifecycle rule NoncurrentVersionExpiration, "
                + "with ExpiredObjectDeleteMarker";
        try {
            var versioning = failures.call("", () -> client.getBucketVersioning(get -> get.bucket(bucket.name())));
            if (versioning.status() == BucketVersioningStatus.ENABLED) {
                warnings.add("the bucket keeps versions, so " + advice);
            }
        } catch (StoreException e) {
            if (!S3Failures.isUnsupported(e)) {
                warnings.add("cannot ask whether the bucket keeps versions. If it does, " + advice);
            }
        }
    }

    /// The rules that can apply to objects without tags, as Cairn's are.
    private List<LifecycleRule> rules() {
        try {
            return failures.call("", () -> client.getBucketLifecycleConfiguration(get -> get.bucket(bucket.name()))).rules().stream()
                    .filter(rule -> rule.status() == ExpirationStatus.ENABLED && !needsTags(rule)).toList();
        } catch (StoreException e) {
            if (!S3Failures.isUnsupported(e) && !S3Failures.code(e).equals("NoSuchLifecycleConfiguration")) {
                warnings.add("cannot read the bucket's lifecycle rules: make sure that none deletes objects below " + bucket.url());
            }
            return List.of();
        }
    }

    private static boolean needsTags(LifecycleRule rule) {
        var filter = rule.filter();
        return filter != null && (filter.tag() != null || (filter.and() != null && !filter.and().tags().isEmpty()));
    }

    private boolean touches(LifecycleRule rule, String below) {
        var keys = bucket.prefix() + below;
        return keys.startsWith(prefix(rule)) || prefix(rule).startsWith(keys);
    }

    @SuppressWarnings("deprecation") // Older rules have their prefix outside a filter.
    private static String prefix(LifecycleRule rule) {
        var filter = rule.filter();
        var prefix = filter == null ? rule.prefix() : filter.and() == null ? filter.prefix() : filter.and().prefix();
        return prefix == null ? "" : prefix;
    }

    private void checkCosts() {
        int days = bucket.endpoint().contains(".wasabisys.com") ? 90 : BILLED_DAYS.getOrDefault(bucket.storageClass(), 0);
        if (days > 0) {
            warnings.add("this storage is usually billed for at least " + days + " days per object: raise copy.after if files change");
        }
        if (THAWING_CLASSES.contains(bucket.storageClass())) {
            warnings.add("reading a released file waits hours for a thaw from " + bucket.storageClass() + ", and each thaw is billed");
        }
    }
}
