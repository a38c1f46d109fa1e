package dev.cairn.tier.copy;

import dev.cairn.block.Formats;
import dev.cairn.filesystem.values.Sizes;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.text.Reason;
import dev.cairn.tier.AgentStatus.Task;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.BucketUsers;
import dev.cairn.tier.DirectoryEntry;
import dev.cairn.tier.Layout;
import dev.cairn.tier.PartSums;
import dev.cairn.tier.Policy;
import dev.cairn.tier.Tier;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.TierFile;
import dev.cairn.tier.Volume;
import dev.cairn.tier.copy.CopyRules.Step;
import dev.cairn.tier.reclaim.Collector;
import dev.cairn.tier.reclaim.ExpiryQueue;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.reclaim.Repacking;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.ObjectStore;
import dev.cairn.tier.store.RecentMap;
import dev.cairn.tier.store.StoreException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Works through batches, several at once:
///
///     write down the keys of the new and the replaced objects -> store -> note the copy in each file -> write the catalogue
///         -> delete what nobody needs -> the batch is done
///
/// A copy is noted only if the file had one data_version all the while it was read. After a kill at any point, the next
/// agent does the whole batch again, and deletes the objects that were written down and that no file refers to.
public final class Copier {
    private static final Logger LOG = LoggerFactory.getLogger(Copier.class);
    /// Batches between two looks at whether the catalogue has many small objects.
    private static final int COMPACT_EVERY = 100;
    /// So often a small file is read, or a note is written, before the file counts as busy.
    private static final int TRIES = 4;

    private final TierContext context;
    private final Volume volume;
    private final Tier tier;
    private final ObjectStore store;
    private final Catalogue catalogue;
    private final BucketUsers users;
    private final SuccessorTrees trees;
    /// The waiting rows that [#markReplaced] has dealt with.
    private final Set<Row> marked = ConcurrentHashMap.newKeySet();
    /// The inode and version of each large file that is being sent. A file that changes is in several batches.
    private final Set<List<Long>> sending = ConcurrentHashMap.newKeySet();
    private final Set<Long> cataloguedDirectories = Collections.synchronizedSet(Collections.newSetFromMap(new RecentMap<>(100_000)));
    private final AtomicInteger batchesDone = new AtomicInteger();

    public Copier(TierContext context) throws IOException {
        this.context = context;
        volume = context.volume();
        tier = context.tier();
        store = context.store();
        catalogue = context.catalogue();
        users = new BucketUsers(store, volume.id());
        trees = new SuccessorTrees(context);
    }

    /// Throws when the store as a whole does not work. The batch stays then.
    ///
    /// @param heartbeat runs whenever contents have been read
    public void work(Batch batch, Policy.Copying wanted, Runnable heartbeat) throws IOException {
        LongConsumer progress = _ -> heartbeat.run();
        // After a failed attempt this fails first while the store is away, so the batch does not grow with each attempt.
        users.register(!batch.loose.isEmpty());
        for (var line : batch.lines) {
            if (line.getDeleted() != 0) {
                volume.forgetDeleted(line.getDeleted(), line.getNotesList());
            }
        }
        new PathChanges(context, wanted).follow(batch);
        var successors = new Successors(context, batch, wanted, trees, rows -> uploadAhead(rows, wanted, progress).close());
        successors.addToBatch();
        var retained = new ArrayList<Long>();
        var files = select(batch, wanted, retained);
        for (var upload : share(batch, files.get(Step.COPY))) {
            copy(batch, upload, progress);
        }
        for (var offline : share(batch, files.get(Step.RECALL))) {
            for (var upload : plan(recall(batch, offline.files()))) {
                copy(batch, upload, progress);
            }
        }
        new ObjectLocks(context).lock(batch, retained);
        new Repacking(context).repack(batch, users);
        if (!writeCatalogue(batch, successors)) {
            batch.loose.forEach(batch::putOff);
        } else if (!context.history().get().keeps()) {
            new Collector(context).deleteUnused(batch, users);
        } else if (!batch.loose.isEmpty()) {
            new ExpiryQueue(context).add(batch.loose);
            HistorySweep.request(context);
        }
        batch.done();
        if (batchesDone.incrementAndGet() % COMPACT_EVERY == 0) {
            if (context.history().get().keeps()) {
                HistorySweep.request(context);
            } else {
                catalogue.compactIfMany(Catalogue.SCRATCH);
            }
        }
    }

