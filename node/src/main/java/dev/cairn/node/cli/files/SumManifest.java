package dev.cairn.node.cli.files;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// Recognises a list of files with their checksums by its first entry.
@NullMarked
final class SumManifest {
    private static final int HEAD_BYTES = 8192;
    /// A comment, an empty line, or the header of a signed message.
    private static final Pattern PREAMBLE = Pattern.compile("(?s)#.*|\\s*|-----BEGIN PGP SIGNED MESSAGE-----|Hash: .*");
    /// As sha256sum and its relatives print it, without and with `--tag`, and as `cairn sum --json` does.
    private static final Pattern ENTRY = Pattern.compile("(?s)\\\\?\\p{XDigit}{32,128} [ *].+|\\\\?[\\w-]+ \\(.+\\) = \\p{XDigit}{32,128}"
            + "|\\{\"path\":.*\"sha256\":\"\\p{XDigit}{64}\".*");

    private SumManifest() {}

    /// False for a file that cannot be read, which its check then reports.
    static boolean isOne(Path file) {
        // Opening a FIFO would wait.
        if (!Files.isRegularFile(file)) {
            return false;
        }
        try (var in = Files.newInputStream(file)) {
            return new String(in.readNBytes(HEAD_BYTES), StandardCharsets.ISO_8859_1).lines().dropWhile(PREAMBLE.asMatchPredicate())
                    .findFirst().filter(ENTRY.asMatchPredicate()).isPresent();
        } catch (IOException _) {
            return false;
        }
    }
}
