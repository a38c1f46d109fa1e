package dev.cairn.gateway;

import java.util.Optional;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.NullMarked;

/// One state of a credential. It says nothing about the secret, so the volume may hold it.
///
/// @param number    counts the changes
/// @param tag       is random. It tells an interrupted change from another one that has got the same number
/// @param isRemoved the version is a tombstone
@NullMarked
public record CredentialVersion(long number, int tag, boolean isRemoved) {
    public static final CredentialVersion NONE = new CredentialVersion(0, 0, true);
    private static final Pattern TEXT = Pattern.compile("(\\d{1,18})-(\\p{XDigit}{8})-(valid|removed)");

    CredentialVersion next(RandomGenerator random, boolean removes) {
        return new CredentialVersion(number + 1, random.nextInt(), removes);
    }

    /// Whether a later change has replaced this version.
    ///
    /// @param current the volume's version
    boolean isSupersededBy(CredentialVersion current) {
        return number <= current.number && !equals(current);
    }

    /// Such as `7-09c3f1e2-removed`.
    public String text() {
        return "%d-%08x-%s".formatted(number, tag, isRemoved ? "removed" : "valid");
    }

    public static Optional<CredentialVersion> parse(String text) {
        return Optional.of(TEXT.matcher(text)).filter(Matcher::matches).map(parts -> new CredentialVersion(Long.parseLong(parts.group(1)),
                Integer.parseUnsignedInt(parts.group(2), 16), parts.group(3).equals("removed")));
    }
}
