package dev.cairn.tier.copy;

import dev.cairn.proto.CatalogueInode;
import dev.cairn.proto.CatalogueName;
import dev.cairn.proto.ListChangesReply.Row;
import dev.cairn.tier.DirectoryEntry;
import dev.cairn.tier.RemovedNamesIndex;
import dev.cairn.tier.TierContext;
import dev.cairn.tier.Volume;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// The removed names that the catalogue may still have. A line shows its inode as it is now, so the names that later changes have
/// removed count too. The answers are complete for the inodes and names that were given to [#load].
@NullMarked
final class PendingRemovals {
    /// The names that replaced files keep already.
    final List<Row> kept = new ArrayList<>();
    private final Volume volume;
    private final RemovedNamesIndex.Search feed;
    private final Map<Long, Set<Row>> byInode = new HashMap<>();
    private final Map<CatalogueName, Row> byName = new HashMap<>();
    /// The present parents of the directories above removed names; 0 if there is none.
    private final Map<Long, Long> parents = new HashMap<>();

    /// Rows move from the feed to the batches, so this order misses none.
    PendingRemovals(TierContext context) throws IOException {
        volume = context.volume();
        feed = context.batches().removedNamesInFeed();
        for (var line : context.batches().removedNamesTaken()) {
            add(line.getChange());
            if (line.getReplaced()) {
                kept.add(line.getChange());
            }
        }
    }

    void add(Row row) {
        byInode.computeIfAbsent(row.getIno(), _ -> new LinkedHashSet<>()).add(row);
        byName.put(DirectoryEntry.removedBy(row).catalogued(), row);
    }

    void load(Collection<CatalogueInode> lines) throws IOException {
        load(lines.stream().map(CatalogueInode::getIno).toList(), lines.stream().flatMap(line -> line.getNamesList().stream()).toList());
    }

    /// Also loads the directories above the names that these inodes have lost.
    void load(List<Long> inodes, List<CatalogueName> names) throws IOException {
        var keys = new HashSet<Object>(inodes);
        keys.addAll(names);
        feed.find(keys).forEach(this::add);
        var dirs = inodes.stream().flatMap(ino -> above(ino).stream()).distinct().filter(dir -> !parents.containsKey(dir)).toList();
        for (long dir : dirs) {
            parents.put(dir, parent(dir));
        }
        if (!dirs.isEmpty()) {
            load(dirs, List.of());
        }
    }

    /// A directory that cannot be read must not stop a whole batch, unless the mount is gone.
    private long parent(long dir) throws IOException {
        try {
            var name = volume.name(dir, false);
            return name == null ? 0 : name.dir();
        } catch (IOException reportedWithTheName) {
            volume.file(Volume.ROOT);
            return 0;
        }
    }

    Set<Row> of(long ino) {
        return byInode.getOrDefault(ino, Set.of());
    }

    @Nullable Row at(CatalogueName name) {
        return byName.get(name);
    }

    /// Whether the inode has a name that another one has lost.
    boolean isSuccessor(CatalogueInode line) {
        return line.getNamesList().stream().anyMatch(byName::containsKey);
    }

    /// The directories from which an inode was removed. For such a directory, its present parent counts too.
    List<Long> above(long ino) {
        var dirs = new ArrayList<>(of(ino).stream().map(Row::getOldDir).toList());
        dirs.add(parents.getOrDefault(ino, 0L));
        dirs.removeIf(dir -> dir <= Volume.ROOT);
        return dirs;
    }

    /// The removed names of an inode, and of all directories [#above] it.
    List<Row> atOrAbove(long ino, Set<Long> visited) {
        var rows = new ArrayList<Row>();
        if (visited.add(ino)) {
            rows.addAll(of(ino));
            above(ino).forEach(dir -> rows.addAll(atOrAbove(dir, visited)));
        }
        return rows;
    }
}
