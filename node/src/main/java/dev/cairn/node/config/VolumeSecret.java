package dev.cairn.node.config;

import dev.cairn.block.DeviceLabel;
import dev.cairn.link.Secret;
import dev.cairn.text.ConfigText;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Optional;
import java.util.regex.Pattern;

/// What joining a volume over the network takes beside an address: which volume, and its secret. One line, FSID-SECRET in
/// hexadecimal digits.
public record VolumeSecret(long fsid, String secret) {
    private static final Pattern TEXT = Pattern.compile("(?<fsid>[0-9a-f]{16})-(?<secret>([0-9a-f]{2}){" + Secret.BYTES_MIN + ",})");

    public static VolumeSecret of(DeviceLabel label) {
        return new VolumeSecret(label.fsid(), label.secret());
    }

    public static VolumeSecret of(long fsid, Secret secret) {
        return new VolumeSecret(fsid, secret.toHex());
    }

    /// @throws IOException naming the file, when it cannot be read or holds something else
    public static VolumeSecret read(Path file) throws IOException {
        return parse(ConfigText.withoutSpaceAndComments(ConfigText.read(file)))
                .orElseThrow(() -> new IOException(file + " is not a volume's secret: it must contain what 'cairn secret MOUNT' prints on a machine that has the volume"));
    }

    static Optional<VolumeSecret> parse(String text) {
        var parts = TEXT.matcher(text.strip());
        if (!parts.matches()) return Optional.empty();
        return Optional.of(new VolumeSecret(Long.parseUnsignedLong(parts.group("fsid"), 16), parts.group("secret")));
    }

    public String fsidText() {
        return "%016x".formatted(fsid);
    }

    public Secret key() {
        return new Secret(HexFormat.of().parseHex(secret));
    }

    /// As it is read.
    @Override
    public String toString() {
        return fsidText() + "-" + secret;
    }
}
