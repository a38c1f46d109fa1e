package dev.cairn.tier.store;

import dev.cairn.linux.MountTable;
import dev.cairn.tier.store.BucketProbe.Findings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// Opens the store that a [Bucket] describes, sets up a new one, and changes its key.
public final class Stores {
    /// Reads the tier's policy anew.
    public interface Policy {
        Bucket bucket() throws IOException;
    }

    /// Makes the policy name the new key, durably.
    public interface Switch {
        void run() throws IOException;
    }

    private Stores() {}

    /// Connects to nothing yet.
    public static ObjectStore open(Bucket bucket) {
        return layered(bare(bucket), new Settings(bucket, () -> bucket), false);
    }

    /// Keys and times can be listed without the keyring.
    public static ObjectStore openForListing(Bucket bucket) {
        return bare(bucket);
    }

    /// The store of an agent. It follows the key and the compression of the policy, and mends a damaged keyring.
    public static ObjectStore open(Bucket bucket, Policy policy) {
        return layered(bare(bucket), new Settings(bucket, policy), true);
    }

    static ObjectStore layered(StreamingStore bare, Settings settings, boolean mendsKeyring) {
        return new CompressedStore(new EncryptedStore(bare, settings, mendsKeyring), settings);
    }

    static StreamingStore bare(Bucket bucket) {
        return bucket.isDirectory() ? new DirectoryStore(Path.of(bucket.name()), bucket.id(), new Waits()) : new S3Store(bucket);
    }

    public static Bucket prepare(Bucket bucket) throws IOException {
        return prepare(bucket, _ -> {});
    }

    /// Tries a store, and gives it its marker and its keyring unless it has them.
    ///
    /// @return the bucket as the policy has to describe it
    public static Bucket prepare(Bucket bucket, Consumer<Findings> findings) throws IOException {
        var key = bucket.key().isEmpty() ? null : keyOutside(bucket, Path.of(bucket.key()));
        if (bucket.compressed()) {
            ZstdLibrary.load();
        }
        var prepared = bucket;
        Findings found;
        if (bucket.isDirectory()) {
            var result = new DirectoryProbe(Path.of(bucket.name()), MountTable.read(), Path.of("/etc/fstab")).run();
            prepared = bucket.withId(result.id());
            found = result.findings();
        } else {
            try (var store = new S3Store(bucket)) {
                found = store.probe();
            }
        }
        try (var store = bare(prepared)) {
            if (found.works().contains(BucketProbe.OBJECT_LOCK) && opensOnlyThePast(prepared, store, key)) {
                found = new Findings(found.works(), Stream.concat(found.warnings().stream(), Stream.of("the keyring has been deleted or "
                        + "changed, but the locked history opens: restore a time before that with --at")).toList());
            } else if (key == null) {
                new Keyrings(store).requireNone();
            } else {
                new Keyrings(store).createUnlessThere(key);
            }
        }
        findings.accept(found);
        return prepared;
    }

    /// After an attack the bucket may look new, or seem to have another key.
    private static boolean opensOnlyThePast(Bucket bucket, StreamingStore present, KeyFile key) throws IOException {
        try (var source = new RestoreSource(bucket, 0, false, _ -> {})) {
            return source.isSealed() && opens(() -> source.store().isEncrypted() == (key != null)) && !opens(() -> {
                if (key == null) {
                    new Keyrings(present).requireNone();
                }
                return key == null || !new Keyrings(present).open(key, null).isSuperseded();
            });
        }
    }

    private static boolean opens(Waits.Call<Boolean> attempt) throws IOException {
        try {
            return attempt.run();
        } catch (StoreException e) {
            if (e.kind() != StoreException.Kind.DENIED) {
                throw e;
            }
            return false;
        }
    }

    /// Checks both keys, and changes nothing. After an interrupted change the new key may open the bucket already.
    public static void requireKeyChange(Bucket bucket, Path newKey) throws IOException {
        var next = keyOutside(bucket, newKey);
        try (var store = bare(bucket)) {
            if (!opens(() -> new Keyrings(store).open(next, null) != null)) {
                new Keyrings(store).open(KeyFile.read(Path.of(bucket.key())), null);
            }
        }
    }

    /// Changes the key of a bucket. After each step the key that the policy names opens all objects, and a second run finishes the change:
    ///
    ///     store a keyring for the new key -> switch the policy -> delete the older keyrings
    ///
    /// @return why an older keyring could not be deleted
    public static Optional<String> changeKey(Bucket bucket, Path newKey, Switch policy) throws IOException {
        var next = keyOutside(bucket, newKey);
        try (var store = bare(bucket)) {
            var keyrings = new Keyrings(store);
            keyrings.addFor(next, () -> KeyFile.read(Path.of(bucket.key())));
            policy.run();
            try {
                keyrings.deleteOlder(next);
                return Optional.empty();
            } catch (StoreException e) {
                return Optional.of(e.getMessage());
            }
        }
    }

    private static KeyFile keyOutside(Bucket bucket, Path file) throws IOException {
        if (KeyFile.isPipe(file)) {
            throw new IOException(file + " is a pipe, and agents read the key at each start: save it in a file, such as in /etc/cairn");
        }
        var key = KeyFile.read(file);
        var dir = Path.of(bucket.name());
        if (bucket.isDirectory() && Files.exists(dir) && file.toRealPath().startsWith(dir.toRealPath())) {
            throw new IOException(file + " is inside the store that it protects: keep it elsewhere, such as in /etc/cairn");
        }
        return key;
    }
}
