package dev.cairn.trees.restore;

import dev.cairn.linux.HeldFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Tells the changes of a restore from later work. An undo is a restore from the snapshot that was made before, and this rule limits it
/// to **what is still as the restore's source has it**. That needs no log, so it also holds for a killed restore, and for work that was
/// done while the restore ran. A name is given by the id of its live directory, because the undo may be about to move that.
@NullMarked
final class UndoRule implements AutoCloseable {
    private final RestorePlan plan;
    private final RestorePlan.Scope restore;
    private final Path restoredPath;
    private final HeldFile source;
    private final FileAttributes attributes;
    /// The temporary files in the directory that was listed last.
    private final List<String> temporaries = new ArrayList<>();
    private @Nullable Path listed;

    UndoRule(RestorePlan plan, RestorePlan.Scope restore) throws IOException {
        this.plan = plan;
        this.restore = restore;
        restoredPath = restore.names().stream().reduce(restore.root(), Path::resolve);
        source = HeldFile.open(restore.snapshot());
        attributes = new FileAttributes(source);
    }

    /// Whether the restore is why the name has this file, or none. Later work on a database or its log keeps both as they are.
    boolean explains(long dir, Path name) throws IOException {
        var path = path(dir).resolve(name).normalize();
        if (!isAsRestored(path)) {
            return false;
        }
        for (var partner : Stream.concat(EntryNames.databaseOf(name).stream(), EntryNames.logsOf(name).stream()).toList()) {
            var other = path.resolveSibling(partner);
            try (var live = find(plan.live.root, other); var before = live == null ? null : find(plan.saved.root, other)) {
                if (live != null && !live.isDirectory() && !(before != null && FileContents.isUntouched(before, live))
                        && !isAsRestored(other)) {
                    return false;
                }
            }
        }
        return true;
    }

    private boolean isAsRestored(Path path) throws IOException {
        if (!path.startsWith(restoredPath) && !restoredPath.startsWith(path)) {
            return false;
        }
        try (var saved = find(source, path); var live = find(plan.live.root, path)) {
            if (saved == null || live == null) {
                return live == null && (saved == null ? restore.deletes() : plan.blamesMissingNamesOnRestore || isBeingReplaced(path));
            }
            return saved.status().type() == live.status().type() && (live.isDirectory() || FileContents.isUntouched(saved, live)
                    || (!attributes.differ(saved, live) && hasSameContents(saved, live, path)));
        }
    }

    /// A restore may have been killed after it has removed a partly overwritten file, and before it has named the earlier version.
    private boolean isBeingReplaced(Path path) throws IOException {
        var parent = Objects.requireNonNull(path.getParent());
        if (!parent.equals(listed)) {
            temporaries.clear();
            try (var dir = find(plan.live.root, parent)) {
                if (dir != null && dir.isDirectory() && Files.isReadable(dir.path())) {
                    EntryNames.forEach(dir, name -> {
                        if (EntryNames.isTemporary(name)) {
                            temporaries.add(name.toString());
                        }
                    });
                }
            }
            listed = parent;
        }
        return temporaries.stream().anyMatch(name -> name.startsWith(EntryNames.temporaryPrefix(path.getFileName())));
    }

    private boolean hasSameContents(HeldFile saved, HeldFile live, Path path) throws IOException {
        return FileContents.areEqual(saved, restore.snapshot().resolve(restore.root().relativize(path)), live, path,
                FileContents.Unreadable.IS_EQUAL);
    }

    /// Whether the source has this very inode under this name. Only such a file can have been moved here by the restore.
    boolean isOriginal(long dir, Path name, HeldFile live) throws IOException {
        try (var saved = find(source, path(dir).resolve(name))) {
            return saved != null && FileContents.isSameInode(saved, live);
        }
    }

    /// Whether the directory has the owner, mode and xattrs that the restore gives it, in the end or on the way.
    boolean explainsRights(HeldFile before, HeldFile dir) throws IOException {
        try (var saved = find(source, path(dir.status().ino()))) {
            return saved != null && saved.isDirectory()
                    && (attributes.has(dir, attributes.wanted(saved, dir)) || attributes.has(dir, attributes.restricted(saved, before)));
        }
    }

    /// Whether no name in the directory has changed since the restore.
    boolean explainsTime(HeldFile dir) throws IOException {
        try (var saved = find(source, path(dir.status().ino()))) {
            return saved != null && saved.status().mtime().equals(dir.status().mtime());
        }
    }

    private Path path(long id) throws IOException {
        return plan.live.path(restore.root(), id);
    }

    /// Opens a live path in the tree with this root, and follows no symbolic link.
    private @Nullable HeldFile find(HeldFile root, Path path) throws IOException {
        var file = root.child(Path.of("."));
        for (int i = restore.root().getNameCount(); i < path.getNameCount() && file != null; i++) {
            try (var dir = file) {
                file = dir.isDirectory() ? dir.child(path.getName(i)) : null;
            }
        }
        return file;
    }

    @Override
    public void close() {
        source.close();
    }
}