    /// Copies files in a batch of their own. The caller closes it, and leaves the rest of its work to whoever takes it next.
    ///
    /// @param progress hears the number of bytes whenever contents have been read
    Batch uploadAhead(List<Row> files, Policy.Copying wanted, LongConsumer progress) throws IOException {
        var batch = context.batches().take(context.batches().add(files.stream().map(Batches::changed).toList()));
        if (batch == null) {
            // Another copier was faster, and may wait for this one.
            return uploadAhead(files, wanted, progress);
        }
        try {
            for (var upload : plan(select(batch, wanted, new ArrayList<>()).get(Step.COPY))) {
                copy(batch, upload, progress);
            }
            return batch;
        } catch (IOException | RuntimeException e) {
            batch.close();
            throw e;
        }
    }

    boolean isSending(TierFile file) {
        return sending.contains(List.of(file.ino(), file.version()));
    }

    /// Catalogues the young successors of copied files without contents, so that a restore calls those copies older.
    public void markReplaced() throws IOException {
        var waiting = context.batches().removedNamesWaiting();
        marked.retainAll(Set.copyOf(waiting));
        var fresh = waiting.stream().filter(marked::add).toList();
        try {
            long seq = fresh.isEmpty() ? 0 : volume.commit();
            var lines = new ArrayList<CatalogueInode>();
            for (var row : fresh) {
                long successor = DirectoryEntry.removedBy(row).holder(volume);
                if (successor != 0 && Successors.hadCopy(volume, row)) {
                    lines.add(volume.describe(successor, seq, tier));
                }
            }
            lines.removeIf(line -> !CatalogueTree.lacksContents(line));
            if (!lines.isEmpty()) {
                HistorySweep.added(context, catalogue.write(lines), lines);
            }
        } catch (IOException e) {
            fresh.forEach(marked::remove);
            throw e;
        }
    }

    /// Gives every file whose damaged copy can be replaced to a batch. The note of the damage is what remembers that work.
    ///
    /// @return the numbers of the batches
    public List<Long> queueDamaged() throws IOException {
        var queue = context.batches().new Queue();
        volume.having(tier.damaged(), ino -> {
            var file = volume.file(ino);
            return file == null || decide(file, false) == Step.NOTHING || queue.add(Batches.changed(ino));
        });
        queue.flush();
        return queue.made;
    }

    /// Replaces the damaged copies now, unless an agent is faster. A very large amount is left to agents in part.
    public void replaceDamaged(Policy.Copying wanted) throws IOException {
        for (long nr : queueDamaged()) {
            try (var batch = context.batches().take(nr)) {
                if (batch != null) {
                    work(batch, wanted, () -> {});
                }
            }
        }
    }

    private Map<Step, List<TierFile>> select(Batch batch, Policy.Copying wanted, List<Long> retained) throws IOException {
        Map<Step, List<TierFile>> files = Map.of(Step.COPY, new ArrayList<>(), Step.RECALL, new ArrayList<>());
        var kept = new KeptInodes(context, wanted);
        for (var change : batch.changes.values()) {
            try {
                var file = volume.file(change.getIno());
                var name = file == null ? null : Batches.name(volume, change);
                if (name == null) {
                    continue;
                }
                kept.changed(file, name);
                if (file.regular() && file.retainedUntil() > context.nowSeconds()) {
                    retained.add(file.ino());
                }
                var step = file.regular() ? decide(file, wanted.wants(name.path(), file.size(), file.project())) : Step.NOTHING;
                if (step == Step.LIST) {
                    volume.note(file.ino(), tier.listed(file, context.nowSeconds()));
                } else if (step != Step.NOTHING) {
                    files.get(step).add(file);
                }
            } catch (IOException e) {
                batch.putOff(change.getIno(), e);
            }
        }
        return files;
    }

    private Step decide(TierFile file, boolean wanted) throws IOException {
        return CopyRules.decide(tier, file, wanted, tier.hasCurrentCopy(file) ? List.of() : offline(file), volume.hasFormat(Formats.V3));
    }

    private List<Volume.Extent> offline(TierFile file) throws IOException {
        return !file.hasOffline() ? List.of()
                : volume.extents(file.ino(), 0, file.size(), false).stream().filter(Volume.Extent::offline).toList();
    }

    private List<Upload> plan(List<TierFile> files) throws StoreException {
        return Upload.plan(files, files.stream().anyMatch(file -> file.retainedUntil() != 0) && store.hasObjectLock());
    }

    /// Returns the first uploads, and leaves the others to new batches.
    private List<Upload> share(Batch batch, List<TierFile> files) throws IOException {
        var shares = Upload.shares(plan(files));
        for (var other : shares.subList(1, shares.size())) {
            context.batches().add(other.stream().flatMap(upload -> upload.files().stream()).map(file -> batch.line(file.ino())).toList());
        }
        return shares.getFirst();
    }

