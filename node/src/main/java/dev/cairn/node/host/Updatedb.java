package dev.cairn.node.host;

import dev.cairn.util.AtomicFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.NullMarked;

/// Keeps the nightly run of updatedb(8) from walking the volume on every machine. Its configuration has no directory for additions.
@NullMarked
public final class Updatedb {
    private static final Path CONFIG = Path.of("/etc/updatedb.conf");

    private Updatedb() {}

    /// Returns whether it has changed the file.
    public static boolean pruneCairn() throws IOException {
        return pruneCairn(CONFIG);
    }

    static boolean pruneCairn(Path config) throws IOException {
        var text = Files.exists(config) ? Files.readString(config, StandardCharsets.ISO_8859_1) : "";
        var pruned = text.replaceFirst("(?m)^\\h*PRUNEFS\\h*=\\h*\"", "$0fuse.cairn ");
        // A comment with the type is the operator's way to say no.
        if (text.contains("fuse.cairn") || pruned.equals(text)) {
            return false;
        }
        var file = config.toRealPath();
        var mode = Files.getPosixFilePermissions(file);
        AtomicFile.store(file, fresh -> Files.setPosixFilePermissions(Files.writeString(fresh, pruned, StandardCharsets.ISO_8859_1), mode));
        return true;
    }
}
