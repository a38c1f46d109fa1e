package dev.cairn.tier.store;

import dev.cairn.tier.store.Keyring.Name;
import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.ObjectStore.StoredObject;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Finds, stores and replaces the [Keyring] of a bucket.
///
/// Every failure here is one of the whole store, and none says that an object is lost: a missing key must not look like damage.
final class Keyrings {
    private static final Logger LOG = LoggerFactory.getLogger(Keyrings.class);

    /// @param newest the newest keyring in the bucket, which another key may open
    /// @param unsound the keys of the keyring's copies that are missing or damaged
    record Found(Keyring keyring, Name newest, List<String> unsound) {
        boolean isSuperseded() {
            return !newest.equals(keyring.name());
        }
    }

    private final StreamingStore store;

    Keyrings(StreamingStore store) {
        this.store = store;
    }

    private NavigableMap<Name, List<StoredObject>> list() throws StoreException {
        var found = new TreeMap<Name, List<StoredObject>>(Name.BY_AGE);
        store.list(Keyring.PREFIX,
                object -> Name.of(object.key()).ifPresent(name -> found.computeIfAbsent(name, _ -> new ArrayList<>()).add(object)));
        return found;
    }

    /// Nothing may be stored in the clear beside encrypted objects.
    void requireNone() throws StoreException {
        var all = list();
        if (!all.isEmpty()) {
            throw denied("is encrypted with key " + all.lastKey().keyId() + ": name its file with --key, or in the policy as bucket.key");
        }
    }

    /// Opens the newest keyring that was made for this key.
    ///
    /// @param known the keyring that the caller has opened before, or null. It stands in if the bucket has lost both of its copies
    Found open(KeyFile key, Keyring known) throws StoreException {
        var all = list();
        if (known != null && (all.isEmpty() || all.lastKey().generation() < known.name().generation())) {
            all.put(known.name(), List.of());
        }
        if (all.isEmpty()) {
            throw denied("has no keyring in " + Keyring.PREFIX + ": either it is not encrypted and takes no key, or somebody has deleted "
                    + "the keyring, which must come back from an older version or a backup");
        }
        var name = all.descendingKeySet().stream().filter(one -> one.keyId().equals(key.id())).findFirst()
                .orElseThrow(() -> wrongKey(all.lastKey(), key.path() + " has key " + key.id()));
        var copies = new TreeMap<String, byte[]>();
        for (var object : all.get(name)) {
            copies.put(object.key(), read(object));
        }
        var candidates = new ArrayList<>(copies.values());
        if (known != null && known.name().equals(name)) {
            candidates.add(known.encrypted());
        }
        GeneralSecurityException failure = null;
        for (byte[] encrypted : candidates) {
            try {
                return new Found(Keyring.open(name, encrypted, key), all.lastKey(),
                        name.objectKeys().stream().filter(copy -> !Arrays.equals(copies.get(copy), encrypted)).toList());
            } catch (GeneralSecurityException e) {
                failure = e;
            }
        }
        throw new StoreException(Kind.DENIED, "%s does not open %s/%s: the key file or both copies of the keyring are damaged; use a backup"
                .formatted(key.path(), store, name), failure);
    }

    /// @return no bytes if the copy is lost
    private byte[] read(StoredObject copy) throws StoreException {
        var bytes = new byte[(int) Math.min(copy.size(), Keyring.BYTES_MAX)];
        try {
            store.read(copy.key(), 0, MemorySegment.ofArray(bytes));
            return bytes;
        } catch (StoreException e) {
            if (e.kind() == Kind.COLD) {
                store.thaw(copy.key());
                throw new StoreException(Kind.OTHER, store + " has its keyring in a cold storage class, and is thawing it: "
                        + "limit the lifecycle rule to files/ and packs/", e);
            }
            if (e.mayWorkLater()) {
                throw e;
            }
            return new byte[0];
        }
    }

