package dev.cairn.tier.history;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.text.Json;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.HistoryPolicy;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import dev.cairn.tier.store.StoreException.Kind;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BinaryOperator;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.zip.GZIPInputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// A bucket with Object Lock that can be away, refuse single objects and deletions, and lose or change what it has.
final class ModelStore implements ObjectStore {
    private static final Logger LOG = LoggerFactory.getLogger(ModelStore.class);

    final NavigableMap<String, byte[]> objects = new TreeMap<>();
    /// The contents that agents have deleted.
    final Set<String> deleted = new HashSet<>();
    /// The objects that the bucket has lost, with the turn in which it did, and those that it has changed.
    final Map<String, Long> lost = new TreeMap<>();
    final Set<String> changed = new TreeSet<>();
    final Set<String> cold = new TreeSet<>();
    final Map<String, Instant> lockedUntil = new TreeMap<>();
    /// The line of the catalogue that holds for each inode.
    final Map<Long, CatalogueInode> catalogue = new TreeMap<>();
    final PastStates states = new PastStates();
    /// Every request about a key that begins with this is refused.
    String refused = "nothing";
    /// The same for locks alone.
    String unlockable = "nothing";
    /// Runs after each object of the catalogue.
    Runnable catalogued = () -> {};
    long changes;
    boolean away;
    boolean mayDelete = true;
    private final Map<String, Instant> stored = new HashMap<>();
    private final InstantSource clock;

    ModelStore(InstantSource clock) {
        this.clock = clock;
    }

    Catalogue reader() {
        return new Catalogue(this, "1", clock, () -> HistoryPolicy.NONE);
    }

    /// By path, the line that a restore would use now. It is empty if the path is missing.
    Function<String, CatalogueInode> restored() {
        var named = new HashMap<String, CatalogueInode>();
        for (var line : catalogue.values()) {
            for (int i = 0; i < line.getNamesCount(); i++) {
                named.merge(line.getNames(i).getDir() + "/" + line.getNames(i).getName(), line, BinaryOperator.maxBy(CatalogueTree.CLAIMS));
            }
        }
        return path -> {
            var line = CatalogueInode.newBuilder().setIno(CatalogueTree.ROOT).build();
            for (var name : path.split("/", -1)) {
                line = named.getOrDefault(line.getIno() + "/" + name, CatalogueInode.getDefaultInstance());
            }
            return line;
        };
    }

    boolean isSound(TierCopy copy) {
        return copy.keys().stream().allMatch(key -> objects.containsKey(key) && !changed.contains(key));
    }

    private void answer(String key) throws StoreException {
        if (away || key.startsWith(refused)) {
            throw new StoreException(away ? Kind.UNREACHABLE : Kind.DENIED, key + " is not to be had", null);
        }
    }

    @Override
    public void put(String key, Contents contents) throws IOException {
        answer(key);
        var bytes = new byte[(int) contents.size()];
        contents.read(0, MemorySegment.ofArray(bytes));
        changes++;
        LOG.info("stored {}", key);
        objects.put(key, bytes);
        stored.put(key, clock.instant());
        if (key.startsWith("catalogue/")) {
            try (var text = new GZIPInputStream(new ByteArrayInputStream(bytes))) {
                for (var line : new String(text.readAllBytes(), StandardCharsets.UTF_8).lines().skip(1).toList()) {
                    var inode = Json.read(line, CatalogueInode.newBuilder()).build();
                    if (inode.getStoredMs() != 0) {
                        // A compaction repeats the line.
                        continue;
                    }
                    states.add(inode, clock.millis());
                    LOG.info("catalogued {}", line);
                    catalogue.merge(inode.getIno(), inode, (old, now) -> old.getSeq() > now.getSeq() ? old : now);
                }
            }
            catalogued.run();
        }
        // The answer may be lost.
        answer(key);
    }

    @Override
    public void read(String key, long offset, MemorySegment into) throws StoreException {
        if (size(key) < offset + into.byteSize()) {
            throw new StoreException(size(key) < 0 ? Kind.GONE : Kind.DAMAGED, key + " is missing or short", null);
        }
        if (cold.contains(key)) {
            throw new StoreException(Kind.COLD, key + " is cold", null);
        }
        into.copyFrom(MemorySegment.ofArray(objects.get(key)).asSlice(offset, into.byteSize()));
    }

    @Override
    public long size(String key) throws StoreException {
        answer(key);
        return objects.containsKey(key) ? objects.get(key).length : -1;
    }

    boolean isLocked(String key) {
        return lockedUntil.getOrDefault(key, Instant.MIN).isAfter(clock.instant());
    }

    @Override
    public void delete(List<String> keys) throws StoreException {
        answer("");
        // S3 hides a locked object behind a delete marker. For contents the model refuses, as some other servers do.
        var allowed = keys.stream().filter(key -> mayDelete && (!isLocked(key) || key.startsWith("catalogue/"))).toList();
        changes++;
        LOG.info("deleted {}", allowed);
        deleted.addAll(allowed);
        allowed.forEach(objects::remove);
        if (allowed.size() < keys.size()) {
            throw new StoreException(Kind.DENIED, "deleting is not allowed", null);
        }
    }

    @Override
    public void list(String prefix, Consumer<StoredObject> each) throws StoreException {
        answer("");
        for (var key : List.copyOf(objects.keySet())) {
            if (key.startsWith(prefix) && objects.containsKey(key)) {
                each.accept(new StoredObject(key, objects.get(key).length, stored.getOrDefault(key, Instant.EPOCH)));
            }
        }
    }

    @Override
    public Thaw thaw(String key) {
        return cold.remove(key) ? Thaw.COMING : Thaw.READY;
    }

    @Override
    public boolean hasObjectLock() {
        return true;
    }

    @Override
    public Instant retain(String key, Instant until, boolean compliance) throws StoreException {
        if (size(key) < 0) {
            throw new StoreException(Kind.GONE, key + " is missing", null);
        }
        if (key.startsWith(unlockable)) {
            throw new StoreException(Kind.DENIED, key + " may not be locked", null);
        }
        lockedUntil.merge(key, until, (a, b) -> a.isAfter(b) ? a : b);
        return until;
    }

    @Override
    public String toString() {
        return "the model";
    }

    @Override
    public void close() {}
}
