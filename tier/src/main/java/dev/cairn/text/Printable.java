package dev.cairn.text;

import java.util.stream.Collectors;

/// Makes any text safe for one line of a log or a terminal. A file's name can have line breaks and escape sequences, with which it
/// could forge lines or command the reader's terminal.
public final class Printable {
    /// [dev.cairn.linux.FileNames] keeps a byte that is not UTF-8 as a surrogate, this far above its value.
    private static final int RAW_BYTES = 0xdc00;
    private static final int ASCII_END = 0x80;

    private Printable() {}

    /// Line breaks and tabs become `\n`, `\r` and `\t`, and bytes that are not UTF-8 become `\xHH`. Other control characters are written
    /// as in JSON, so printed JSON stays valid.
    public static String of(String text) {
        if (text.codePoints().noneMatch(Printable::isUnsafe)) {
            return text;
        }
        return text.codePoints().mapToObj(c -> isUnsafe(c) ? escape(c) : Character.toString(c)).collect(Collectors.joining());
    }

    private static boolean isUnsafe(int c) {
        if (c < ASCII_END) {
            return Character.isISOControl(c);
        }
        return switch (Character.getType(c)) {
            case Character.CONTROL, Character.SURROGATE, Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR -> true;
            // These reorder the rest of the line.
            default -> (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
        };
    }

    private static String escape(int c) {
        return switch (c) {
            case '\n' -> "\\n";
            case '\r' -> "\\r";
            case '\t' -> "\\t";
            default -> (c & ~0xff) == RAW_BYTES ? "\\x%02x".formatted(c - RAW_BYTES) : "\\" + "u%04x".formatted(c);
        };
    }
}
