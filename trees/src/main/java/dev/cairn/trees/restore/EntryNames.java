package dev.cairn.trees.restore;

import dev.cairn.linux.FileNames;
import dev.cairn.linux.HeldFile;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// Lists directories, and knows the names that mean something to a restore.
@NullMarked
final class EntryNames {
    private static final String TEMPORARY = ".cairn-restore-";
    private static final Pattern TEMPORARY_NAME = Pattern.compile(Pattern.quote(TEMPORARY) + "[0-9a-f]{16}");
    /// SQLite applies such a log to whatever database has the name before the suffix.
    private static final List<String> LOG_SUFFIXES = List.of("-wal", "-journal");
    private static final int NAME_BYTES_MAX = 255;

    private EntryNames() {}

    static void forEach(HeldFile dir, Consumer<Path> visitor) throws IOException {
        try (var entries = Files.newDirectoryStream(dir.path())) {
            entries.forEach(entry -> visitor.accept(entry.getFileName()));
        } catch (DirectoryIteratorException e) {
            throw e.getCause();
        }
    }

    static boolean has(HeldFile dir, Path name) throws IOException {
        try (var file = dir.child(name)) {
            return file != null;
        }
    }

    static Path newTemporary(Path name) {
        return Path.of(temporaryPrefix(name) + HexFormat.of().toHexDigits(ThreadLocalRandom.current().nextInt()));
    }

    static String temporaryPrefix(Path name) {
        return TEMPORARY + HexFormat.of().toHexDigits(Arrays.hashCode(FileNames.bytes(name)));
    }

    static boolean isTemporary(Path name) {
        return TEMPORARY_NAME.matcher(name.toString()).matches();
    }

    static List<Path> logsOf(Path database) {
        return LOG_SUFFIXES.stream().map(suffix -> FileNames.path(FileNames.text(database) + suffix))
                .filter(log -> FileNames.bytes(log).length <= NAME_BYTES_MAX).toList();
    }

    static Optional<Path> databaseOf(Path log) {
        var text = FileNames.text(log);
        return LOG_SUFFIXES.stream().filter(text::endsWith).findFirst()
                .map(suffix -> FileNames.path(text.substring(0, text.length() - suffix.length())));
    }
}
