package dev.cairn.trees.tree;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Iterator;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Visits a tree in the order of [TreePaths], beginning at its top. It follows no symbolic link, and no path is too long for it.
@NullMarked
public final class TreeWalk implements AutoCloseable {
    private record Level(String path, HeldFile dir, Runnable closer, Iterator<String> rest) {}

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

    /// The present file, which stays open until the next call of [#advance]. An automount is triggered.
    public HeldFile file() throws IOException {
        var opened = file == null ? find() : null;
        if (opened != null && opened.isDirectory()) {
            closeFile();
            file = parent().childDirectory(FileNames.path(TreePaths.name(path)));
        }
        if (file == null) {
            throw new IOException("it is listed, but does not exist");
        }
        return file;
    }

    /// As [#file], but null if the name has gone, and an automount stays as it is.
    public @Nullable HeldFile find() throws IOException {
        if (file == null) {
            file = parent().child(FileNames.path(TreePaths.name(path)));
        }
        return file;
    }

    /// As [#file], but the caller closes the result.
    public HeldFile take() throws IOException {
        var taken = file();
        file = null;
        return taken;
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
        levels.add(new Level(path, file().duplicate(), names::close, names.keys().iterator()));
    }

    /// As [#enter()], but in the caller's order. The walk closes the stream.
    public void enter(Stream<Path> entries) throws IOException {
        levels.add(new Level(path, file().duplicate(), entries::close, entries.map(Path::getFileName).map(FileNames::text).iterator()));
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
        level.closer.run();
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
