package dev.cairn.tier;

import dev.cairn.proto.BatchLine;
import dev.cairn.proto.StatMoreReply;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/// Copies the files of batches, for several threads: each works on one batch after the other.
///
///     write down the new object's key, and those that are replaced -> store it -> note in each file where its copy is -> write the catalogue
///         -> delete what nobody needs -> the batch is done
///
/// A copy is noted only if the file has the data_version still that it had before it was read. Killed anywhere, the next agent does all of it
/// again, and deletes what has been written down and nobody refers to.
final class Copier {
    /// What is more than this is shared with other agents.
    private static final long BATCH_BYTES = 4L << 30;
    /// Batches between two looks whether the catalogue has many small objects.
    private static final int CATALOGUE_LOOKED_AT = 100;

    private final MountedVolume volume;
    private final Tier tier;
    private final ObjectStore store;
    private final Batches batches;
    private final AgentStatus status;
    private final Catalogue catalogue;
    private final TreeReader tree;
    private final BucketUsers users;
    private final Recalls recalls;
    private final Set<StagePlan.FileVersion> sending = ConcurrentHashMap.newKeySet();
    private final AtomicInteger batchesDone = new AtomicInteger();

    Copier(MountedVolume volume, Tier tier, ObjectStore store, Batches batches, AgentStatus status) throws IOException {
        this.volume = volume;
        this.tier = tier;
        this.store = store;
        this.batches = batches;
        this.status = status;
        catalogue = new Catalogue(store, volume.id());
        tree = new TreeReader(volume, tier);
        users = new BucketUsers(store, volume.id());
        recalls = new Recalls(volume, tier);
    }

    /// @param progress runs whenever contents have been read
    /// @throws StoreException when the store does not work: the batch is there still
    void work(Batch batch, Policy.Copying wanted, Runnable progress) throws IOException {
        // An earlier attempt has failed. While the store is away this fails first, so the batch does not grow with each attempt.
        if (!batch.loose().isEmpty()) users.register();
        else users.registerOnce();
        for (var line : batch.lines)
            if (line.getDeleted() != 0) volume.forgetDeleted(line.getDeleted(), line.getNotesList());
        var files = new ArrayList<StatMoreReply>();
        var kept = new KeptInodes(volume, tier, wanted);
        var elsewhere = new ArrayList<StatMoreReply>();
        for (var change : batch.changes.values())
            try {
                var file = volume.look(change.getIno());
                if (file != null) kept.changed(file, change);
                if (file == null || !isToCopy(batch, file, wanted)) continue;
                if (isReadable(file)) files.add(file);
                // Contents in an archive that is no tier are copied when somebody has recalled them.
                else if (!Tier.holders(file).isEmpty()) elsewhere.add(file);
            } catch (IOException e) {
                batch.putOff(change.getIno(), e);
            }
        // Objects that perhaps nobody refers to: what a killed agent has left, and what this one replaces.
        var loose = new LinkedHashSet<>(batch.loose());
        for (var upload : share(batch, Upload.plan(files))) copyOrPutOff(batch, upload, loose, progress);
        for (var upload : share(batch, Upload.plan(elsewhere)))
            for (var recalled : Upload.plan(recall(batch, upload))) copyOrPutOff(batch, recalled, loose, progress);
        repack(batch, loose);
        // After the copies have been noted. What happens to these files from now on is told by another batch.
        var inodes = tree.read(batch);
        if (!inodes.isEmpty()) catalogue.write(inodes);
        if (inodes.size() == batch.changes.size()) deleteUnused(batch, loose);
        else loose.forEach(batch::putOff);
        batch.done();
        if (batchesDone.incrementAndGet() % CATALOGUE_LOOKED_AT == 0) catalogue.compactIfMany(Path.of(System.getProperty("java.io.tmpdir")));
    }

    private boolean isToCopy(Batch batch, StatMoreReply file, Policy.Copying wanted) throws IOException {
        if (!TreeReader.isFile(file.getMode())) return false;
        if (hasCopy(batch, file)) {
            // It was staged by hand, or by an agent that was killed before it said so.
            if (file.getOnlineBlocks() > 0 && !tier.hasPosition(file)) volume.note(file, tier.online(file, System.currentTimeMillis() / 1000), 0);
            return false;
        }
        var change = batch.changes.get(file.getIno());
        var path = change.getPath().isEmpty() ? volume.path(file.getIno()) : change.getPath().toStringUtf8();
        return path != null && wanted.wants(path, file.getSize(), file.getProject());
    }

