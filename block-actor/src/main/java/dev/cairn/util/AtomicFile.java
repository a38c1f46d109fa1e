package dev.cairn.util;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;

/// Replaces a file so that the old one or the whole new one is there at every moment.
public final class AtomicFile {
    public interface Contents {
        void writeTo(Path temporary) throws IOException;
    }

    private AtomicFile() {}

    /// Fsyncs nothing by itself.
    public static void replace(Path file, Path temporary, Contents contents) throws IOException {
        try {
            contents.writeTo(temporary);
            Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        } catch (IOException | RuntimeException e) {
            // A full disk must not be made fuller by what could not be written.
            Files.deleteIfExists(temporary);
            throw e;
        }
    }

    /// The new file survives a power cut, and only its owner can read it.
    public static void store(Path file, Contents contents) throws IOException {
        replace(file, Files.createTempFile(file.getParent(), file.getFileName().toString(), ".new"), temporary -> {
            contents.writeTo(temporary);
            sync(temporary);
        });
        sync(file.getParent());
    }

    /// Fsyncs one file or directory.
    public static void sync(Path path) throws IOException {
        try (var opened = FileChannel.open(path)) {
            opened.force(true);
        }
    }
}
