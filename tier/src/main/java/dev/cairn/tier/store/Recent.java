package dev.cairn.tier.store;

import java.util.LinkedHashMap;

/// Remembers something about the objects that were used last. Threads may share it.
final class Recent<T> {
    private final LinkedHashMap<String, T> values = new LinkedHashMap<>();
    private final int sizeMax;

    Recent(int sizeMax) {
        this.sizeMax = sizeMax;
    }

    /// Null if nothing is known.
    synchronized T get(String key) {
        var value = values.get(key);
        if (value != null) {
            values.putLast(key, value);
        }
        return value;
    }

    synchronized void put(String key, T value) {
        values.putLast(key, value);
        if (values.size() > sizeMax) {
            values.pollFirstEntry();
        }
    }

    synchronized void remove(String key) {
        values.remove(key);
    }
}
