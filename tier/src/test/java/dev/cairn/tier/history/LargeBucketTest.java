package dev.cairn.tier.history;

import static org.assertj.core.api.Assertions.assertThat;

import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.reclaim.BucketSweep;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.ObjectStore;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStreamWriter;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.lang.management.ManagementFactory;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The memory of a sweep and of a restore's catalogue, with synthetic listings. `-Dcairn.objects=N` and `-Dcairn.files=N` set the sizes.
@Tag("slow")
class LargeBucketTest {
    private static final long OBJECTS = Long.getLong("cairn.objects", 400_000);
    private static final long PER_OBJECT = 10_000;
    private static final Tier TIER = new Tier("cold", 255);

    private static long liveBytes() {
        System.gc();
        return ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed();
    }

    /// A store that has nothing but what `calls` answers.
    private static ObjectStore store(BiFunction<String, Object[], Object> calls) {
        return (ObjectStore) Proxy.newProxyInstance(ObjectStore.class.getClassLoader(), new Class<?>[] {ObjectStore.class},
                (_, method, args) -> calls.apply(method.getName(), args));
    }

    @SuppressWarnings("unchecked")
    private static void list(Object[] args, String key, long size) {
        ((Consumer<ObjectStore.StoredObject>) args[1]).accept(new ObjectStore.StoredObject(key, size, Instant.EPOCH));
    }

    @Test
    void a_sweep_needs_no_memory_for_the_keys() throws IOException {
        var turns = new Turns();
        var volume = new ModelVolume(turns, () -> Instant.EPOCH, null);
        var state = new ModelState(volume, turns);
        volume.states.put(TIER, state);
        // The open batch 1 keeps all objects but one in a thousand.
        state.create("batches/1");
        var live = new ArrayList<Long>();
        var leftovers = new AtomicLong();
        Runnable takeBatches = () -> state.list("batches").stream().filter(nr -> !nr.equals("1")).forEach(nr -> {
            leftovers.addAndGet(state.lineCount("batches/" + nr));
            state.delete("batches/" + nr);
        });
        var store = store((call, args) -> {
            for (long nr = 1; call.equals("list") && args[0].equals(ObjectKeys.FILES) && nr <= OBJECTS; nr++) {
                list(args, "files/" + nr + (nr % 1000 == 0 ? "/999999999." : "/1.") + nr, 1);
                if (nr == OBJECTS / 100 || nr == OBJECTS) {
                    takeBatches.run();
                    live.add(liveBytes());
                }
            }
            return null;
        });
        new BucketSweep(TierContext.of(volume, TIER, store, () -> Instant.EPOCH, new SplittableRandom(1))).look(Instant.MAX);
        takeBatches.run();
        System.out.printf("sweep: %d KiB live after %d keys, %d KiB after %d%n", live.getFirst() >> 10, OBJECTS / 100,
                live.getLast() >> 10, OBJECTS);
        assertThat(leftovers).hasValue(OBJECTS / 1000);
        assertThat(live.getLast() - live.getFirst()).isLessThan(8 << 20);
    }

    private static byte[] catalogueObject(long nr) {
        var bytes = new ByteArrayOutputStream();
        try (var text = new OutputStreamWriter(new GZIPOutputStream(bytes), StandardCharsets.UTF_8)) {
            text.write("{\"format\":1}\n");
            for (long ino = nr * PER_OBJECT + 2; ino < (nr + 1) * PER_OBJECT + 2; ino++) {
                text.write("{\"ino\":" + ino + ",\"mode\":33188,\"names\":[{\"dir\":1,\"name\":\"file" + ino + "\"}]}\n");
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return bytes.toByteArray();
    }

    /// It does what a restore does with the tree: all files lie in one directory, and each is remembered as a hard link would be.
    @Test
    void a_restore_needs_no_memory_beyond_its_cache(@TempDir Path scratch) throws IOException {
        long files = Long.getLong("cairn.files", 2 * PER_OBJECT);
        var store = store((call, args) -> {
            for (long nr = 0; call.equals("list") && nr < files / PER_OBJECT; nr++) {
                list(args, "catalogue/1/" + nr, catalogueObject(nr).length);
            }
            if (call.equals("read")) {
                long nr = Long.parseLong(((String) args[0]).split("/")[2]);
                ((MemorySegment) args[2]).copyFrom(MemorySegment.ofArray(catalogueObject(nr)));
            }
            return call.equals("isEncrypted") ? false : null;
        });
        long before = liveBytes();
        try (var tree = CatalogueTree.read(new Catalogue(store, "1"), scratch, (_, _) -> {})) {
            Map<Long, Long> linked = tree.scratchMap("linked");
            tree.list(CatalogueTree.ROOT, (_, inode) -> linked.put(inode.getIno(), 1L));
            long grown = liveBytes() - before;
            System.out.printf("restore: %d MiB more live with %d files%n", grown >> 20, files);
            assertThat(linked.size()).isEqualTo(files);
            assertThat(grown).isLessThan(128 << 20);
        }
    }
}
