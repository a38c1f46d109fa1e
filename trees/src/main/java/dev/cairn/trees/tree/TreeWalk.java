package dev.cairn.trees.tree;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.util.ArrayDeque;
import java.util.Iterator;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Visits a tree in the order of [TreePaths], beginning at its top. It follows no symbolic link, and no path is too long for it.
@NullMarked
public final class TreeWalk implements AutoCloseable {
    private record Level(String path, HeldFile dir, SpillMap names, Iterator<String> rest) {}

    private final ArrayDeque<Level> levels = new ArrayDeque<>();
    private String path;
    private @Nullable HeldFile file;

    /// @param path what the walk calls `top`
    public TreeWalk(HeldFile top, String path) throws IOException {
        this.path = path;
        file = top.duplicate();
    }

    public String path() {
        return path;
    }

    /// The present file, which stays open until the next call of [#advance].
    public HeldFile file() throws IOException {
        if (file == null) {
            var name = FileNames.path(TreePaths.name(path));
            file = parent().child(name);
            if (file != null && file.isDirectory()) {
                closeFile();
                file = parent().childDirectory(name);
            }
        }
        if (file == null) {
            throw new IOException("it is listed, but does not exist");
        }
        return file;
    }

    public HeldFile parent() {
        return levels.getLast().dir;
    }

    /// Lists the present directory, so that its names come next. Otherwise the walk passes over them.
    public void enter() throws IOException {
        var names = new SpillMap();
        try (var entries = Files.newDirectoryStream(file().path())) {
            for (var entry : entries) {
                names.put(FileNames.text(entry.getFileName()), "");
            }
        } catch (DirectoryIteratorException e) {
            names.close();
            throw e.getCause();
        }
        levels.add(new Level(path, file().duplicate(), names, names.keys().iterator()));
    }

    /// Returns false at the end.
    public boolean advance() {
        closeFile();
        while (!levels.isEmpty() && !levels.getLast().rest.hasNext()) {
            leave();
        }
        if (!levels.isEmpty()) {
            path = TreePaths.join(levels.getLast().path, levels.getLast().rest.next());
        }
        return !levels.isEmpty();
    }

    private void closeFile() {
        if (file != null) {
            file.close();
            file = null;
        }
    }

    private void leave() {
        var level = levels.removeLast();
        level.names.close();
        level.dir.close();
    }

    @Override
    public void close() {
        closeFile();
        while (!levels.isEmpty()) {
            leave();
        }
    }
}
