package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ShortPath;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.trees.tree.FileHandle;
import dev.cairn.trees.tree.TreeWalk;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/// Changes all that is below a directory, as far as it is on the same volume, many files at a time.
final class FilesBelow {
    /// Their inodes are locked together.
    private static final int FILES_AT_ONCE = 100;

    interface Change {
        /// @param inos none: `at` itself is meant
        void make(Path at, List<Long> inos);
    }

    /// The top first.
    ///
    /// @param skipped the directories below the top that are left out, with all that they have
    static void change(Path top, Predicate<Path> skipped, Change change) throws IOException {
        try (var near = new ShortPath(top)) {
            if (Files.isSymbolicLink(near.path())) throw new CommandFailure(top + " is a symbolic link: name its target");
        }
        long device = VolumeCommand.stat(top).device();
        var files = new ArrayList<Long>();
        try (var held = HeldFile.open(top); var walk = new TreeWalk(held, "")) {
            do {
                var path = top.resolve(FileNames.path(walk.path()));
                try {
                    var file = walk.find();
                    if (file == null || file.status().device() != device) continue;
                    if (!file.isDirectory()) files.add(file.status().ino());
                    else if (path.equals(top) || !skipped.test(path)) {
                        // Before its entries are read: what is made in it from now on inherits the change.
                        change.make(path, List.of());
                        walk.enter(Files.list(file.path()));
                    }
                } catch (IOException | CommandFailure e) {
                    // Nothing is left to change of what has been deleted meanwhile.
                    if (Libc.stat(FileNames.text(path)).errno() == Libc.ENOENT) continue;
                    throw e instanceof IOException failure ? new CommandFailure(path + ": " + FileHandle.reason(failure), e) : (CommandFailure) e;
                }
                if (files.size() == FILES_AT_ONCE) {
                    change.make(top, files);
                    files.clear();
                }
            } while (walk.advance());
        }
        if (!files.isEmpty()) change.make(top, files);
    }
}
