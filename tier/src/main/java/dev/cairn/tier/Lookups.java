package dev.cairn.tier;

import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RecentMap;
import dev.cairn.tier.store.StoreException;
import java.lang.foreign.MemorySegment;
import java.util.Map;

/// Looks for the objects of copies in the store without downloading them. It remembers the latest answers, because the files of a pack
/// come close together, so a caller keeps it for seconds only.
public final class Lookups {
    private final ObjectStore store;
    private final Map<String, Long> sizes = new RecentMap<>(1000);
    private final Map<String, Boolean> soundEnds = new RecentMap<>(1000);

    public Lookups(ObjectStore store) {
        this.store = store;
    }

    /// Null when every object of the copy is there and long enough.
    public Tier.Damage find(TierCopy copy) throws StoreException {
        for (var key : copy.keys()) {
            try {
                if (!sizes.containsKey(key)) {
                    sizes.put(key, store.size(key));
                }
            } catch (StoreException e) {
                if (e.kind() != StoreException.Kind.DAMAGED) {
                    throw e;
                }
                return new Tier.Damage(Tier.Damage.WHOLE, e.getMessage());
            }
            if (sizes.get(key) < (key.equals(copy.object()) ? copy.offset() + copy.storedBytes() : 1)) {
                return new Tier.Damage(Tier.Damage.WHOLE,
                        "%s is %s in %s".formatted(key, sizes.get(key) < 0 ? "missing" : "shorter than it was", store));
            }
        }
        return null;
    }

    public boolean has(String key) throws StoreException {
        if (!sizes.containsKey(key)) {
            sizes.put(key, store.size(key));
        }
        return sizes.get(key) >= 0;
    }

    /// As [#find], and also notices the cuts that a size does not show. It reads only small pieces, and none that is cold.
    public Tier.Damage confirm(TierCopy copy) throws StoreException {
        var damage = find(copy);
        if (damage != null) {
            return damage;
        }
        try {
            if (copy.keys().size() > 1) {
                // The note does not have the lengths of the sums and the map. Opening the copy reads and checks both.
                var _ = new StoredCopy(store, copy);
            }
            // A cut spoils the whole last segment of an encrypted object, and so files of a pack that end before the cut.
            if (store.isEncrypted() && copy.storedBytes() > 0 && !hasSoundEnd(copy.object())) {
                readByteBefore(copy.object(), copy.offset() + copy.storedBytes());
            }
            return null;
        } catch (StoreException e) {
            if (e.mayWorkLater()) {
                throw e;
            }
            return e.kind() == StoreException.Kind.COLD ? null : new Tier.Damage(Tier.Damage.WHOLE, e.getMessage());
        }
    }

    private boolean hasSoundEnd(String object) throws StoreException {
        if (!soundEnds.containsKey(object)) {
            try {
                readByteBefore(object, sizes.get(object));
                soundEnds.put(object, true);
            } catch (StoreException e) {
                if (e.mayWorkLater()) {
                    throw e;
                }
                // A cold object cannot be read, so its size has to do.
                soundEnds.put(object, e.kind() == StoreException.Kind.COLD);
            }
        }
        return soundEnds.get(object);
    }

    private void readByteBefore(String object, long end) throws StoreException {
        store.read(object, end - 1, MemorySegment.ofArray(new byte[1]));
    }
}
