package dev.cairn.tier.restore;

import dev.cairn.filesystem.Inode;
import dev.cairn.linux.FileNames;
import dev.cairn.proto.CatalogueInode;
import dev.cairn.tier.store.Catalogue;
import dev.cairn.tier.store.CatalogueTree;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/// The part of a catalogue's tree that some paths name: the directories on the way to them, and everything below them.
public final class Selection {
    private static final Path ROOT = Path.of("/");

    /// Sees a directory before its entries.
    public interface Visitor {
        /// @param path from the volume's root, beginning with a slash
        /// @return for a directory, whether to visit its entries
        boolean visit(Path path, CatalogueInode inode) throws IOException;
    }

    private final CatalogueTree tree;
    private final List<Path> wanted;

    /// @param paths from the volume's root; none means everything
    public Selection(CatalogueTree tree, List<Path> paths) {
        this.tree = tree;
        wanted = paths.isEmpty() ? List.of(ROOT) : paths.stream().map(Selection::fromRoot).toList();
    }

    /// The catalogue follows no links, so a path with `..` finds nothing rather than another file.
    private static Path fromRoot(Path path) {
        var whole = ROOT.resolve(path);
        return (whole + "/").contains("/../") ? whole : whole.normalize();
    }

    /// @return the wanted paths that the catalogue does not have
    public List<Path> walk(Visitor visitor) throws IOException {
        var found = new HashSet<>(Set.of(ROOT));
        Map<Long, Boolean> entered = tree.scratchMap("entered");
        entered.clear();
        entered.put(CatalogueTree.ROOT, true);
        walk(CatalogueTree.ROOT, ROOT, visitor, entered, found);
        return wanted.stream().filter(path -> !found.contains(path)).toList();
    }

    private void walk(long dir, Path dirPath, Visitor visitor, Map<Long, Boolean> entered, Set<Path> found) throws IOException {
        tree.list(dir, (name, inode) -> {
            var path = dirPath.resolve(FileNames.path(Catalogue.bytes(name)));
            if (inode == null || wanted.stream().noneMatch(one -> path.startsWith(one) || (isDirectory(inode) && one.startsWith(path)))) {
                return;
            }
            if (wanted.contains(path)) {
                found.add(path);
            }
            // A forged catalogue could put a directory below itself.
            if (visitor.visit(path, inode) && isDirectory(inode) && entered.put(inode.getIno(), true) == null) {
                walk(inode.getIno(), path, visitor, entered, found);
            }
        });
    }

    /// Removes all other names from the tree.
    public void prune() throws IOException {
        prune(CatalogueTree.ROOT, ROOT);
    }

    private void prune(long dir, Path dirPath) throws IOException {
        if (wanted.contains(dirPath)) {
            return;
        }
        tree.list(dir, (name, inode) -> {
            var path = dirPath.resolve(FileNames.path(Catalogue.bytes(name)));
            if (inode == null || wanted.stream().noneMatch(one -> one.startsWith(path))) {
                tree.unlink(dir, name);
            } else {
                prune(inode.getIno(), path);
            }
        });
    }

    public static boolean isDirectory(CatalogueInode inode) {
        return (inode.getMode() & Inode.S_IFMT) == Inode.S_IFDIR;
    }
}
