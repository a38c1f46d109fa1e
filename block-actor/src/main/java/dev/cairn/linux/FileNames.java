package dev.cairn.linux;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.stream.Collectors;

/// Converts file names between bytes, strings and paths without loss.
///
/// A name is any bytes. In a string, a byte that is not UTF-8 becomes the lone surrogate U+DC00 + byte, as in Python's
/// "surrogateescape". A [Path] keeps the bytes themselves, but only its URI gives access to them.
public final class FileNames {
    private static final int ESCAPE = 0xdc00;
    private static final char REPLACEMENT = 0xfffd;
    private static final String PLAIN_IN_SHELL = "/._-+:,@%";
    private static final Path ROOT = Path.of("/");
    /// `toUri` calls stat. Below this path that fails at once, and touches no mount.
    private static final Path NOWHERE = Path.of("/dev/null");

    private FileNames() {}

    /// Whether the JVM may have lost bytes when it decoded this.
    public static boolean isLossy(String decoded) {
        return decoded.indexOf(REPLACEMENT) >= 0;
    }

    public static String text(byte[] bytes) {
        var plain = new String(bytes, UTF_8);
        if (!isLossy(plain)) {
            return plain;
        }
        var in = ByteBuffer.wrap(bytes);
        var out = CharBuffer.allocate(bytes.length);
        var decoder = UTF_8.newDecoder();
        while (decoder.decode(in, out, true).isError()) {
            out.put((char) (ESCAPE + (in.get() & 0xff)));
        }
        return out.flip().toString();
    }

    public static String text(Path path) {
        if (!isLossy(path.toString())) {
            return path.toString();
        }
        var uri = NOWHERE.resolve(path.subpath(0, path.getNameCount())).toUri().getRawPath();
        var bytes = new ByteArrayOutputStream();
        int at = NOWHERE.toString().length() + (path.isAbsolute() ? 0 : 1);
        while (at < uri.length()) {
            boolean escaped = uri.charAt(at) == '%';
            bytes.write(escaped ? HexFormat.fromHexDigits(uri, at + 1, at + 3) : uri.charAt(at));
            at += escaped ? 3 : 1;
        }
        return text(bytes.toByteArray());
    }

    /// Whether the text stands for bytes that are not UTF-8.
    public static boolean hasEscapes(String text) {
        return !isAscii(text) && text.codePoints().anyMatch(FileNames::isEscape);
    }

    public static byte[] bytes(String text) {
        if (!hasEscapes(text)) {
            return text.getBytes(UTF_8);
        }
        var bytes = new ByteArrayOutputStream();
        text.codePoints().forEach(c -> bytes.writeBytes(isEscape(c) ? new byte[] {(byte) c} : Character.toString(c).getBytes(UTF_8)));
        return bytes.toByteArray();
    }

    public static byte[] bytes(Path path) {
        return bytes(text(path));
    }

    public static Path path(String text) {
        if (isAscii(text)) {
            return Path.of(text);
        }
        var path = text.startsWith("/") ? ROOT : Path.of("");
        for (var name : text.split("/", -1)) {
            if (!name.isEmpty()) {
                path = path.resolve(Path.of(URI.create("file:///" + HexFormat.of().withPrefix("%").formatHex(bytes(name)))).getFileName());
            }
        }
        return path;
    }

    public static Path path(byte[] bytes) {
        return path(text(bytes));
    }

    /// Makes one word for the shell, with backslashes instead of quotes.
    public static String shellWord(String text) {
        return text.codePoints().mapToObj(FileNames::quoted).collect(Collectors.joining());
    }

    private static String quoted(int codePoint) {
        var text = Character.toString(codePoint);
        if (Character.isLetterOrDigit(codePoint) || PLAIN_IN_SHELL.contains(text)) {
            return text;
        }
        if (codePoint >= ' ' && codePoint <= '~') {
            return "\\" + text;
        }
        return "$'" + HexFormat.of().withPrefix("\\x").formatHex(bytes(text)) + "'";
    }

    /// Walks of a tree call this several times for each name, where a stream shows in the profile.
    private static boolean isAscii(String text) {
        for (int at = 0; at < text.length(); at++) {
            if (text.charAt(at) >= 0x80) {
                return false;
            }
        }
        return true;
    }

    private static boolean isEscape(int codePoint) {
        return codePoint >= ESCAPE + 0x80 && codePoint <= ESCAPE + 0xff;
    }
}
