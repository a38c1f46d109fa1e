package dev.cairn.gateway;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Optional;
import org.jspecify.annotations.NullMarked;

/// A secret with its version.
///
/// @param secret is empty if the version is a tombstone, or if the secret of this version is not known here
@NullMarked
public record Credential(CredentialVersion version, String secret) {
    static final Credential NONE = new Credential(CredentialVersion.NONE, "");

    boolean isLost() {
        return secret.isEmpty() && !version.isRemoved();
    }

    /// The version, a colon, and the secret's UTF-8 in hexadecimal digits.
    public String text() {
        return version.text() + ":" + HexFormat.of().formatHex(secret.getBytes(StandardCharsets.UTF_8));
    }

    public static Optional<Credential> parse(String text) {
        var parts = text.split(":", -1);
        return parts.length != 2 || !parts[1].matches("(\\p{XDigit}{2})*+") ? Optional.empty() : CredentialVersion.parse(parts[0])
                .map(version -> new Credential(version, new String(HexFormat.of().parseHex(parts[1]), StandardCharsets.UTF_8)));
    }

    @Override
    public String toString() {
        return version.text();
    }
}
