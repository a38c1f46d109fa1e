package dev.cairn.tier.store;

import static java.nio.file.StandardOpenOption.CREATE_NEW;
import static java.nio.file.StandardOpenOption.WRITE;

import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Locale;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/// Makes files that only their owner can read, and that survive a power cut.
final class DurableFiles {
    static final FileAttribute<?> PRIVATE_FILE = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"));
    private static final FileAttribute<?> PRIVATE_DIR = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------"));

    private DurableFiles() {}

    /// Makes a file that must not exist yet. A failure leaves none.
    static void create(Path path, byte[] contents) throws IOException {
        var file = FileChannel.open(path, Set.of(CREATE_NEW, WRITE), PRIVATE_FILE);
        try (file) {
            var bytes = ByteBuffer.wrap(contents);
            while (bytes.hasRemaining()) {
                file.write(bytes);
            }
            file.force(true);
        } catch (IOException e) {
            Files.deleteIfExists(path);
            throw e;
        }
        flushDirectory(path.getParent());
    }

    /// Makes one directory unless it exists, and never its parents. A symbolic link in its place would lead root's writes elsewhere.
    static void makeDirectory(Path dir) throws IOException {
        if (Files.isDirectory(dir, LinkOption.NOFOLLOW_LINKS)) {
            return;
        }
        try {
            Files.createDirectory(dir, PRIVATE_DIR);
        } catch (FileAlreadyExistsException e) {
            if (!Files.readAttributes(dir, "isDirectory", LinkOption.NOFOLLOW_LINKS).containsValue(true)) {
                throw new IOException(dir.getFileName() + " is not a directory", e);
            }
        }
    }

    static void flushDirectory(Path dir) throws IOException {
        try {
            AtomicFile.sync(dir);
        } catch (IOException e) {
            // Some network file systems cannot flush a directory, because their server stores each change of a name at once.
            if (!is(e, "invalid argument")) {
                throw e;
            }
        }
    }

    /// The JDK gives only the text of an errno. The launcher sets the locale, so that text is English.
    static boolean is(IOException e, String... reasons) {
        return Stream.of(reasons).anyMatch(reason(e)::contains);
    }

    /// What went wrong, without the path.
    static String reason(IOException e) {
        var text = switch (e) {
            case AccessDeniedException _ -> "permission denied";
            case NoSuchFileException _ -> "no such file or directory";
            case FileSystemException failure when failure.getReason() != null -> failure.getReason();
            default -> Objects.requireNonNullElse(e.getMessage(), e.toString());
        };
        return text.toLowerCase(Locale.ROOT);
    }
}
