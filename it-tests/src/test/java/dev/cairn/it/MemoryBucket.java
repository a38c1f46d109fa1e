package dev.cairn.it;

import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/// A bucket in which a test sees every call, and can act before and after each.
public final class MemoryBucket implements ObjectStore {
    final NavigableMap<String, byte[]> objects = new ConcurrentSkipListMap<>();
    /// These cannot be read until the test takes them out.
    final Set<String> cold = ConcurrentHashMap.newKeySet();
    final Set<String> thawing = ConcurrentHashMap.newKeySet();
    /// Null: the bucket has no Object Lock.
    volatile Map<String, Instant> lockedUntil;
    final AtomicLong bytesRead = new AtomicLong();
    volatile boolean mayDelete = true;
    public volatile Runnable betweenCalls = () -> {};
    private final Map<String, Instant> stored = new ConcurrentHashMap<>();

    @Override
    public void put(String key, Contents contents) throws IOException {
        betweenCalls.run();
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(contents.size());
            for (long at = 0; at < contents.size(); at += PART_BYTES) {
                contents.read(at, bytes.asSlice(at, Math.min(PART_BYTES, contents.size() - at)));
            }
            stored.put(key, Instant.now());
            objects.put(key, bytes.toArray(ValueLayout.JAVA_BYTE));
        }
        betweenCalls.run();
    }

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        betweenCalls.run();
        var bytes = objects.get(key);
        if (bytes == null) throw new StoreException(StoreException.Kind.GONE, key + " is gone", null);
        if (cold.contains(key)) throw new StoreException(StoreException.Kind.COLD, key + " is cold", null);
        if (offset + into.byteSize() > bytes.length) throw new StoreException(StoreException.Kind.DAMAGED, key + " is short", null);
        into.copyFrom(MemorySegment.ofArray(bytes).asSlice(offset, into.byteSize()));
        bytesRead.addAndGet(into.byteSize());
    }

    @Override
    public long size(String key) {
        betweenCalls.run();
        var bytes = objects.get(key);
        return bytes == null ? -1 : bytes.length;
    }

    @Override
    public void delete(List<String> keys) throws StoreException {
        betweenCalls.run();
        if (!mayDelete) throw new StoreException(StoreException.Kind.DENIED, "deleting is not allowed", null);
        keys.forEach(objects::remove);
        betweenCalls.run();
    }

    @Override
    public void list(String prefix, Consumer<StoredObject> each) {
        objects.forEach((key, bytes) -> {
            if (key.startsWith(prefix)) each.accept(new StoredObject(key, bytes.length, stored.get(key)));
        });
    }

    @Override
    public Thaw thaw(String key) throws StoreException {
        if (!objects.containsKey(key)) throw new StoreException(StoreException.Kind.GONE, key + " is gone", null);
        thawing.add(key);
        return cold.contains(key) ? Thaw.COMING : Thaw.READY;
    }

    @Override
    public boolean hasObjectLock() {
        return lockedUntil != null;
    }

    @Override
    public Instant retain(String key, Instant until, boolean compliance) {
        lockedUntil.merge(key, until, (a, b) -> a.isAfter(b) ? a : b);
        return until;
    }

    /// Returns what brings the objects back.
    public Runnable loseAll() {
        var lost = Map.copyOf(objects);
        objects.clear();
        return () -> objects.putAll(lost);
    }

    /// The keys of all objects that hold or describe contents.
    List<String> contents() {
        return objects.keySet().stream().filter(key -> key.startsWith("files/") || key.startsWith("packs/")).toList();
    }

    @Override
    public String toString() {
        return "memory";
    }

    @Override
    public void close() {}
}
