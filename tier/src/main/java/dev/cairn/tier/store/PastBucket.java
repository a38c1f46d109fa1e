package dev.cairn.tier.store;

import dev.cairn.tier.store.S3Versions.Version;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Predicate;

/// A bucket with Object Lock as it was at a time, by the server's own clock and versions. Nothing that was stored or deleted later shows.
///
/// That holds for a catalogue only under a [Seal]. Without one a lifecycle rule may have removed old versions, so the present catalogue
/// shows, whose lines have their own times.
final class PastBucket implements StreamingStore {
    private final S3Store store;
    private final long atMillis;
    /// By volume, the seal that was in force, and the time at which its catalogue shows.
    private final Map<String, Seal> seals = new TreeMap<>();
    private final Map<String, Long> catalogueMillis = new TreeMap<>();
    private final Map<String, Optional<Version>> chosen = Collections.synchronizedMap(new RecentMap<>(10_000));
    private final String keyId;
    private final boolean byWrittenTimes;
    private final long sealedMillis;
    private final long keyringMillis;

    /// @param keyId of the operator's key; empty without one
    /// @param byWrittenTimes the server's times are not to be believed, so a sealed catalogue shows the first version of each key
    PastBucket(S3Store store, long atMillis, String keyId, boolean byWrittenTimes) throws StoreException {
        this.byWrittenTimes = byWrittenTimes;
        this.store = store;
        this.atMillis = atMillis;
        this.keyId = keyId;
        long nowMillis = System.currentTimeMillis();
        for (var first : firstVersions(Seal.PREFIX)) {
            long stored = first.stored().toEpochMilli();
            Seal.of(first.key()).filter(seal -> seal.supersedes(seals.get(seal.volume()), stored, atMillis, nowMillis)).ifPresent(seal -> {
                seals.put(seal.volume(), seal);
                catalogueMillis.put(seal.volume(), Math.max(atMillis, stored));
            });
        }
        seals.values().removeIf(seal -> seal.untilSeconds() == 0 || (atMillis == Timeline.NEVER && hasEnded(seal)));
        catalogueMillis.keySet().retainAll(seals.keySet());
        sealedMillis = catalogueMillis.values().stream().min(Long::compare).orElse(atMillis);
        // The operator may have changed the key since, and have only the new one.
        keyringMillis = Math.max(sealedMillis, firstVersions(Keyring.PREFIX).stream().filter(first -> isOwnKeyring(first.key()))
                .mapToLong(first -> first.stored().toEpochMilli()).findFirst().orElse(0));
    }

    private List<Version> firstVersions(String prefix) throws StoreException {
        var found = new ArrayList<Version>();
        store.versions().list(prefix, versions -> found.add(versions.getLast()));
        found.sort(Comparator.comparing(Version::stored));
        return found;
    }

    boolean isOwnKeyring(String key) {
        return Keyring.Name.of(key).filter(name -> name.keyId().equals(keyId)).isPresent();
    }

    static boolean hasEnded(Seal seal) {
        return seal.untilSeconds() < Instant.now().getEpochSecond();
    }

    Map<String, Seal> seals() {
        return seals;
    }

    /// The time at which the catalogue of a sealed volume shows.
    long catalogueMillis(String volume) {
        return catalogueMillis.get(volume);
    }

    private Optional<Version> choose(List<Version> versions) {
        if (versions.isEmpty()) {
            return Optional.empty();
        }
        var key = versions.getFirst().key();
        var current = Optional.of(versions.getFirst()).filter(Version::current);
        var names = key.split("/", -1);
        var volume = names.length < 2 ? "" : names[1];
        if (byWrittenTimes && (seals.containsKey(volume) || (!seals.isEmpty() && isOwnKeyring(key)))) {
            return Optional.of(versions.getLast());
        }
        return switch (names[0] + "/") {
            case ObjectKeys.FILES, ObjectKeys.PACKS -> newest(versions, sealedMillis);
            case Catalogue.PREFIX, Catalogue.RECEIPTS -> seals.containsKey(volume) ? newest(versions, catalogueMillis.get(volume))
                    : current;
            // Parts get their locks renewed, and so on some servers new times. The time of the marker vouches for them.
            case RestorePoints.PREFIX -> !seals.containsKey(volume) ? current : Optional.of(versions.getLast())
                    .filter(first -> RestorePoints.isPart(key) || first.stored().toEpochMilli() <= catalogueMillis.get(volume));
            case Keyring.PREFIX -> seals.isEmpty() ? current : newest(versions, keyringMillis);
            default -> seals.containsKey(volume) ? newest(versions, sealedMillis)
                    : current.filter(version -> version.stored().toEpochMilli() <= atMillis);
        };
    }