    private List<TierFile> recall(Batch batch, List<TierFile> files) throws IOException {
        var online = new ArrayList<TierFile>();
        for (var file : files) {
            try {
                var suppliers = file.suppliers(CopyRules.newestVersion(offline(file)));
                boolean served = suppliers.contains(tier.name()) || volume.hasAgent(suppliers);
                if (!served || !volume.recall(file)) {
                    throw new IOException("it is offline in tier " + String.join(" or ", suppliers)
                            + (served ? ", which has not brought it back" : ", which has no agent"));
                }
                online.add(file);
            } catch (IOException e) {
                putOff(batch, List.of(file), e);
            }
        }
        return online;
    }

    private void copy(Batch batch, Upload upload, LongConsumer progress) throws IOException {
        var first = upload.files().getFirst();
        var contents = List.of(first.ino(), first.version());
        if (!upload.isPack() && !sending.add(contents)) {
            // The sender may have lost its batch. It can note nothing then, and nobody else would remember the file.
            batch.later(first.ino());
            return;
        }
        try {
            var now = upload.isPack() ? first : volume.file(first.ino());
            if (needsCopy(now, first.version())) {
                if (now.version() != first.version()) {
                    throw new FileContents.Changed();
                }
                store(batch, upload, progress);
            }
        } catch (IOException e) {
            putOff(batch, upload.files(), e);
        } finally {
            if (!upload.isPack()) {
                sending.remove(contents);
            }
        }
    }

    /// The file may have been in two batches, and another agent was faster.
    private boolean needsCopy(TierFile file, long version) {
        var copy = file == null ? null : tier.copy(file);
        return file != null && (copy == null || copy.version() < version || (file.version() == version && !tier.hasCurrentCopy(file)));
    }

    /// Trouble with one file or object postpones these files. An empty object of the catalogue shows whether the store as a whole fails.
    private void putOff(Batch batch, List<TierFile> files, IOException why) throws IOException {
        if (why instanceof StoreException trouble && trouble.mayWorkLater()) {
            // A full store refuses file after file, and so many probes would use up its reserve.
            if (trouble.kind() != StoreException.Kind.OTHER || !why.getMessage().equals(context.status().trouble(Task.UPLOADING))) {
                catalogue.write(List.of());
            }
            context.status().fails(Task.UPLOADING, why);
        }
        for (var file : files) {
            if (tier.damage(file) != null) {
                LOG.warn("the damaged copy of inode {} is not replaced yet: {}", file.ino(), Reason.of(why));
            } else if (why instanceof FileContents.Changed) {
                batch.busy(file);
            } else {
                batch.putOff(file.ino(), why);
            }
        }
    }

    private void store(Batch batch, Upload upload, LongConsumer progress) throws IOException {
        var object = upload.key(batch.newId());
        var replaced = upload.files().stream().map(tier::copy).filter(Objects::nonNull).map(TierCopy::object);
        batch.writeDown(Stream.concat(Stream.of(object), replaced).toList());
        var copies = storeContents(object, upload, progress, (file, why) -> putOff(batch, List.of(file), why));
        boolean used = false;
        for (var copy : copies.entrySet()) {
            used |= note(batch, copy.getKey(), copy.getValue());
        }
        if (!used) {
            new Collector(context).delete(batch, List.of(object));
        }
        batch.loose.remove(object);
    }

    private boolean note(Batch batch, TierFile seen, TierCopy copy) throws IOException {
        long ino = seen.ino();
        var change = batch.changes.get(ino);
        // A try fails when the file changes, or another agent moves the old copy, at this moment.
        for (int tries = 0; tries < TRIES; tries++) {
            // All other notes of a tier follow that of its copy, and the write is refused if one has come.
            var file = tries == 0 && seen.notes().isEmpty() ? seen : volume.file(ino);
            if (!needsCopy(file, copy.version())) {
                if (file == null && DirectoryEntry.of(change.getDir(), change.getPath()).holder(volume) != 0) {
                    batch.busy(seen);
                }
                return false;
            }
            batch.writeDown(Stream.ofNullable(tier.copy(file)).map(TierCopy::object).toList());
            if (batch.note(ino, tier.copied(file, copy, context.nowSeconds()))) {
                batch.noted.put(ino, copy);
                context.status().copiedFiles.incrementAndGet();
                context.status().copiedBytes.addAndGet(copy.size());
                return true;
            }
        }
        if (Objects.requireNonNullElse(volume.file(ino), seen).version() == seen.version()) {
            batch.later(ino);
        } else {
            batch.busy(seen);
        }
        return false;
    }

    /// Hears of a file that is left out of its pack.
    interface LeftOut {
        void because(TierFile file, IOException why) throws IOException;
    }

