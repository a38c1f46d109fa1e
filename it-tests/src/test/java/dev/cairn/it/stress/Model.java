package dev.cairn.it.stress;

import java.util.Arrays;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/// What the directory `tree` must hold: live, or in a snapshot.
final class Model {
    static final List<String> DIRECTORIES = List.of("a", "b", "c");

    /// One inode.
    static final class File {
        /// A change replaces the array, so copies of the model can share it.
        byte[] bytes = new byte[0];
        int mode = 0644;
        /// The value of `user.note`, or null.
        byte[] note;
        boolean retained;
        /// Some blocks may be offline.
        boolean released;
        /// The hash code of the contents at each data_version that has been shown.
        final Map<Long, Integer> versions = new HashMap<>();

        /// The contents as they are after a write of `data`.
        byte[] with(int offset, byte[] data) {
            if (data.length == 0) return bytes;
            var changed = Arrays.copyOf(bytes, Math.max(bytes.length, offset + data.length));
            System.arraycopy(data, 0, changed, offset, data.length);
            return changed;
        }

        private File copy() {
            var copy = new File();
            copy.bytes = bytes;
            copy.mode = mode;
            copy.note = note;
            copy.released = released;
            return copy;
        }
    }

    /// By path, such as `a/f12`. Hard links share their file.
    final NavigableMap<String, File> files = new TreeMap<>();

    Model copy() {
        var copy = new Model();
        var copies = new IdentityHashMap<File, File>();
        files.forEach((name, file) -> copy.files.put(name, copies.computeIfAbsent(file, File::copy)));
        return copy;
    }

    List<String> namesIn(String directory) {
        return files.keySet().stream().filter(name -> name.startsWith(directory + "/")).toList();
    }

    int links(File file) {
        return (int) files.values().stream().filter(file::equals).count();
    }
}
