package dev.cairn.trees.tree;

import com.google.protobuf.ByteString;
import dev.cairn.linux.FileNames;
import dev.cairn.text.Printable;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Paths below the top of a tree, as texts of [FileNames]. The top's own path is empty.
@NullMarked
public final class TreePaths {
    /// Depth first: a directory is followed at once by all that is below it.
    public static final Comparator<String> ORDER = Comparator.comparing(TreePaths::sortKey);

    private TreePaths() {}

    static String sortKey(String path) {
        return path.replace('/', '\0');
    }

    static String ofSortKey(String key) {
        return key.replace('\0', '/');
    }

    public static String text(ByteString path) {
        return FileNames.text(path.toByteArray());
    }

    public static ByteString bytes(String path) {
        return ByteString.copyFrom(FileNames.bytes(path));
    }

    public static String join(String dir, String below) {
        return dir.isEmpty() || below.isEmpty() ? dir + below : dir + "/" + below;
    }

    public static String parent(String path) {
        return path.substring(0, Math.max(0, path.lastIndexOf('/')));
    }

    public static String name(String path) {
        return path.substring(path.lastIndexOf('/') + 1);
    }

    public static List<String> names(String path) {
        return path.isEmpty() ? List.of() : List.of(path.split("/", -1));
    }

    /// Returns the way from `dir` to `path`, or null if `path` is elsewhere.
    public static @Nullable String relative(String dir, String path) {
        if (dir.isEmpty() || dir.equals(path)) {
            return path.substring(dir.length());
        }
        return path.startsWith(dir + "/") ? path.substring(dir.length() + 1) : null;
    }

    /// For messages.
    public static String shown(String path) {
        return path.isEmpty() ? "." : Printable.of(path.replace("\\", "\\\\"));
    }
}