    /// Contents are checked by their sums, so a later version may stand in: it may be one that was put back. Under a seal the
    /// original is still there, and some servers have given it the time of its last lock.
    private Optional<Version> newest(List<Version> versions, long byMillis) {
        return versions.stream().filter(version -> version.stored().toEpochMilli() <= byMillis).findFirst()
                .or(() -> Optional.of(seals.isEmpty() ? versions.getFirst() : versions.getLast())
                        .filter(version -> !KeyKinds.stem(version.key()).isEmpty()));
    }

    private Optional<Version> find(String key) throws StoreException {
        var version = chosen.get(key);
        if (version == null) {
            version = choose(store.versions().of(key));
            chosen.put(key, version);
        }
        return version;
    }

    private String idOf(String key) throws StoreException {
        var version = find(key).orElseThrow(() -> new StoreException(StoreException.Kind.GONE,
                this + "/" + key + " is not there in any version: somebody has deleted it", null));
        // The credentials of a tier without a locked history may lack s3:GetObjectVersion.
        return version.current() && seals.isEmpty() ? null : version.id();
    }

    /// Makes the present bucket show the same as this one for the wanted keys. If some are refused, it does the others and then throws.
    ///
    /// @param done hears of each object that was put back
    /// @return the number of objects that have to thaw first
    long putBack(String prefix, Predicate<String> wanted, Runnable done) throws StoreException {
        var refusal = new AtomicReference<StoreException>();
        var thawing = new AtomicLong();
        store.versions().list(prefix, versions -> {
            var newest = versions.getFirst();
            var version = wanted.test(newest.key()) ? choose(versions).orElse(null) : null;
            // A time in the middle of an attack must not undo an earlier restore, so the original contents stay.
            if (version == null || version.current()
                    || (newest.current() && (newest.hasContentsOf(version) || newest.hasContentsOf(versions.getLast())))) {
                return;
            }
            try {
                if (store.putBack(version)) {
                    done.run();
                } else {
                    thawing.incrementAndGet();
                }
            } catch (StoreException e) {
                if (e.kind() == StoreException.Kind.UNREACHABLE) {
                    throw e;
                }
                refusal.set(new StoreException(e.kind(), "cannot put the old version of " + version.key() + " back: " + e.getMessage(), e));
            }
        });
        if (refusal.get() != null) {
            throw refusal.get();
        }
        return thawing.get();
    }

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        store.versions().list(prefix, versions -> choose(versions).ifPresent(version -> {
            if (!version.key().endsWith("/") && !KeyKinds.isLitter(version.key())) {
                chosen.put(version.key(), Optional.of(version));
                each.accept(new StoredObject(version.key(), version.size(), version.stored()));
            }
        }));
    }

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        store.read(key, idOf(key), offset, into);
    }

    @Override
    public long size(String key) throws StoreException {
        return find(key).map(Version::size).orElse(-1L);
    }

    @Override
    public Thaw thaw(String key) throws StoreException {
        return store.thaw(key, idOf(key));
    }

    @Override
    public void write(String key, long bytesMax, Source source) {
        throw new UnsupportedOperationException("the past of a bucket is only read");
    }

    @Override
    public void delete(List<String> keys) {
        throw new UnsupportedOperationException("the past of a bucket is only read");
    }

    @Override
    public Waits waits() {
        return store.waits();
    }

    @Override
    public String toString() {
        return store.toString();
    }

    @Override
    public void close() {
        store.close();
    }
}
