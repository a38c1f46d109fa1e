package dev.cairn.trees.tree;

import dev.cairn.filesystem.Inode;
import dev.cairn.filesystem.client.Snapshots;
import dev.cairn.filesystem.names.Namespace;
import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.TreeCalls;
import dev.cairn.transaction.SnapshotNodes;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Resolves the other side's paths, which the caller has found free of `..`. It follows no symbolic link, enters no other mount,
/// and keeps out of the volume's own directories. The directories of the last path stay open, so one thread at a time may use it.
@NullMarked
public final class ConfinedTree implements AutoCloseable {
    private final HeldFile top;
    private final int mountId;
    private final List<String> names = new ArrayList<>();
    private final List<HeldFile> dirs = new ArrayList<>();
    /// The path of the deepest of those directories, if it is known.
    private @Nullable String openParent;

    public ConfinedTree(HeldFile top) throws IOException {
        this.top = top;
        mountId = top.mountId();
    }

    public static void requireOrdinary(HeldFile top, String path) throws TreeMismatch {
        if (SnapshotNodes.ino(top.status().ino()) == Inode.ROOT_INO
                && (TreePaths.relative(Namespace.TIERS_HOME, path) != null || TreePaths.relative(Snapshots.DIRECTORY, path) != null)) {
            throw new TreeMismatch(path, "has a name that a volume's root reserves: use a directory below the root");
        }
    }

    /// The directory that has the path's last name, or null. It stays open until the next call.
    private @Nullable HeldFile findParent(String path) throws IOException {
        requireOrdinary(top, path);
        var parent = TreePaths.parent(path);
        if (parent.equals(openParent)) {
            return deepest();
        }
        var wanted = TreePaths.names(parent);
        int shared = 0;
        while (shared < Math.min(names.size(), wanted.size()) && names.get(shared).equals(wanted.get(shared))) {
            shared++;
        }
        keepOpen(shared);
        for (var name : wanted.subList(shared, wanted.size())) {
            var dir = child(name, path);
            if (dir == null) {
                return null;
            }
            if (!dir.isDirectory()) {
                dir.close();
                throw new TreeMismatch(path, "leads through something that is no directory");
            }
            names.add(name);
            dirs.add(dir);
        }
        openParent = parent;
        return deepest();
    }

    private HeldFile deepest() {
        return dirs.isEmpty() ? top : dirs.getLast();
    }

    private @Nullable HeldFile child(String name, String path) throws IOException {
        var file = deepest().child(FileNames.path(name));
        if (file != null && (file.status().device() != top.status().device() || (file.isDirectory() && file.mountId() != mountId))) {
            file.close();
            throw new IOException(TreePaths.shown(path) + " is on another mount: unmount that");
        }
        return file;
    }

    /// Names the path for a system call that follows no link at the end. The result holds until the next call.
    public Path locate(String path) throws IOException {
        var parent = findParent(path);
        if (parent == null) {
            throw new TreeMismatch(path, "lacks its directory");
        }
        return parent.path().resolve(FileNames.path(path.isEmpty() ? "." : TreePaths.name(path)));
    }

    /// The caller closes the result.
    public @Nullable HeldFile find(String path) throws IOException {
        return findParent(path) == null ? null : child(path.isEmpty() ? "." : TreePaths.name(path), path);
    }

    public HeldFile open(String path) throws IOException {
        var file = find(path);
        if (file == null) {
            throw new TreeMismatch(path, "does not exist");
        }
        return file;
    }

    /// The type matters, because the contents of a device lie outside the tree.
    public HeldFile open(String path, int type) throws IOException {
        var file = open(path);
        if (file.status().type() != type) {
            file.close();
            throw new TreeMismatch(path, "is another type of file");
        }
        return file;
    }

    /// Removes a name, if it exists, and all that is below it.
    public void remove(String path) throws IOException {
        try (var file = find(path)) {
            if (file != null && TreeCalls.remove(locate(path), file.isDirectory()) < 0) {
                removeTree(file, path);
            }
        }
    }

    private void removeTree(HeldFile start, String path) throws IOException {
        try (var walk = new TreeWalk(start, path); var emptied = new SpillMap()) {
            do {
                if (walk.file().isDirectory()) {
                    walk.enter();
                    emptied.put(walk.path(), "");
                } else {
                    HeldFile.require(TreeCalls.remove(locate(walk.path()), false));
                }
            } while (walk.advance());
            for (var dir : emptied.keysReversed()) {
                HeldFile.require(TreeCalls.remove(locate(dir), true));
            }
        }
    }

    private void keepOpen(int depth) {
        openParent = null;
        while (dirs.size() > depth) {
            dirs.removeLast().close();
            names.removeLast();
        }
    }

    @Override
    public void close() {
        keepOpen(0);
    }
}
