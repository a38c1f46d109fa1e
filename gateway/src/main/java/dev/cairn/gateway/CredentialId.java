package dev.cairn.gateway;

import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// Names something that can be revoked.
@NullMarked
public record CredentialId(Kind kind, String name) implements Comparable<CredentialId> {
    public enum Kind {
        /// An account. It has a version, but no secret.
        USER,
        /// For SMB.
        PASSWORD,
        /// For S3.
        KEY;

        String word() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    public static CredentialId user(String name) {
        return new CredentialId(Kind.USER, name);
    }

    /// Samba ignores the case of a name.
    public static CredentialId password(String user) {
        return new CredentialId(Kind.PASSWORD, user.toLowerCase(Locale.ROOT));
    }

    public static CredentialId key(String name) {
        return new CredentialId(Kind.KEY, name);
    }

    /// The kind, a dot and the name, which is encoded as in a URL.
    public String text() {
        return kind.word() + "." + URLEncoder.encode(name, StandardCharsets.UTF_8);
    }

    /// Empty for other texts, and for the kinds of later versions.
    public static Optional<CredentialId> parse(String text) {
        return Stream.of(Kind.values()).filter(kind -> text.matches(kind.word() + "[.]([\\w.*+-]|%\\p{XDigit}{2})++")).findFirst()
                .map(kind -> new CredentialId(kind, URLDecoder.decode(text.substring(text.indexOf('.') + 1), StandardCharsets.UTF_8)));
    }

    @Override
    public int compareTo(CredentialId other) {
        return kind != other.kind ? kind.compareTo(other.kind) : name.compareTo(other.name);
    }

    @Override
    public String toString() {
        return kind.word() + " " + name;
    }
}