    Map<TierFile, TierCopy> storeContents(String object, Upload upload, LongConsumer progress, LeftOut leftOut) throws IOException {
        return upload.isPack() ? storePack(object, upload.files(), progress, leftOut)
                : Map.of(upload.files().getFirst(), storeFile(object, upload.files().getFirst(), progress));
    }

    private Map<TierFile, TierCopy> storePack(String object, List<TierFile> files, LongConsumer progress, LeftOut leftOut)
            throws IOException {
        var copies = new LinkedHashMap<TierFile, TierCopy>();
        try (var arena = Arena.ofShared()) {
            long unread = files.stream().mapToLong(TierFile::size).sum();
            // Files may have grown since they were planned.
            var pack = arena.allocate(Math.min(2 * unread + Sizes.BLOCK_BYTES, Upload.PACK_BYTES));
            long end = 0;
            for (var file : files) {
                unread -= file.size();
                try {
                    var copy = readSmall(file, object, pack.asSlice(0, pack.byteSize() - unread), end, progress);
                    copies.put(file, copy);
                    end += copy.size();
                } catch (IOException e) {
                    leftOut.because(file, e);
                }
            }
            if (end > 0) {
                store.put(object, ObjectStore.Contents.of(pack.asSlice(0, end)));
            }
        }
        return copies;
    }

    private TierCopy readSmall(TierFile planned, String object, MemorySegment pack, long offset, LongConsumer progress)
            throws IOException {
        var file = planned;
        for (int tries = 1; ; tries++) {
            try (var source = new FileContents(context, file, false, progress)) {
                source.read(0, pack.asSlice(offset, file.size()));
                return new TierCopy(file.version(), file.size(), object, offset, PartSums.whole(source.sums));
            } catch (FileContents.Changed e) {
                file = volume.file(file.ino());
                if (tries == TRIES || file == null || file.size() == 0 || offset + file.size() > pack.byteSize()) {
                    throw e;
                }
            }
        }
    }

    private TierCopy storeFile(String object, TierFile file, LongConsumer progress) throws IOException {
        try (var contents = new FileContents(context, file, volume.hasFormat(Formats.V3), progress)) {
            store.put(object, contents);
            byte[] map = contents.layout.text();
            var copy = new TierCopy(file.version(), file.size(), object, 0, PartSums.whole(contents.sums), contents.size(),
                    contents.size() == file.size() ? "" : PartSums.of(MemorySegment.ofArray(map)));
            if (copy.hasSumsObject()) {
                store.put(PartSums.besides(object), ObjectStore.Contents.of(contents.sums));
            }
            if (copy.hasHoles()) {
                store.put(Layout.besides(object), ObjectStore.Contents.of(map));
            }
            // The note of a copy of one piece has the SHA-256 already. Other parts are sent in parallel, so it takes a second read.
            if (copy.keys().size() > 1 && volume.hasFormat(Formats.V3)) {
                contents.online.recordDigest(() -> progress.accept(0));
            }
            return copy;
        }
    }

    /// Returns whether the catalogue has every inode of the batch. The seq comes first: whatever is looked at later has at least that.
    private boolean writeCatalogue(Batch batch, Successors successors) throws IOException {
        long seq = volume.commit();
        var described = new LinkedHashMap<Long, CatalogueInode>();
        for (long ino : batch.changes.keySet()) {
            try {
                described.put(ino, volume.describe(ino, seq, tier));
            } catch (IOException e) {
                batch.putOff(ino, e);
            }
        }
        var inodes = new ArrayList<>(described.values());
        var parents = addParents(batch, inodes, seq);
        inodes.forEach(line -> described.put(line.getIno(), line));
        successors.keepNames(described);
        if (!described.isEmpty()) {
            var lines = List.copyOf(described.values());
            HistorySweep.added(context, catalogue.write(lines), lines);
            parents.stream().filter(described::containsKey).forEach(cataloguedDirectories::add);
        }
        return described.keySet().containsAll(batch.changes.keySet());
    }

    /// A busy directory gets into a batch much later than its files, and a restore would not find the files below it.
    private Set<Long> addParents(Batch batch, List<CatalogueInode> lines, long seq) {
        var parents = new HashSet<Long>();
        for (int i = 0; i < lines.size(); i++) {
            for (var name : lines.get(i).getNamesList()) {
                long dir = name.getDir();
                if (dir != Volume.ROOT && !cataloguedDirectories.contains(dir) && parents.add(dir) && !batch.changes.containsKey(dir)) {
                    try {
                        lines.add(volume.describe(dir, seq, tier));
                    } catch (IOException e) {
                        parents.remove(dir);
                        LOG.warn("directory {} enters the catalogue later: {}", dir, Reason.of(e));
                    }
                }
            }
        }
        return parents;
    }
}
