package dev.cairn.gateway;

import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// An address with a prefix length, as the servers' lists of clients have them.
@NullMarked
record Ipv4Network(long address, int prefixBits) {
    private static final int BITS = 32;
    private static final String OCTET = "(25[0-5]|2[0-4]\\d|1?\\d?\\d)";
    static final String ADDRESS = OCTET + "([.]" + OCTET + "){3}";

    /// Empty for a name, a pattern, and a text that is no network.
    static Optional<Ipv4Network> parse(String text) {
        if (!text.matches(ADDRESS + "(/(3[0-2]|[12]?\\d))?")) {
            return Optional.empty();
        }
        var parts = (text + "/" + BITS).split("/", -1);
        return Optional.of(new Ipv4Network(Stream.of(parts[0].split("[.]", -1)).mapToLong(Long::parseLong)
                .reduce(0, (high, octet) -> high << Byte.SIZE | octet), Integer.parseInt(parts[1])));
    }

    boolean contains(Ipv4Network other) {
        return prefixBits <= other.prefixBits && (address ^ other.address) >> (BITS - prefixBits) == 0;
    }
}
