package dev.cairn.tier.copy;

import dev.cairn.filesystem.Inode;
import dev.cairn.proto.BatchLine;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.text.Reason;
import dev.cairn.tier.Batches;
import dev.cairn.tier.Batches.Batch;
import dev.cairn.tier.DirectoryEntry;
import dev.cairn.tier.Policy;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.Volume;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Keeps a path in the catalogue while one inode replaces another there, as when an editor saves or a log rotates.
///
/// A name leaves its inode's line only in an object that also has the successor with a copy. So a batch copies successors, quiet or
/// not. If that fails, the old inode keeps the name and is looked at again later. A directory succeeds another together with all its
/// files: see [SuccessorTrees].
@NullMarked
final class Successors {
    private static final Logger LOG = LoggerFactory.getLogger(Successors.class);

    private final TierContext context;
    private final Volume volume;
    private final Batch batch;
    private final Policy.Copying wanted;
    /// The successors' lines from before their upload. A file that is saved often is gone again afterwards.
    private final Map<Long, CatalogueInode> early = new HashMap<>();
    private final SuccessorTrees trees;
    private final SuccessorTrees.Uploader uploader;
    /// By successor, the files below it.
    private final Map<Long, List<Row>> below = new HashMap<>();
    private final long beganSeq;
    private PendingRemovals removed;

    Successors(TierContext context, Batch batch, Policy.Copying wanted, SuccessorTrees trees, SuccessorTrees.Uploader uploader)
            throws IOException {
        this.context = context;
        this.batch = batch;
        this.wanted = wanted;
        this.trees = trees;
        this.uploader = uploader;
        volume = context.volume();
        beganSeq = volume.commit();
        removed = new PendingRemovals(context);
    }

    /// Adds the successors of the batch's inodes to the batch, and then their successors.
    void addToBatch() throws IOException {
        // The feed has no removed name for a file that was replaced long ago, and is tried again now.
        batch.lines.stream().filter(line -> line.getBusyVersion() != 0).map(BatchLine::getChange)
                .forEach(row -> removed.add(row.toBuilder().setOldDir(row.getDir()).setOldPath(row.getPath()).build()));
        var visited = new HashSet<Long>();
        var predecessors = List.copyOf(batch.changes.keySet());
        while (!predecessors.isEmpty()) {
            removed.load(predecessors, predecessors.stream().flatMap(this::names).toList());
            var found = new LinkedHashMap<Long, BatchLine>();
            for (long ino : predecessors) {
                try {
                    var rows = removed.atOrAbove(ino, visited);
                    // The inode may be a successor itself.
                    names(ino).map(removed::at).filter(Objects::nonNull).forEach(rows::add);
                    for (var row : rows) {
                        long dueSeconds = batch.line(ino).getDueSec();
                        successors(row).forEach(next ->
                                found.putIfAbsent(next.getIno(), Batches.changed(next).toBuilder().setDueSec(dueSeconds).build()));
                    }
                } catch (IOException e) {
                    batch.putOff(ino, e);
                }
            }
            found.keySet().removeAll(batch.changes.keySet());
            if (!found.isEmpty()) {
                batch.append(List.copyOf(found.values()));
            }
            predecessors = List.copyOf(found.keySet());
        }
    }

    private Stream<CatalogueName> names(long ino) {
        return batch.rows(ino).stream().map(row -> DirectoryEntry.of(row.getDir(), row.getPath()).catalogued());
    }

    /// The inode that has the removed name now, and what must come with it.
    private List<Row> successors(Row row) throws IOException {
        long ino = DirectoryEntry.removedBy(row).holder(volume);
        if (ino == 0 || early.containsKey(ino)) {
            return List.of();
        }
        early.put(ino, volume.describe(ino, 0, context.tier()));
        var files = trees.below(ino, row.getSeq(), wanted, uploader);
        below.put(ino, files);
        return Stream.concat(Stream.of(Row.newBuilder().setIno(ino).setDir(row.getOldDir()).setPath(row.getOldPath()).build()),
                files.stream()).toList();
    }

