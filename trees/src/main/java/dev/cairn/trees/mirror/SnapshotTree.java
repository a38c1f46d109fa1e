package dev.cairn.trees.mirror;

import dev.cairn.filesystem.names.Namespace;
import dev.cairn.fuse.admin.AdminClient;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.proto.SnapshotInfo;
import dev.cairn.transaction.SnapshotNodes;
import dev.cairn.trees.tree.ConfinedTree;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.TreeMismatch;
import dev.cairn.trees.tree.TreePaths;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// One directory of a snapshot, held open.
@NullMarked
final class SnapshotTree implements AutoCloseable {
    final SnapshotInfo info;
    /// From the volume's root.
    final String path;
    final HeldFile top;
    final FileHandle view;
    private final MirrorVolume volume;

    SnapshotTree(MirrorVolume volume, SnapshotInfo info, String path) throws IOException {
        this.volume = volume;
        this.info = info;
        this.path = path;
        try (var root = HeldFile.open(volume.snapshotsDirectory().resolve(info.getName())); var tree = new ConfinedTree(root)) {
            top = tree.open(path, HeldFile.DIRECTORY);
        }
        view = new FileHandle(top.path(), Libc.O_RDONLY);
    }

    /// Finds a directory that may have been renamed since the snapshot.
    ///
    /// @param path today's
    static SnapshotTree of(MirrorVolume volume, SnapshotInfo info, long dirIno, String path, String below) throws IOException {
        try (var root = new SnapshotTree(volume, info, "")) {
            return new SnapshotTree(volume, info,
                    TreePaths.join(Objects.requireNonNullElse(root.findName(dirIno, _ -> true), path), below));
        }
    }

    long ino() {
        return SnapshotNodes.ino(top.status().ino());
    }

    /// All files of a deleted snapshot look unreadable, and nobody should be told to delete them for that.
    void requireExists() throws IOException {
        if (volume.snapshot(info.getName()) == null) {
            throw new IOException("snapshot " + info.getName() + " was deleted during the pull: pull again");
        }
    }

    /// Turns a path from the volume's root into one of this tree. Null if it is not in the tree.
    @Nullable String inside(String fromRoot) {
        return TreePaths.relative(Namespace.TIERS_HOME, fromRoot) != null ? null : TreePaths.relative(path, fromRoot);
    }

    /// Returns one of the inode's names in this tree that passes the test, or null.
    @Nullable String findName(long ino, AdminClient.Condition<String> wanted) throws IOException {
        var found = view.findPath(ino, fromRoot -> {
            var name = inside(fromRoot);
            return name != null && wanted.test(name);
        });
        return found == null ? null : inside(found);
    }

    /// Returns the inode of the regular file at a path, or 0 if there is none.
    long findRegular(String name) throws IOException {
        try (var tree = new ConfinedTree(top); var file = tree.find(name)) {
            return file == null || file.status().type() != HeldFile.REGULAR ? 0 : SnapshotNodes.ino(file.status().ino());
        } catch (TreeMismatch _) {
            return 0;
        }
    }

    @Override
    public void close() {
        view.close();
        top.close();
    }
}
