package dev.cairn.quorum.journal;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.FileVisitResult;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.SimpleFileVisitor;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;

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

    /// Fsyncs one file or directory.
    static void sync(Path path) throws IOException {
        try (var opened = FileChannel.open(path, StandardOpenOption.READ)) {
            opened.force(true);
        }
    }

    /// Fsyncs a file, or a directory with everything below it.
    static void syncAll(Path top) throws IOException {
        try {
            if (Files.isDirectory(top)) {
                try (var entries = Files.newDirectoryStream(top)) {
                    for (var entry : entries) syncAll(entry);
                }
            }
            sync(top);
        } catch (NoSuchFileException _) {
            // Ratis deletes old segments and images at any time. They need no fsync.
        }
    }
}
