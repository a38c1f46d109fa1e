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
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// Finds what a path has held in a catalogue. Renames give a path to one inode after another, so it replays the lines of those inodes and
/// of their directories, and looks the path up after each step.
public final class PathVersions {
    private record Name(long dir, String name) {}

    private record Link(long dir, String name, long ino) {}

    private final CatalogueTree tree;
    private final List<String> names = new ArrayList<>();
    private final Map<Long, CatalogueInode> replayed = new HashMap<>();
    private final Map<Name, Set<Long>> claims = new HashMap<>();
    private final List<CatalogueInode> versions = new ArrayList<>();

    private PathVersions(CatalogueTree tree, Path path) {
        this.tree = tree;
        path.forEach(name -> names.add(Catalogue.text(ByteString.copyFrom(FileNames.bytes(name)))));
    }

    /// Returns one line for each change of the contents, the oldest first. A line without a mode says that the file left the path.
    ///
    /// @param path from the volume's root
    public static List<CatalogueInode> of(CatalogueTree tree, Path path) {
        return new PathVersions(tree, path).find();
    }

    private List<CatalogueInode> find() {
        var steps = inodes().stream().flatMap(ino -> lines(ino).stream())
                .collect(Collectors.groupingBy(CatalogueInode::getStoredMs, TreeMap::new, Collectors.toList()));
        steps.forEach((millis, lines) -> {
            lines.forEach(this::replay);
            var file = lookUp();
            if (!versions.isEmpty()) {
                add(file.toBuilder().setStoredMs(millis).build());
            } else if (file.getMode() != 0) {
                // The first file at a path brings the versions that it had under earlier names.
                lines(file.getIno()).stream().filter(line -> line.getStoredMs() <= millis).forEach(this::add);
            }
        });
        return versions;
    }

    private List<CatalogueInode> lines(long ino) {
        return tree.timeline(ino, tree.horizonMillis()).spans().stream().map(Timeline.Span::line).toList();
    }

    private void replay(CatalogueInode line) {
        var before = replayed.put(line.getIno(), line);
        if (before != null) {
            before.getNamesList().forEach(name -> claimants(name.getDir(), name.getName()).remove(line.getIno()));
        }
        line.getNamesList().forEach(name -> claimants(name.getDir(), name.getName()).add(line.getIno()));
    }

    private Set<Long> claimants(long dir, String name) {
        return claims.computeIfAbsent(new Name(dir, name), _ -> new HashSet<>());
    }

    /// Of two inodes with one name the later line wins, as in a restore. Without a file at the path, the result has no mode.
    private CatalogueInode lookUp() {
        var none = CatalogueInode.getDefaultInstance();
        var found = CatalogueInode.newBuilder().setIno(CatalogueTree.ROOT).build();
        for (var name : names) {
            found = claimants(found.getIno(), name).stream().map(replayed::get)
                    .max(CatalogueTree.CLAIMS).orElse(none);
        }
        return Selection.isDirectory(found) ? none : found;
    }

    private void add(CatalogueInode line) {
        if (TierCopy.of(line) == null && line.getSize() > 0) {
            return;
        }
        if (versions.isEmpty() || !contents(line).equals(contents(versions.getLast()))) {
            versions.add(line);
        } else if (line.getOlderCopy().isEmpty()) {
            // The later line has the permissions that these contents had last, and their new copy if the first was damaged.
            versions.add(line.toBuilder().setStoredMs(versions.removeLast().getStoredMs()).build());
        }
    }

    private static String contents(CatalogueInode line) {
        var copy = TierCopy.of(line);
        return line.getMode() == 0 ? "deleted" : line.getIno() + (copy == null ? "" : " " + copy.version() + " " + copy.sum());
    }

    /// The inodes that may have been at the path, or on the way to it.
    private Set<Long> inodes() {
        var links = new HashSet<Link>();
        for (var timeline : tree.timelines(tree.horizonMillis())) {
            timeline.spans().stream().flatMap(span -> span.line().getNamesList().stream()).filter(name -> names.contains(name.getName()))
                    .forEach(name -> links.add(new Link(name.getDir(), name.getName(), timeline.present().getIno())));
        }
        var all = new HashSet<Long>();
        var found = Set.of(CatalogueTree.ROOT);
        for (var name : names) {
            var dirs = found;
            found = links.stream().filter(link -> link.name.equals(name) && dirs.contains(link.dir)).map(Link::ino)
                    .collect(Collectors.toSet());
            all.addAll(found);
        }
        return all;
    }
}
