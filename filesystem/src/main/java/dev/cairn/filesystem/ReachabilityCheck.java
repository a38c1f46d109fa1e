package dev.cairn.filesystem;

import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.NullMarked;

/// Finds directories that are each other's ancestors. Their items all agree, but no path from the root leads to them.
@NullMarked
final class ReachabilityCheck {
    /// Directories that are remembered as reached from the root: some 50 bytes each.
    private static final int REACHED_MAX = 200_000;

    private final KnownItems items;
    private final CheckProblems problems;
    private final Set<Long> reached = new HashSet<>();
    private final Set<Long> unreached = new HashSet<>();

    ReachabilityCheck(KnownItems items, CheckProblems problems) {
        this.items = items;
        this.problems = problems;
    }

    /// Goes up from a directory. A parent that is missing is not said here: its names have said so.
    void goUp(long from) {
        var way = new LinkedHashSet<Long>();
        for (long dir = from; dir != Inode.ROOT_INO && !reached.contains(dir); dir = Directories.parent(items, dir)) {
            if (dir == 0 || unreached.contains(dir)) {
                if (unreached.size() < REACHED_MAX) unreached.addAll(way);
                return;
            }
            if (!way.add(dir)) {
                problems.add("directory %d is not below the root: the way up from it comes back to it, by %d directories", dir,
                        way.size() - List.copyOf(way).indexOf(dir));
                problems.findings.cycle(dir);
                unreached.addAll(way);
                return;
            }
        }
        if (reached.size() + way.size() > REACHED_MAX) reached.clear();
        if (way.size() <= REACHED_MAX) reached.addAll(way);
    }
}
