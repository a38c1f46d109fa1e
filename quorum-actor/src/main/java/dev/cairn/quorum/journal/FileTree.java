package dev.cairn.quorum.journal;

import dev.cairn.util.AtomicFile;
import dev.cairn.util.Threads;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/// A directory with everything in it, such as a journal's.
public final class FileTree {
    private FileTree() {}

    /// Deletes it, if it is there; of symbolic links the links themselves. Others may delete there as well: a journal that ends
    /// takes its lock files away.
    public static void delete(Path top) throws IOException {
        Files.walkFileTree(top, new SimpleFileVisitor<>() {
            @Override
            public FileVisitResult visitFile(Path file, BasicFileAttributes attributes) throws IOException {
                Files.deleteIfExists(file);
                return FileVisitResult.CONTINUE;
            }

            @Override
            public FileVisitResult visitFileFailed(Path file, IOException why) throws IOException {
                if (why instanceof NoSuchFileException) return FileVisitResult.CONTINUE;
                throw why;
            }

            @Override
            public FileVisitResult postVisitDirectory(Path directory, IOException why) throws IOException {
                if (why != null && !(why instanceof NoSuchFileException)) throw why;
                Files.deleteIfExists(directory);
                return FileVisitResult.CONTINUE;
            }
        });
    }

    /// Creates a directory with its parents, so that it survives a power cut.
    static void create(Path directory) throws IOException {
        if (Files.isDirectory(directory)) return;
        var parent = directory.toAbsolutePath().getParent();
        create(parent);
        Files.createDirectories(directory);
        sync(parent);
    }

    /// Writes a file and fsyncs it.
    static void write(Path file, byte[]... parts) throws IOException {
        try (var out = FileChannel.open(file, StandardOpenOption.CREATE, StandardOpenOption.TRUNCATE_EXISTING, StandardOpenOption.WRITE)) {
            for (var part : parts) {
                for (var bytes = ByteBuffer.wrap(part); bytes.hasRemaining(); ) out.write(bytes);
            }
            out.force(true);
        }
    }

    /// Temporary name, fsync, rename, fsync of the directory: at every moment the old file or the whole new one is there.
    public static void replace(Path file, String temporaryName, byte[]... parts) throws IOException {
        writeAndRename(file, temporaryName, parts);
        sync(file.toAbsolutePath().getParent());
    }

    /// As [#replace], for a caller that fsyncs the directory later.
    static void writeAndRename(Path file, String temporaryName, byte[]... parts) throws IOException {
        AtomicFile.replace(file, file.resolveSibling(temporaryName), temporary -> write(temporary, parts));
    }

    /// The names in a directory that match the pattern; none when there is no such directory.
    static List<MatchResult> names(Path directory, Pattern pattern) throws IOException {
        var found = new ArrayList<MatchResult>();
        if (!Files.isDirectory(directory)) return found;
        try (var files = Files.newDirectoryStream(directory)) {
            for (var file : files) {
                var name = pattern.matcher(file.getFileName().toString());
                if (name.matches()) found.add(name);
            }
        }
        return found;
    }

    /// Fsyncs one file or directory.
    public static void sync(Path path) throws IOException {
        AtomicFile.sync(path);
    }

    /// Fsyncs a file, or a directory with everything below it.
    static void syncAll(Path top) throws IOException {
        var paths = new ArrayList<Path>();
        collect(top, paths);
        syncTogether(paths);
    }

    private static void collect(Path top, List<Path> paths) throws IOException {
        paths.add(top);
        if (!Files.isDirectory(top)) return;
        try (var entries = Files.newDirectoryStream(top)) {
            for (var entry : entries) collect(entry, paths);
        } catch (NoSuchFileException _) {
            paths.remove(top);
        }
    }

    /// Side by side, because a busy disk takes seconds for each flush, and one flush can serve them all.
    static void syncTogether(List<Path> paths) throws IOException {
        var failure = new AtomicReference<IOException>();
        var synced = paths.stream().map(path -> CompletableFuture.runAsync(() -> {
            try {
                sync(path);
            } catch (NoSuchFileException _) {
                // Ratis deletes old segments and images at any time. They need no fsync.
            } catch (IOException e) {
                failure.compareAndSet(null, e);
            }
        }, Threads.each("journal-sync"))).toList();
        synced.forEach(CompletableFuture::join);
        if (failure.get() != null) throw failure.get();
    }
}
