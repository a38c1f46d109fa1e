package dev.cairn.transaction;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.NullMarked;

/// The directory of an alarm about mass changes. It is a path from the volume's root, which begins with a slash.
@NullMarked
public final class ChangedPaths {
    public static final String ROOT = "/";
    private static final int BYTES_MAX = 400;
    /// The decoder puts U+FFFD in place of bytes that are not UTF-8.
    private static final Pattern PRINTABLE_NAME = Pattern.compile("(?![.][.]?$)[^\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}\\x{FFFD}]+");

    private ChangedPaths() {}

    /// The deepest directory that has both.
    public static String common(String one, String other) {
        var first = names(one);
        var second = names(other);
        int depth = 0;
        while (depth < Math.min(first.size(), second.size()) && first.get(depth).equals(second.get(depth))) {
            depth++;
        }
        return ROOT + String.join("/", first.subList(0, depth));
    }

    /// The deepest directory above this one, or this one itself, whose path is short and can stand in a mail.
    public static String printable(String path) {
        var printable = new StringBuilder();
        for (var name : names(path)) {
            if (!PRINTABLE_NAME.matcher(name).matches() || (printable + "/" + name).getBytes(StandardCharsets.UTF_8).length > BYTES_MAX) {
                break;
            }
            printable.append('/').append(name);
        }
        return printable.isEmpty() ? ROOT : printable.toString();
    }

    private static List<String> names(String path) {
        return Stream.of(path.split("/", -1)).filter(name -> !name.isEmpty()).toList();
    }
}
