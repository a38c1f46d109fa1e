package dev.cairn.node.restart;

import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.stream.Collectors;
import java.util.zip.ZipEntry;
import java.util.zip.ZipException;
import java.util.zip.ZipFile;
import java.util.zip.ZipInputStream;
import org.jspecify.annotations.NullMarked;

/// Finds damage in a JAR. The JVM would meet it only when it loads the damaged class, and never looks at a checksum.
@NullMarked
final class JarChecksums {
    private JarChecksums() {}

    private static List<Long> header(ZipEntry entry) {
        return List.of(entry.getCrc(), entry.getSize(), entry.getCompressedSize(), (long) entry.getMethod());
    }

    /// The stream verifies each entry's contents. The JVM goes by the directory at the file's end, so that has to agree.
    static void verify(Path jar) throws IOException {
        try (var directory = new ZipFile(jar.toFile()); var in = new ZipInputStream(new BufferedInputStream(Files.newInputStream(jar)))) {
            var unproven = directory.stream().map(ZipEntry::getName).collect(Collectors.toCollection(HashSet::new));
            for (var entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
                in.transferTo(OutputStream.nullOutputStream());
                var listed = directory.getEntry(entry.getName());
                if (listed != null && header(listed).equals(header(entry))) {
                    // This fails if the directory points elsewhere.
                    try (var start = directory.getInputStream(listed)) {
                        var _ = start.read();
                    }
                    unproven.remove(entry.getName());
                }
            }
            if (!unproven.isEmpty()) {
                throw new ZipException(Collections.min(unproven) + " cannot be read");
            }
        } catch (IOException | IllegalArgumentException e) {
            throw new IOException("%s is damaged: %s; install it again".formatted(jar, e.getMessage()), e);
        }
    }
}
