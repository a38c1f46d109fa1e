package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.ObjectStore.Contents;
import dev.cairn.tier.store.ObjectStore.StoredObject;
import dev.cairn.tier.store.ObjectStore.Thaw;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.function.Consumer;

/// A real store, which has to answer as the model does. The model supplies the faults and the times, since no test can move a server's
/// clock. So it also decides when a lock has ended.
record MirroredStore(ModelStore model, ObjectStore real) implements ObjectStore {
    @Override
    public void put(String key, Contents contents) throws IOException {
        model.put(key, contents);
        real.put(key, Contents.of(model.objects.get(key)));
    }

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        var expected = MemorySegment.ofArray(new byte[(int) into.byteSize()]);
        model.read(key, offset, expected);
        real.read(key, offset, into);
        assertThat(into.mismatch(expected)).as("the first wrong byte of %s", key).isNegative();
    }

    @Override
    public long size(String key) throws StoreException {
        long size = model.size(key);
        assertThat(real.size(key)).as("the size of %s", key).isEqualTo(size);
        return size;
    }

    @Override
    public void delete(List<String> keys) throws StoreException {
        try {
            model.delete(keys);
        } finally {
            real.delete(keys.stream().filter(key -> !model.objects.containsKey(key)).toList());
        }
    }

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        var expected = new ArrayList<StoredObject>();
        model.list(prefix, expected::add);
        var found = new TreeSet<String>();
        real.list(prefix, object -> found.add(object.key()));
        assertThat(List.copyOf(found)).as("the keys below %s", prefix).isEqualTo(expected.stream().map(StoredObject::key).toList());
        expected.forEach(each);
    }

    @Override
    public Thaw thaw(String key) {
        return model.thaw(key);
    }

    @Override
    public boolean hasObjectLock() throws StoreException {
        return real.hasObjectLock();
    }

    @Override
    public Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        model.retain(key, until, compliance);
        return real.retain(key, until, compliance);
    }

    @Override
    public void close() {
        real.close();
    }
}