    private boolean hasCopy(Batch batch, StatMoreReply file) {
        var copy = tier.copy(file);
        return copy != null && copy.version() == file.getDataVersion() && !copy.object().equals(batch.missing.get(file.getIno()));
    }

    /// The copy from which offline blocks may be read. Agents of format 2 could not stage such blocks from the next copy.
    private TierCopy previous(StatMoreReply file) throws IOException {
        return file.getOfflineBlocks() > 0 && volume.hasFormat3() ? tier.copy(file) : null;
    }

    /// Whether all contents are online or in this tier.
    private boolean isReadable(StatMoreReply file) throws IOException {
        var old = previous(file);
        return file.getOfflineBlocks() == 0
                || old != null && volume.extents(file.getIno(), 0, file.getSize()).stream().allMatch(extent -> old.covers(extent.version()));
    }

    private List<StatMoreReply> recall(Batch batch, Upload upload) throws IOException {
        var online = new ArrayList<StatMoreReply>();
        for (var file : upload.files())
            try {
                recalls.bring(file);
                online.add(file);
            } catch (IOException e) {
                batch.putOff(file.getIno(), e);
            }
        return online;
    }

    /// Returns the first uploads, and leaves the others to new batches.
    private List<Upload> share(Batch batch, List<Upload> uploads) throws IOException {
        var shares = new ArrayList<List<Upload>>(List.of(new ArrayList<>()));
        long bytes = 0;
        for (var upload : uploads) {
            if (bytes > 0 && bytes + upload.bytes() > BATCH_BYTES) {
                shares.add(new ArrayList<>());
                bytes = 0;
            }
            shares.getLast().add(upload);
            bytes += upload.bytes();
        }
        for (var other : shares.subList(1, shares.size()))
            batches.add(other.stream().flatMap(upload -> upload.files().stream()).map(file -> batch.line(file.getIno())).toList());
        return shares.getFirst();
    }

    // ---- copying

    private void copyOrPutOff(Batch batch, Upload upload, Set<String> loose, Runnable progress) throws IOException {
        // A file that changes is in several batches. Two threads would send the same contents.
        var first = upload.files().getFirst();
        var contents = new StagePlan.FileVersion(first.getIno(), first.getDataVersion());
        if (!upload.isPack() && !sending.add(contents)) return;
        try {
            copy(batch, upload, loose, progress);
        } catch (IOException e) {
            for (var file : upload.files()) putOff(batch, file, e);
        } finally {
            if (!upload.isPack()) sending.remove(contents);
        }
    }

    /// Trouble with one file or object postpones that file. Trouble with the store ends the batch.
    private static void putOff(Batch batch, StatMoreReply file, IOException why) throws IOException {
        if (why instanceof StoreException trouble && trouble.mayWorkLater()) throw trouble;
        if (!(why instanceof FileContents.Changed)) batch.putOff(file.getIno(), why);
    }

    private void copy(Batch batch, Upload upload, Set<String> loose, Runnable progress) throws IOException {
        if (!upload.isPack()) {
            var now = volume.look(upload.files().getFirst().getIno());
            if (now == null || now.getDataVersion() != upload.files().getFirst().getDataVersion() || hasCopy(batch, now)) return;
        }
        var object = upload.key(batch.newId());
        var objects = new LinkedHashSet<>(List.of(object));
        for (var file : upload.files()) {
            var old = tier.copy(file);
            if (old != null) objects.add(old.object());
        }
        batch.writeDown(objects);
        loose.addAll(objects);
        var copies = upload.isPack() ? storePack(batch, object, upload.files(), progress) : storeFile(object, upload.files().getFirst(), progress);
        int noted = 0;
        for (var copied : copies.entrySet()) {
            var file = copied.getKey();
            if (!note(batch, file.getIno(), copied.getValue(), loose)) continue;
            noted++;
            status.copiedFiles.incrementAndGet();
            status.copiedBytes.addAndGet(file.getSize());
        }
        if (noted == 0) delete(List.of(object));
        loose.remove(object);
    }

