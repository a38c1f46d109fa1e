package dev.cairn.tier.copy;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.tier.Batches;
import dev.cairn.tier.DirectoryEntry;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.Volume;
import dev.cairn.tier.reclaim.HistorySweep;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.RecentMap;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.NullMarked;

/// Finds what has to enter the catalogue together with a directory that replaces another. A tree that is too large for one batch is
/// copied and catalogued beforehand, in parts that take no path away. The line of its top then switches all paths at once.
@NullMarked
final class SuccessorTrees {
    interface Uploader {
        void upload(List<Row> files) throws IOException;
    }

    private final TierContext context;
    private final Volume volume;
    /// By directory and seq of the replacement, what the parts have left over. Each batch of the old tree's removal asks again.
    private final Map<List<Long>, List<Row>> prepared = new RecentMap<>(100);

    SuccessorTrees(TierContext context) {
        this.context = context;
        volume = context.volume();
    }

    List<Row> below(long top, long replacedSeq, Policy.Copying wanted, Uploader uploader) throws IOException {
        var files = new ArrayList<Row>();
        volume.filesBelow(top, file -> files.add(file) && files.size() < Batches.ROWS);
        return files.size() < Batches.ROWS ? files : prepare(top, replacedSeq, wanted, uploader);
    }

    /// Other batches that need a large tree wait here, so that they neither repeat the work nor pile up withheld lines.
    private synchronized List<Row> prepare(long top, long replacedSeq, Policy.Copying wanted, Uploader uploader) throws IOException {
        var known = prepared.get(List.of(top, replacedSeq));
        if (known != null) {
            return known;
        }
        var walk = new Walk(top, wanted, uploader);
        volume.filesBelow(top, walk::add);
        walk.storePart();
        prepared.put(List.of(top, replacedSeq), walk.left);
        return walk.left;
    }

    private final class Walk {
        final long top;
        final Policy.Copying wanted;
        final Uploader uploader;
        final Map<Long, Row> part = new LinkedHashMap<>();
        final List<Row> left = new ArrayList<>();
        int failedFiles;

        Walk(long top, Policy.Copying wanted, Uploader uploader) {
            this.top = top;
            this.wanted = wanted;
            this.uploader = uploader;
        }

        boolean add(Row file) throws IOException {
            part.put(file.getIno(), file);
            if (part.size() == Batches.ROWS) {
                storePart();
            }
            return true;
        }

        void storePart() throws IOException {
            var uncopied = uncopied(List.copyOf(part.values()));
            if (!uncopied.isEmpty()) {
                uploader.upload(uncopied);
            }
            var failed = uncopied(uncopied);
            left.addAll(failed);
            failedFiles += failed.size();
            if (failedFiles >= Batches.ROWS) {
                throw new IOException(failedFiles + " files in " + volume.path(top) + " have no copy yet");
            }
            var lines = keepingNames(describePart());
            if (!lines.isEmpty()) {
                HistorySweep.added(context, context.catalogue().write(lines), lines);
            }
            part.clear();
        }

        List<Row> uncopied(List<Row> rows) throws IOException {
            var found = new ArrayList<Row>();
            for (var row : rows) {
                var file = volume.file(row.getIno());
                if (file != null && file.size() > 0 && context.tier().copy(file) == null
                        && wanted.wants(row.getPath().toStringUtf8(), file.size(), file.project())) {
                    found.add(row);
                }
            }
            return found;
        }

        /// The lines of the files, and of the directories between them and the top.
        List<CatalogueInode> describePart() throws IOException {
            long seq = volume.commit();
            var lines = new ArrayList<CatalogueInode>();
            var seen = new HashSet<>(List.of(top));
            for (var file : part.values()) {
                lines.add(volume.describe(file.getIno(), seq, context.tier()));
                long dir = file.getDir();
                while (dir > Volume.ROOT && seen.add(dir)) {
                    var line = volume.describe(dir, seq, context.tier());
                    lines.add(line);
                    dir = line.getNamesCount() == 0 ? 0 : line.getNames(0).getDir();
                }
            }
            return lines;
        }

        /// A file keeps the names that it had in the old tree. A directory has only one name, so a moved one is left to the batch.
        List<CatalogueInode> keepingNames(List<CatalogueInode> lines) throws IOException {
            var removed = new PendingRemovals(context);
            removed.load(lines);
            var harmless = new ArrayList<CatalogueInode>();
            var corrections = context.batches().new Queue();
            for (var line : lines) {
                long ino = line.getIno();
                if (line.getMode() == 0 || (!part.containsKey(ino) && (!removed.of(ino).isEmpty() || removed.isSuccessor(line)))) {
                    left.add(Batches.changed(ino).getChange());
                } else if (!CatalogueTree.lacksContents(line)) {
                    harmless.add(withOldNames(line, removed));
                    if (!harmless.getLast().equals(line)) {
                        corrections.add(Batches.changed(ino));
                    }
                }
            }
            corrections.flush();
            return harmless;
        }

        CatalogueInode withOldNames(CatalogueInode line, PendingRemovals removed) throws IOException {
            var both = line.toBuilder();
            for (var row : removed.of(line.getIno())) {
                var entry = DirectoryEntry.removedBy(row);
                if (!both.getNamesList().contains(entry.catalogued())
                        && (!removed.atOrAbove(entry.dir(), new HashSet<>()).isEmpty() || entry.holder(volume) != 0)) {
                    both.addNames(entry.catalogued());
                }
            }
            return both.build();
        }
    }
}
