package dev.cairn.node.cli.files;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.Libc;
import dev.cairn.linux.ShortPath;
import dev.cairn.linux.TreeCalls;
import dev.cairn.node.cli.CommandFailure;
import dev.cairn.node.cli.VolumeCommand;
import dev.cairn.transaction.Errno;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayDeque;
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

    private final Path top;
    private final Predicate<Path> skipped;
    private final Change change;
    private final long device;
    private final ArrayDeque<Path> directories = new ArrayDeque<>();
    private final List<Long> files = new ArrayList<>();

    /// The top first.
    ///
    /// @param skipped the directories below the top that are left out, with all that they have
    static void change(Path top, Predicate<Path> skipped, Change change) throws IOException {
        var walk = new FilesBelow(top, skipped, change);
        try (var near = new ShortPath(top)) {
            if (Files.isSymbolicLink(near.path())) throw new CommandFailure(top + " is a symbolic link: name its target");
            walk.visit(top, near.path());
        }
        while (!walk.directories.isEmpty()) walk.list(walk.directories.pop());
        walk.flush();
    }

    private FilesBelow(Path top, Predicate<Path> skipped, Change change) {
        this.top = top;
        this.skipped = skipped;
        this.change = change;
        device = VolumeCommand.stat(top).device();
    }

    /// @param near the same file by a path that the kernel takes
    private void visit(Path file, Path near) throws IOException {
        var found = TreeCalls.stat(FileNames.bytes(near));
        if (found.errno() == Errno.ENOENT.number()) return;
        if (found.errno() != 0) throw new IOException(file + ": " + Libc.reason(found.errno()));
        if (found.stat().device() != device) return;
        if (!found.stat().isDirectory()) files.add(found.stat().inode());
        else if (file.equals(top) || !skipped.test(file)) directories.push(file);
        if (files.size() == FILES_AT_ONCE) flush();
    }

    private void list(Path dir) throws IOException {
        try (var near = new ShortPath(dir); var entries = Files.newDirectoryStream(near.path())) {
            // Before its entries are read: what is made in it from now on inherits the change.
            change.make(dir, List.of());
            for (var entry : entries) visit(dir.resolve(entry.getFileName()), entry);
        } catch (NoSuchFileException deletedMeanwhile) {
            // Nothing is left to change.
        }
    }

    private void flush() {
        if (!files.isEmpty()) change.make(top, files);
        files.clear();
    }
}
