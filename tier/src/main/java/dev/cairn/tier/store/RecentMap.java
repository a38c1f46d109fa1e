package dev.cairn.tier.store;

import java.util.LinkedHashMap;
import java.util.Map;

/// A map that forgets its least recently used entry when it is full.
public final class RecentMap<K, V> extends LinkedHashMap<K, V> {
    private static final long serialVersionUID = 1;
    private final int sizeMax;

    public RecentMap(int sizeMax) {
        super(16, 0.75f, true);
        this.sizeMax = sizeMax;
    }

    @Override
    protected boolean removeEldestEntry(Map.Entry<K, V> eldest) {
        return size() > sizeMax;
    }
}
