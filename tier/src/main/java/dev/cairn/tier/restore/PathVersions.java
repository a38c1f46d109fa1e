package dev.cairn.tier.restore;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.TierCopy;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import dev.cairn.tier.store.Timeline;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/// Finds the versions of a file in a catalogue. Many programs save by renaming a new file over the old one, so every inode counts that
/// has had the path.
public final class PathVersions {
    private record Link(long dir, String name, long ino) {}

    private PathVersions() {}

    /// Returns one line for each change of the contents, the oldest first. A line without a mode says that the file was deleted.
    ///
    /// @param path from the volume's root
    public static List<CatalogueInode> of(CatalogueTree tree, Path path) {
        var lines = new ArrayList<CatalogueInode>();
        for (long ino : inodes(tree, path)) {
            var spans = tree.timeline(ino, tree.horizonMillis()).spans();
            if (!Selection.isDirectory(spans.getFirst().line())) {
                lines.addAll(changes(spans));
            }
        }
        lines.sort(Comparator.comparingLong(CatalogueInode::getStoredMs).thenComparingLong(CatalogueInode::getSeq)
                .thenComparing(line -> line.getMode() != 0));
        // A file whose successor came in the same batch was replaced.
        var arrivals = lines.stream().filter(line -> line.getMode() != 0).map(CatalogueInode::getSeq).collect(Collectors.toSet());
        lines.removeIf(line -> line.getMode() == 0 && arrivals.contains(line.getSeq()));
        return lines;
    }

    private static List<CatalogueInode> changes(List<Timeline.Span> spans) {
        var lines = new ArrayList<CatalogueInode>();
        String last = null;
        for (var span : spans) {
            var line = span.line();
            var copy = TierCopy.of(line);
            if (copy == null && line.getSize() > 0) {
                continue;
            }
            var contents = line.getMode() == 0 ? "deleted" : copy == null ? "" : copy.version() + " " + copy.sum();
            if (!contents.equals(last)) {
                lines.add(line);
            } else if (line.getOlderCopy().isEmpty()) {
                // The later line has the permissions that these contents had last, and their new copy if the first was damaged.
                lines.add(line.toBuilder().setStoredMs(lines.getLast().getStoredMs()).setSeq(lines.removeLast().getSeq()).build());
            }
            last = contents;
        }
        return lines;
    }

    private static Set<Long> inodes(CatalogueTree tree, Path path) {
        var names = new ArrayList<String>();
        path.forEach(name -> names.add(Catalogue.text(ByteString.copyFrom(FileNames.bytes(name)))));
        var links = new HashSet<Link>();
        for (var timeline : tree.timelines(tree.horizonMillis())) {
            timeline.spans().stream().flatMap(span -> span.line().getNamesList().stream()).filter(name -> names.contains(name.getName()))
                    .forEach(name -> links.add(new Link(name.getDir(), name.getName(), timeline.present().getIno())));
        }
        var found = Set.of(CatalogueTree.ROOT);
        for (var name : names) {
            var dirs = found;
            found = links.stream().filter(link -> link.name.equals(name) && dirs.contains(link.dir)).map(Link::ino)
                    .collect(Collectors.toSet());
        }
        return found;
    }
}
