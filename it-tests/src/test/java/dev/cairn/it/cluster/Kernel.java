package dev.cairn.it.cluster;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;

/// What a machine's kernel knows of its mount. The next incarnation of the machine begins with nothing.
final class Kernel {
    /// How often each inode was given to it, as `KnownInodes` counts, and which of them have lost their last name.
    private final TreeMap<Long, Integer> known = new TreeMap<>();
    final TreeSet<Long> unlinked = new TreeSet<>();
    /// Known when a mount was given up: these may never have been committed, or have been deleted since.
    final TreeSet<Long> unprotected = new TreeSet<>();
    final List<Long> directories = new ArrayList<>(), files = new ArrayList<>();
    final Map<Long, String> attributes = new HashMap<>();
    /// The read or write under way of an inode, for which it has pages locked.
    final Map<Long, Object> pagesLocked = new HashMap<>();

    boolean knows(long ino) {
        return known.containsKey(ino);
    }

    List<Long> all() {
        return new ArrayList<>(known.keySet());
    }

    void given(long ino, boolean directory) {
        if (known.merge(ino, 1, Integer::sum) == 1) (directory ? directories : files).add(ino);
    }

    /// @return whether nobody uses it any more, and nobody ever will
    boolean forget(long ino) {
        if (known.merge(ino, -1, Integer::sum) > 0) return false;
        known.remove(ino);
        directories.remove(ino);
        files.remove(ino);
        attributes.remove(ino);
        return unlinked.remove(ino);
    }
}
