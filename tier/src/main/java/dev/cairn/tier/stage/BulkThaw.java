package dev.cairn.tier.stage;

import dev.cairn.proto.StatMoreReply;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierDirectory;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.Stores;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;

/// Starts the thaws of many files before anybody waits for them. One thread calls it.
public final class BulkThaw implements AutoCloseable {
    private static final int REQUESTS_AT_ONCE = 16;
    /// The files of a pack come close together.
    private static final int REMEMBERED_MAX = 10_000;

    private final Map<TierDirectory, ObjectStore> stores = new HashMap<>();
    private final SequencedSet<String> requested = new LinkedHashSet<>();
    private final ExecutorService threads = Threads.pool("thaw");
    private final Semaphore turns = new Semaphore(REQUESTS_AT_ONCE);
    private final AtomicLong thawing = new AtomicLong();
    private volatile StoreException failure;

    /// @param onVolume any path of the file's volume
    /// @param file     with the notes of its copies, and no others
    public void request(Path onVolume, StatMoreReply file) throws IOException, InterruptedException {
        if (failure != null) throw failure;
        // A thaw costs money, and another tier may have the file at hand.
        if (file.getNotesCount() != 1) return;
        var dir = TierDirectory.of(onVolume, file.getNotes(0).getName().toStringUtf8().substring(TierCopy.attribute("").length()));
        var copy = dir.exists() ? TierFile.of(file).copy(dir.name()) : null;
        if (copy == null || !requested.add(copy.object())) return;
        if (requested.size() > REMEMBERED_MAX) requested.removeFirst();
        if (!stores.containsKey(dir)) stores.put(dir, Stores.open(dir.policy().bucket()));
        var store = stores.get(dir);
        turns.acquire();
        threads.execute(() -> thaw(store, copy));
    }

    private void thaw(ObjectStore store, TierCopy copy) {
        try {
            if (store.thaw(copy.object()) == ObjectStore.Thaw.READY) return;
            thawing.incrementAndGet();
            // Older versions stored the checksums in the cold class, too.
            if (copy.hasSumsObject()) store.thaw(PartSums.besides(copy.object()));
        } catch (StoreException e) {
            // The agent reports a lost object when the file's turn comes.
            if (e.mayWorkLater()) failure = e;
        } finally {
            turns.release();
        }
    }

    /// @return how many objects are thawing
    public long finish() throws StoreException {
        threads.close();
        if (failure != null) throw failure;
        return thawing.get();
    }

    @Override
    public void close() {
        threads.close();
        stores.values().forEach(ObjectStore::close);
    }
}
