package dev.cairn.tier.store;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;

/// A store for tests. They may look at what it has, and change it.
final class MemoryStore implements ObjectStore {
    final ConcurrentSkipListMap<String, byte[]> objects = new ConcurrentSkipListMap<>();

    @Override
    public void put(String key, Contents contents) throws IOException {
        try (var arena = Arena.ofConfined()) {
            var bytes = arena.allocate(contents.size());
            contents.read(0, bytes);
            objects.put(key, bytes.toArray(ValueLayout.JAVA_BYTE));
        }
    }

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        var bytes = objects.get(key);
        if (bytes == null) throw failure(StoreException.Kind.GONE, key);
        if (offset + into.byteSize() > bytes.length) throw failure(StoreException.Kind.DAMAGED, key);
        MemorySegment.copy(bytes, (int) offset, into, ValueLayout.JAVA_BYTE, 0, (int) into.byteSize());
    }

    @Override
    public long size(String key) throws StoreException {
        var bytes = objects.get(key);
        return bytes == null ? -1 : bytes.length;
    }

    @Override
    public void delete(List<String> keys) throws StoreException {
        keys.forEach(objects::remove);
    }

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        objects.tailMap(prefix).entrySet().stream().takeWhile(object -> object.getKey().startsWith(prefix))
                .forEach(object -> each.accept(new StoredObject(object.getKey(), object.getValue().length, Instant.now())));
    }

    @Override
    public Thaw thaw(String key) throws StoreException {
        if (size(key) < 0) throw failure(StoreException.Kind.GONE, key);
        return Thaw.READY;
    }

    @Override
    public String toString() {
        return "memory";
    }

    @Override
    public void close() {}

    private static StoreException failure(StoreException.Kind kind, String what) {
        return new StoreException(kind, what + " is " + kind, null);
    }
}
