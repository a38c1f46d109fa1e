package dev.cairn.trees.restore;

import dev.cairn.linux.HeldFile;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// Searches a live tree for what a snapshot does not have. The snapshot's rights say nothing about who may see such a file.
@NullMarked
record NewerFiles(FileAttributes attributes) {
    /// A newer file below the directory that only the directory keeps from other users.
    Optional<Path> firstUnprotected(HeldFile savedDir, HeldFile dir) throws IOException {
        return first(savedDir, dir, false);
    }

    /// Whether a file or a whole tree is as the snapshot has it.
    boolean isUnchanged(HeldFile saved, HeldFile live) throws IOException {
        return !differs(saved, live, true) && (!live.isDirectory() || first(saved, live, true).isEmpty());
    }

    /// @param exact private files and all attributes of directories count too
    private Optional<Path> first(HeldFile savedDir, HeldFile dir, boolean exact) throws IOException {
        try (var entries = Files.newDirectoryStream(dir.path())) {
            for (var entry : entries) {
                var name = entry.getFileName();
                try (var saved = savedDir.child(name); var live = dir.child(name)) {
                    if (live == null || (!exact && FileAttributes.isPrivate(live))) {
                        continue;
                    }
                    if (saved == null || differs(saved, live, exact)) {
                        return Optional.of(name);
                    }
                    var below = live.isDirectory() ? first(saved, live, exact) : Optional.<Path>empty();
                    if (below.isPresent()) {
                        return below.map(name::resolve);
                    }
                }
            }
        } catch (DirectoryIteratorException e) {
            throw e.getCause();
        }
        return Optional.empty();
    }

    private boolean differs(HeldFile saved, HeldFile live, boolean exact) throws IOException {
        var then = saved.status();
        var now = live.status();
        if (then.type() != now.type()) {
            return true;
        }
        if (live.isDirectory()) {
            return exact ? attributes.differ(saved, live) : (now.mode() & ~then.mode() & 055) != 0;
        }
        if (FileContents.isUntouched(saved, live)) {
            return false;
        }
        // A restored copy has the saved size and mtime, and is not read again.
        return then.bytes() != now.bytes() || attributes.differ(saved, live)
                || ((FileContents.isSameInode(saved, live) || exact) && now.type() == HeldFile.REGULAR
                        && !FileContents.areEqual(saved, live));
    }
}
