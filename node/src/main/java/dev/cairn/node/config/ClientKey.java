package dev.cairn.node.config;

import dev.cairn.link.Secret;
import dev.cairn.text.ConfigText;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// What a reader has in place of the [VolumeSecret]. One line, `cairn-ro1-FSID-ID-KEY` in hexadecimal digits, which no older
/// version takes for a secret.
@NullMarked
public record ClientKey(long fsid, long id, Secret key) {
    private static final String PREFIX = "cairn-ro1-";
    private static final Pattern TEXT = Pattern.compile(PREFIX + "([0-9a-f]{16})-(?!0{8})([0-9a-f]{16})-([0-9a-f]{64})");
    /// A key or a volume's secret, even if its end is missing.
    private static final Pattern ANY_KEY = Pattern.compile(PREFIX + "[0-9a-f]{16}-[0-9a-f]{16}-[0-9a-f]+|[0-9a-f]{16}-[0-9a-f]{32,}");

    /// For messages that repeat what a user has typed.
    public static String masked(String text) {
        return ANY_KEY.matcher(text).replaceAll("<hidden key>");
    }

    /// Empty if the file holds a volume's secret.
    public static Optional<ClientKey> read(Path file) throws IOException {
        var text = ConfigText.withoutSpaceAndComments(ConfigText.read(file)).strip();
        if (VolumeSecret.parse(text).isPresent()) {
            return Optional.empty();
        }
        var parts = TEXT.matcher(text);
        if (!parts.matches()) {
            throw new IOException(file + (text.startsWith(PREFIX) ? " is not a whole client key" : " holds no valid key")
                    + ": copy the file again. For a read-only client, 'cairn client add --read-only NAME DIR' prints a new key");
        }
        return Optional.of(new ClientKey(HexFormat.fromHexDigitsToLong(parts.group(1)), HexFormat.fromHexDigitsToLong(parts.group(2)),
                new Secret(HexFormat.of().parseHex(parts.group(3)))));
    }

    /// Refuses a configuration that would mount with a client key, and writable. A start reports a missing file.
    public static void requireReadOnlyMounts(NodeConfig config) throws IOException {
        if (config.volume() instanceof NodeConfig.Served served && !config.mounts().stream().allMatch(NodeConfig.Mount::readOnly)
                && Files.exists(served.secret()) && read(served.secret()).isPresent()) {
            throw new IOException(served.secret() + " is a read-only key, so the volume cannot be mounted writable; add the option ro");
        }
    }

    /// As it is read.
    public String text() {
        return PREFIX + "%016x-%016x-%s".formatted(fsid, id, key.toHex());
    }
}