    /// Stores the missing and damaged copies again. An older keyring is about to be deleted, and stays as it is.
    void mend(Found found) throws StoreException {
        for (var copy : found.isSuperseded() ? List.<String>of() : found.unsound) {
            try {
                store.put(copy, Contents.of(found.keyring.encrypted()));
                LOG.warn("{}/{} was missing or damaged, and has been stored again", store, copy);
            } catch (IOException e) {
                var text = "%s/%s is missing or damaged, and cannot be stored again: %s".formatted(store, copy, e.getMessage());
                if (found.unsound.size() == found.newest.objectKeys().size()) {
                    throw new StoreException(Kind.OTHER, text, e);
                }
                LOG.warn("{}", text);
            }
        }
    }

    /// Gives a new bucket its keyring, and checks the key of one that has it.
    void createUnlessThere(KeyFile key) throws IOException {
        if (!list().isEmpty()) {
            requireNewest(open(key, null), key);
            return;
        }
        var used = new ArrayList<String>();
        for (var prefix : List.of("volumes/", Catalogue.PREFIX)) {
            store.list(prefix, object -> used.add(object.key()));
            if (!used.isEmpty()) {
                throw denied("holds a tier without a keyring: leave out --key if it is not encrypted, or choose another place");
            }
        }
        try {
            add(Keyring.first(key));
        } catch (GeneralSecurityException e) {
            throw new IOException("cannot make a keyring: " + e.getMessage(), e);
        }
    }

    /// Stores a keyring that `next` opens, unless an interrupted run has done so. The old key still works afterwards.
    ///
    /// @param current is asked only if the bucket has no such keyring yet
    void addFor(KeyFile next, Waits.Call<KeyFile> current) throws IOException {
        var all = list();
        if (!all.isEmpty() && all.lastKey().keyId().equals(next.id())) {
            mend(open(next, null));
        } else {
            var key = current.run();
            var found = open(key, null);
            // The newer keyring has a data key that this one lacks.
            requireNewest(found, key);
            try {
                add(found.keyring.next(next));
            } catch (GeneralSecurityException e) {
                throw new IOException("cannot make a keyring: " + e.getMessage(), e);
            }
        }
        inheritLock();
    }

    private void requireNewest(Found found, KeyFile key) throws StoreException {
        if (found.isSuperseded()) {
            throw wrongKey(found.newest, key.path() + " has the older key " + key.id());
        }
    }

    private void add(Keyring keyring) throws IOException {
        for (var copy : keyring.name().objectKeys()) {
            store.put(copy, Contents.of(keyring.encrypted()));
            if (!Arrays.equals(read(new StoredObject(copy, keyring.encrypted().length, null)), keyring.encrypted())) {
                throw new StoreException(Kind.OTHER, store + "/" + copy + " came back with other contents: check the store", null);
            }
        }
        var rivals = list().tailMap(new Name(keyring.name().generation(), "", ""), true).keySet();
        if (rivals.size() != 1) {
            store.delete(keyring.name().objectKeys());
            throw new StoreException(Kind.OTHER, "another command has set the key of " + store + " at the same time: try again", null);
        }
    }

    /// Locked objects are worthless if their keyring can be deleted.
    private void inheritLock() throws StoreException {
        if (!store.hasObjectLock()) {
            return;
        }
        var all = list();
        for (var older : all.headMap(all.lastKey(), false).values()) {
            for (var copy : older) {
                new KeyringLocks(store).inherit(all.lastKey(), copy.key());
            }
        }
    }

    /// Deletes the keyrings that came before the one that this key opens.
    void deleteOlder(KeyFile key) throws StoreException {
        var older = list().headMap(open(key, null).keyring.name(), false).values();
        if (!older.isEmpty()) {
            store.delete(older.stream().flatMap(List::stream).map(StoredObject::key).toList());
        }
    }

    StoreException wrongKey(Name needed, String instead) {
        return denied("is encrypted with key %s, but %s: use the file with the right key".formatted(needed.keyId(), instead));
    }

    private StoreException denied(String what) {
        return new StoreException(Kind.DENIED, store + " " + what, null);
    }
}
