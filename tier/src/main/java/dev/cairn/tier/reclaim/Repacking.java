package dev.cairn.tier.reclaim;

import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.StoredCopy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.ObjectKeys;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Packs of which little is needed any more: what is needed moves to a new one, so that the bucket's space comes back. Files notice nothing.
///
///     look at each pack that has lost a file -> write down the new one -> store it -> note in each file where its copy is now -> the old ones are empty
public final class Repacking {
    private static final Logger LOG = LoggerFactory.getLogger(Repacking.class);
    /// More files are not looked at: they are many small ones, and the pack is looked at again when fewer are left.
    private static final int FILES_MAX = 200;
    /// A pack stays while more than this part of it is needed.
    private static final int NEEDED_PART = 4;

    private final TierContext context;
    private final Volume volume;
    private final Tier tier;
    private final ObjectStore store;
    private final Set<String> unreadable = new LinkedHashSet<>();
    private final Map<TierFile, TierCopy> moving = new LinkedHashMap<>();

    public Repacking(TierContext context) {
        this.context = context;
        volume = context.volume();
        tier = context.tier();
        store = context.store();
    }

    /// Looks at the packs that files of this batch have left. Repacking only saves space, so a refusal of the store ends nothing else.
    public void repack(Batch batch, BucketUsers users) throws IOException {
        var old = batch.loose.stream().filter(object -> ObjectKeys.isPack(object) && !Batches.exists(context.state(), ObjectKeys.batch(object))).toList();
        try {
            for (var pack : old) look(pack);
            if (!moving.isEmpty() && users.others().isEmpty()) moveAll(batch);
        } catch (StoreException e) {
            LOG.warn("packs are not repacked: {}", e.getMessage());
        }
    }

    private void look(String pack) throws IOException {
        var inos = new ArrayList<Long>();
        volume.having(tier.reference(pack), ino -> inos.add(ino) && inos.size() <= FILES_MAX);
        if (inos.isEmpty() || inos.size() > FILES_MAX) return;
        var files = new LinkedHashMap<TierFile, TierCopy>();
        long needed = 0;
        for (long ino : inos) {
            var file = volume.file(ino);
            var copy = file == null ? null : tier.copy(file);
            // A deleted file may come back. When it goes for good, the pack is looked at again.
            if (copy == null || !copy.object().equals(pack) || tier.damage(file) != null) return;
            // The pack may be locked, and would stay beside the new one.
            if (file.retainedUntil() > context.nowSeconds()) return;
            files.put(file, copy);
            needed += copy.size();
        }
        if (needed > store.size(pack) / NEEDED_PART) return;
        moving.putAll(files);
    }

    /// @param batch knows of the new packs, whoever is killed when
    private void moveAll(Batch batch) throws IOException {
        for (var files = new ArrayList<>(moving.keySet()); !files.isEmpty(); ) {
            long bytes = 0;
            int count = 0;
            while (count < files.size() && (count == 0 || bytes + moving.get(files.get(count)).size() <= PartSums.PART_BYTES)) bytes += moving.get(files.get(count++)).size();
            move(batch, files.subList(0, count), Math.toIntExact(bytes));
            files.subList(0, count).clear();
        }
    }

    private void move(Batch batch, List<TierFile> files, int bytes) throws IOException {
        var pack = ObjectKeys.PACKS + batch.newId();
        var contents = new byte[bytes];
        var copies = new LinkedHashMap<TierFile, TierCopy>();
        int end = 0;
        for (var file : files) {
            var copy = moving.get(file);
            var part = MemorySegment.ofArray(contents).asSlice(end, copy.size());
            if (!read(copy, part)) continue;
            copies.put(file, new TierCopy(copy.version(), copy.size(), pack, end, copy.sum()));
            end += (int) copy.size();
        }
        if (end == 0) return;
        // Notes are not in the feed of changes, but the catalogue has to learn the new place.
        batch.append(copies.keySet().stream().map(file -> Batches.changed(file.ino()).toBuilder().setLoose(pack).build()).toList());
        store.put(pack, ObjectStore.Contents.of(Arrays.copyOf(contents, end)));
        boolean used = false;
        for (var copy : copies.entrySet()) {
            // It may have been copied anew, or moved by another agent.
            var file = volume.file(copy.getKey().ino());
            if (file != null && moving.get(copy.getKey()).equals(tier.copy(file))) used |= batch.note(file.ino(), tier.moved(file, copy.getValue()));
        }
        if (used) batch.loose.remove(pack);
    }

    /// A pack that is cold or damaged stays as it is.
    private boolean read(TierCopy copy, MemorySegment into) throws StoreException {
        if (unreadable.contains(copy.object())) return false;
        try {
            new StoredCopy(store, copy).readPart(0, into);
            return true;
        } catch (StoreException e) {
            if (e.mayWorkLater()) throw e;
            unreadable.add(copy.object());
            if (e.kind() != StoreException.Kind.COLD) LOG.warn("{} is not repacked: {}", copy.object(), e.getMessage());
            return false;
        }
    }
}