    private boolean note(Batch batch, long ino, TierCopy copy, Set<String> loose) throws IOException {
        // A second try is needed when another agent moves the old copy at this moment.
        for (int tries = 0; tries < 2; tries++) {
            var file = volume.look(ino);
            // It may have been in two batches, and another agent was faster.
            if (file == null || file.getDataVersion() != copy.version() || hasCopy(batch, file)) return false;
            var old = tier.copy(file);
            if (old != null && loose.add(old.object())) batch.writeDown(List.of(old.object()));
            if (!volume.note(file, tier.copied(file, copy, System.currentTimeMillis() / 1000), batch.ino)) continue;
            status.isWhole(ino);
            return true;
        }
        batch.putOff(ino, new IOException("another agent works on it"));
        return false;
    }

    private Map<StatMoreReply, TierCopy> storePack(Batch batch, String object, List<StatMoreReply> files, Runnable progress) throws IOException {
        var copies = new LinkedHashMap<StatMoreReply, TierCopy>();
        try (var arena = Arena.ofShared()) {
            var pack = arena.allocate(files.stream().mapToLong(StatMoreReply::getSize).sum());
            long end = 0;
            for (var file : files) {
                var contents = pack.asSlice(end, file.getSize());
                try (var source = new FileContents(volume, store, file, previous(file), false, progress)) {
                    source.read(0, contents);
                    copies.put(file, new TierCopy(file.getDataVersion(), file.getSize(), object, end, PartSums.whole(source.sums)));
                    end += file.getSize();
                } catch (IOException e) {
                    putOff(batch, file, e);
                }
            }
            if (end > 0) store.put(object, ObjectStore.Contents.of(pack.asSlice(0, end)));
        }
        return copies;
    }

    private Map<StatMoreReply, TierCopy> storeFile(String object, StatMoreReply file, Runnable progress) throws IOException {
        try (var contents = new FileContents(volume, store, file, previous(file), volume.hasFormat3(), progress)) {
            store.put(object, contents);
            byte[] map = contents.layout.text();
            var copy = new TierCopy(file.getDataVersion(), file.getSize(), object, 0, PartSums.whole(contents.sums), contents.size(),
                    contents.size() == file.getSize() ? "" : PartSums.of(MemorySegment.ofArray(map)));
            if (copy.hasSumsObject()) store.put(PartSums.besides(object), ObjectStore.Contents.of(contents.sums));
            if (copy.hasHoles()) store.put(Layout.besides(object), ObjectStore.Contents.of(map));
            if ((copy.hasSumsObject() || copy.hasHoles()) && volume.hasFormat3()) contents.recordDigest();
            return Map.of(file, copy);
        } catch (FileContents.Changed e) {
            return Map.of();
        }
    }

    // ---- deleting

    private void repack(Batch batch, Set<String> loose) throws IOException {
        var old = loose.stream().filter(object -> Upload.isPack(object) && !batches.exists(Upload.batch(object))).toList();
        if (old.isEmpty() || !users.others().isEmpty()) return;
        var packs = new Repacking(volume, tier, store);
        for (var pack : old) packs.look(pack);
        packs.moveAll(batch);
    }

    /// The only place that deletes an object which a file may have referred to. The order of the questions matters:
    ///
    /// 1. Is the batch that stored it done? Otherwise it may still note the object in a file.
    /// 2. Does no file refer to it, not even in a snapshot? Asking commits all notes.
    /// 3. Does the catalogue know that? Otherwise a restore would look for it.
    /// 4. Is this volume alone in the bucket? A volume that comes later reads that catalogue. If it is not, [BucketSweep] finds the object again.
    private void deleteUnused(Batch batch, Set<String> loose) throws IOException {
        if (loose.isEmpty()) return;
        batch.append(List.of(BatchLine.newBuilder().setCatalogued(true).build()));
        var unused = new ArrayList<String>();
        for (var object : loose) {
            if (batches.exists(Upload.batch(object))) batch.putOff(object);
            else if (!volume.hasOrHad(tier.reference(object))) unused.add(object);
        }
        if (unused.isEmpty()) return;
        unused.removeAll(batches.beingReplaced());
        if (users.others().isEmpty()) delete(unused);
    }

    private void delete(List<String> objects) throws IOException {
        if (objects.isEmpty()) return;
        store.delete(objects.stream()
                .flatMap(object -> Upload.isPack(object) ? Stream.of(object) : Stream.of(PartSums.besides(object), Layout.besides(object), object)).toList());
    }
}
