package dev.cairn.text;

/// Numbers on the command line: decimal, or hexadecimal after `0x`.
public final class Numbers {
    private Numbers() {}

    /// Up to 2^64 - 1.
    ///
    /// @throws NumberFormatException for anything else
    public static long unsigned(String text) {
        return text.regionMatches(true, 0, "0x", 0, 2) ? Long.parseUnsignedLong(text.substring(2), 16) : Long.parseUnsignedLong(text);
    }

    /// As [#unsigned], or a negative decimal number.
    public static long any(String text) {
        return text.startsWith("-") ? Long.parseLong(text) : unsigned(text);
    }
}
