package dev.cairn.tier;

import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.util.Map;

/// Looks for the objects of copies in the store without reading them. It remembers the latest answers, because the files of a pack come
/// close together, so a caller keeps it for seconds only.
public final class Lookups {
    private final ObjectStore store;
    private final Map<String, Long> sizes = new RecentMap<>(1000);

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
}
