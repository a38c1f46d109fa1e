package dev.cairn.tier.store;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.LongConsumer;
import java.util.function.Predicate;

/// The store that a restore of one time reads: a [PastBucket] where there is Object Lock, and otherwise the store as it is.
public final class RestoreSource implements AutoCloseable {
    private final StreamingStore present;
    /// Null where the store is read as it is.
    private final PastBucket past;
    private final ObjectStore store;
    private final long atMillis;
    private final boolean byWrittenTimes;
    private final Consumer<String> warnings;

    /// @param atMillis [Timeline#NEVER] for the latest state
    public RestoreSource(Bucket bucket, long atMillis, boolean byWrittenTimes, Consumer<String> warnings) throws StoreException {
        this.byWrittenTimes = byWrittenTimes;
        this.atMillis = atMillis;
        this.warnings = warnings;
        present = Stores.bare(bucket);
        try {
            past = present instanceof S3Store s3 ? pastOf(s3, bucket) : null;
        } catch (StoreException e) {
            present.close();
            throw e;
        }
        store = Stores.layered(past == null ? present : past, new Settings(bucket, () -> bucket), false);
    }

    private PastBucket pastOf(S3Store s3, Bucket bucket) throws StoreException {
        var keyId = bucket.key().isEmpty() ? "" : KeyFile.read(Path.of(bucket.key())).id();
        try {
            return s3.mayHaveObjectLock() ? new PastBucket(s3, atMillis, keyId, byWrittenTimes) : null;
        } catch (StoreException e) {
            // Servers answer these questions in odd ways, and the latest state needs no versions.
            if (atMillis != Timeline.NEVER && !S3Failures.isUnsupported(e)) {
                if (e.kind() == StoreException.Kind.UNREACHABLE) {
                    throw e;
                }
                warnings.accept("the bucket is read as it is now, because s3:ListBucketVersions does not work: " + e.getMessage());
            }
            return null;
        }
    }

    public ObjectStore store() {
        return store;
    }

    /// Whether the bucket has a locked history.
    public boolean isSealed() {
        return past != null && !past.seals().isEmpty();
    }

    /// Every line of the catalogue, in which restore points find their contents.
    public CatalogueTree versions(String volume, Path scratch, BiConsumer<Integer, Integer> progress, Catalogue.Unreadable unreadable)
            throws IOException {
        checkSeal(volume, unreadable);
        var versions = CatalogueTree.ofVersions(scratch).byWrittenTimes(byWrittenTimes);
        try {
            new Catalogue(store, volume).readAll(versions, true, !byWrittenTimes, progress, unreadable);
            return versions;
        } catch (IOException | RuntimeException e) {
            versions.close();
            throw e;
        }
    }

    private void checkSeal(String volume, Catalogue.Unreadable unreadable) throws IOException {
        var seal = past == null ? null : past.seals().get(volume);
        if (seal != null && PastBucket.hasEnded(seal)) {
            unreadable.found(volume, new IOException("the locks of that state ended at " + Instant.ofEpochSecond(seal.untilSeconds())
                    + ", so a part of its catalogue may have been deleted"));
        }
        if (seal != null && past.catalogueMillis(volume) > atMillis) {
            warnings.accept("the locks that guard this state were set at " + Instant.ofEpochMilli(past.catalogueMillis(volume))
                    + ", so an intruder who came before that could have changed it");
        }
    }

    public CatalogueTree tree(String volume, Path scratch, BiConsumer<Integer, Integer> progress, Catalogue.Unreadable unreadable)
            throws IOException {
        checkSeal(volume, unreadable);
        var tree = CatalogueTree.at(scratch, atMillis).byWrittenTimes(byWrittenTimes)
                .load(new Catalogue(store, volume), progress, unreadable);
        if (tree.lateObjects() > 0) {
            warnings.accept(tree.lateObjects() + " objects of the catalogue were written before that time, but the store dates them later, "
                    + "so they are left out: if the store is a copy, or has changed its times, add --written-times");
        }
        return tree;
    }

    /// Without its keyring no volume can use the present bucket.
    public void putBackKeyring() throws StoreException {
        if (!isSealed()) {
            return;
        }
        var known = new TreeSet<>(Set.of(""));
        past.list(Keyring.PREFIX, object -> Keyring.Name.of(object.key()).ifPresent(name -> known.add(name.toString())));
        present.list(Keyring.PREFIX, object -> {
            if (Keyring.Name.of(object.key()).filter(name -> name.toString().compareTo(known.last()) > 0).isPresent()) {
                warnings.accept(present + "/" + object.key() + " is a later keyring: unless you have changed the key yourself, "
                        + "move it out of the bucket, and keep it for what was stored with it");
            }
        });
        requireThawed(past.putBack(Keyring.PREFIX, past::isOwnKeyring, () -> {}));
    }

    /// Puts back the deleted and overwritten objects of some copies, and returns their number.
    ///
    /// @param needed takes the key of a copy's main object
    public long putBackContents(Predicate<String> needed, LongConsumer progress, Catalogue.Unreadable refused) throws IOException {
        var done = new AtomicLong();
        long thawing = 0;
        for (var prefix : past == null ? List.<String>of() : List.of(ObjectKeys.PACKS, ObjectKeys.FILES)) {
            try {
                thawing += past.putBack(prefix, key -> needed.test(KeyKinds.stem(key)), () -> progress.accept(done.incrementAndGet()));
            } catch (StoreException e) {
                if (e.kind() == StoreException.Kind.UNREACHABLE) {
                    throw e;
                }
                refused.found(prefix, e);
            }
        }
        requireThawed(thawing);
        return done.get();
    }

    private void requireThawed(long thawing) throws StoreException {
        if (thawing > 0) {
            throw new StoreException(StoreException.Kind.COLD, thawing + " deleted or overwritten objects in " + store
                    + " have to thaw before they are put back: run this command again in some hours, and within three days", null);
        }
    }

    @Override
    public void close() {
        store.close();
    }
}
