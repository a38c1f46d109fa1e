package dev.cairn.trees.tree;

import dev.cairn.linux.FileNames;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ScratchFile;
import java.io.IOException;
import java.util.Iterator;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStoreException;
import org.h2.mvstore.type.ByteArrayDataType;
import org.h2.mvstore.type.StringDataType;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// A map in the order of [TreePaths] that moves to a temporary file when it grows, so that no tree outgrows the heap.
@NullMarked
public final class SpillMap implements AutoCloseable {
    private static final int HEAP_MIB = 4;
    private static final int ENTRY_OVERHEAD_BYTES = 96;
    private final TreeMap<String, byte[]> small = new TreeMap<>();
    private long smallBytes;
    private @Nullable MVMap<String, byte[]> large;

    public void put(String key, String value) throws IOException {
        byte[] bytes = FileNames.bytes(value);
        try {
            entries().put(TreePaths.sortKey(key), bytes);
            smallBytes += ENTRY_OVERHEAD_BYTES + key.length() + bytes.length;
            if (large == null && smallBytes > HEAP_MIB << 20) {
                spill();
            } else if (large != null && large.getStore().getUnsavedMemory() > HEAP_MIB << 20) {
                large.getStore().commit();
            }
        } catch (MVStoreException | IOException e) {
            throw new IOException("cannot write a temporary file in %s: make room there, or set CAIRN_SCRATCH (%s)"
                    .formatted(Catalogue.SCRATCH, e.getMessage()), e);
        }
    }

    private void spill() throws IOException {
        large = ScratchFile.open(Catalogue.SCRATCH, HEAP_MIB).openMap("map",
                new MVMap.Builder<String, byte[]>().keyType(StringDataType.INSTANCE).valueType(ByteArrayDataType.INSTANCE));
        large.putAll(small);
        small.clear();
    }

    private Map<String, byte[]> entries() {
        return large == null ? small : large;
    }

    public @Nullable String get(String key) {
        byte[] value = entries().get(TreePaths.sortKey(key));
        return value == null ? null : FileNames.text(value);
    }

    /// Returns the former value, or null if there was none.
    public @Nullable String putIfAbsent(String key, String value) throws IOException {
        var former = get(key);
        if (former == null) {
            put(key, value);
        }
        return former;
    }

    /// Whether the path is a key, or lies below one.
    public boolean covers(String path) {
        return Stream.iterate(path, at -> !at.isEmpty(), TreePaths::parent).anyMatch(at -> get(at) != null);
    }

    public boolean isEmpty() {
        return entries().isEmpty();
    }

    /// The map must not change meanwhile.
    public Iterable<String> keys() {
        return () -> decoded(entries().keySet().iterator());
    }

    public Iterable<String> keysReversed() {
        return () -> decoded(large == null ? small.descendingKeySet().iterator() : large.keyIteratorReverse(null));
    }

    private static Iterator<String> decoded(Iterator<String> keys) {
        return new Iterator<>() {
            @Override
            public boolean hasNext() {
                return keys.hasNext();
            }

            @Override
            public String next() {
                return TreePaths.ofSortKey(keys.next());
            }
        };
    }

    @Override
    public void close() {
        if (large != null) {
            large.getStore().closeImmediately();
        }
    }
}