    /// Changes the lines so that no path loses its copy.
    ///
    /// @param lines by inode
    void keepNames(Map<Long, CatalogueInode> lines) throws IOException {
        early.forEach((ino, line) -> {
            var copy = batch.noted.get(ino);
            if (copy != null && lines.containsKey(ino) && lines.get(ino).getMode() == 0) {
                lines.put(ino, line.toBuilder().setSeq(beganSeq).clearCopy().setOlderCopy(copy.toString()).build());
            }
        });
        removed = new PendingRemovals(context);
        removed.load(lines.values());
        keepDirectories(lines);
        var covered = new HashSet<CatalogueName>();
        lines.values().stream().filter(line -> !CatalogueTree.lacksContents(line)).forEach(line -> covered.addAll(line.getNamesList()));
        for (var line : List.copyOf(lines.values())) {
            try {
                for (var row : removed.of(line.getIno())) {
                    var name = DirectoryEntry.removedBy(row).catalogued();
                    if (!covered.contains(name) && mustKeep(line, row)) {
                        batch.replaced(row);
                        // A file can have both names. Anything else keeps its previous line.
                        lines.computeIfPresent(line.getIno(),
                                (_, now) -> TierCopy.of(now) == null ? null : now.toBuilder().addNames(name).build());
                    }
                }
            } catch (IOException e) {
                lines.remove(line.getIno());
                batch.withhold(line.getIno());
                LOG.warn("inode {} enters the catalogue later: {}", line.getIno(), Reason.of(e));
            }
        }
    }

    private static boolean isDirectory(CatalogueInode line) {
        return (line.getMode() & Inode.S_IFMT) == Inode.S_IFDIR;
    }

    /// Withholds the lines of replaced directories, of what was removed from them, and of their successors, unless every successor is
    /// complete. They go together, because a directory in a rotation is both predecessor and successor.
    private void keepDirectories(Map<Long, CatalogueInode> lines) throws IOException {
        var above = new HashMap<Long, Set<Long>>();
        var successors = new HashSet<Long>();
        var involved = new ArrayList<Long>();
        for (var line : lines.values()) {
            var awaited = new HashSet<>(succeedingDirectories(line.getIno(), above));
            if (isDirectory(line) && removed.isSuccessor(line)) {
                awaited.add(line.getIno());
            }
            if (!awaited.isEmpty()) {
                successors.addAll(awaited);
                involved.add(line.getIno());
            }
        }
        if (!successors.stream().allMatch(dir -> isComplete(dir, lines))) {
            involved.forEach(lines::remove);
            involved.forEach(batch::withhold);
        }
    }

    /// The directories that have replaced this inode, or a directory from which it was removed.
    private Set<Long> succeedingDirectories(long ino, Map<Long, Set<Long>> known) throws IOException {
        var found = new HashSet<Long>();
        var before = known.putIfAbsent(ino, found);
        if (before != null) {
            return before;
        }
        for (var row : removed.of(ino)) {
            try {
                long holder = DirectoryEntry.removedBy(row).holder(volume);
                if (holder != 0 && holder != ino && isDirectory(volume.describe(holder, 0, context.tier()))) {
                    found.add(holder);
                }
            } catch (IOException reportedWithTheName) {
                volume.file(Volume.ROOT);
            }
        }
        for (long dir : removed.above(ino)) {
            found.addAll(succeedingDirectories(dir, known));
        }
        return found;
    }

    /// A busy file delays only itself, and so does not count.
    private boolean isComplete(long dir, Map<Long, CatalogueInode> lines) {
        var files = below.get(dir);
        return files != null && lines.containsKey(dir) && files.stream().allMatch(row -> {
            var line = lines.get(row.getIno());
            return line != null && (!CatalogueTree.lacksContents(line) || batch.isBusy(row.getIno())
                    || !wanted.wants(row.getPath().toStringUtf8(), line.getSize(), line.getProject()));
        });
    }

    private boolean mustKeep(CatalogueInode line, Row row) throws IOException {
        var link = DirectoryEntry.removedBy(row);
        long holder = link.holder(volume);
        if (holder == 0 || holder == row.getIno() || CatalogueTree.lacksContents(line)) {
            return false;
        }
        var successor = volume.file(holder);
        if (successor != null && context.tier().lacksCopy(successor)
                && !wanted.wants(row.getOldPath().toStringUtf8(), successor.size(), successor.project())) {
            return false;
        }
        for (var other : removed.kept) {
            if (other.getSeq() > row.getSeq() && DirectoryEntry.removedBy(other).equals(link)
                    && volume.name(other.getIno(), false) != null) {
                return false;
            }
        }
        return line.getMode() != 0 || hadCopy(volume, row);
    }

    /// The volume keeps a deleted inode only if a tier has it.
    static boolean hadCopy(Volume volume, Row row) throws IOException {
        var stillOpen = volume.file(row.getIno());
        return stillOpen != null ? !stillOpen.notes().isEmpty()
                : volume.deleted(row.getSeq() - 1, 0, deleted -> deleted.getIno() != row.getIno());
    }
}
