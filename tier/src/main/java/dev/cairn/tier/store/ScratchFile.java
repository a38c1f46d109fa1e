package dev.cairn.tier.store;

import dev.cairn.filesystem.repair.SortedStore;
import dev.cairn.transaction.items.Key;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.Supplier;
import org.h2.mvstore.MVMap;
import org.h2.mvstore.MVStore;
import org.h2.mvstore.WriteBuffer;
import org.h2.mvstore.type.BasicDataType;
import org.h2.mvstore.type.ByteArrayDataType;

/// Makes sorted maps in one temporary file, which does not outlive the process.
public final class ScratchFile implements Supplier<SortedStore>, AutoCloseable {
    private static final int CACHE_MIB = 24;
    private static final int UNSAVED_BYTES_MAX = 16 << 20;

    private final MVStore store;
    private int maps;

    public ScratchFile(Path directory) throws IOException {
        store = open(directory, CACHE_MIB);
    }

    /// Without a background thread the writer has to save by itself, so unsaved changes cannot outgrow the heap.
    public static MVStore open(Path directory, int cacheMib) throws IOException {
        Path file = Files.createTempFile(directory, "cairn", ".scratch");
        var store = new MVStore.Builder().fileName(file.toString()).cacheSize(cacheMib).autoCommitDisabled().open();
        Files.delete(file);
        store.setVersionsToKeep(0);
        store.setRetentionTime(0);
        return store;
    }

    @Override
    public SortedStore get() {
        MVMap<Key, byte[]> map = store.openMap("map-" + maps++,
                new MVMap.Builder<Key, byte[]>().keyType(KeyType.INSTANCE).valueType(ByteArrayDataType.INSTANCE));
        return new SortedStore() {
            @Override
            public byte[] get(Key key) {
                return map.get(key);
            }

            @Override
            public void put(Key key, byte[] value) {
                map.put(key, value);
                saveIfLarge();
            }

            @Override
            public void remove(Key key) {
                map.remove(key);
                saveIfLarge();
            }

            @Override
            public Key ceiling(Key key) {
                return map.ceilingKey(key);
            }
        };
    }

    private void saveIfLarge() {
        if (store.getUnsavedMemory() > UNSAVED_BYTES_MAX) {
            store.commit();
        }
    }

    @Override
    public void close() {
        store.closeImmediately();
    }

    private static final class KeyType extends BasicDataType<Key> {
        static final KeyType INSTANCE = new KeyType();
        private static final int HEAP_BYTES = 48;

        @Override
        public int compare(Key a, Key b) {
            return a.compareTo(b);
        }

        @Override
        public int getMemory(Key key) {
            return HEAP_BYTES;
        }

        @Override
        public void write(WriteBuffer buffer, Key key) {
            buffer.put(key.zone()).putLong(key.first()).put(key.type()).putLong(key.second()).putLong(key.third());
        }

        @Override
        public Key read(ByteBuffer buffer) {
            return new Key(buffer.get(), buffer.getLong(), buffer.get(), buffer.getLong(), buffer.getLong());
        }

        @Override
        public Key[] createStorage(int size) {
            return new Key[size];
        }
    }
}
