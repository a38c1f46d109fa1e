package dev.cairn.transaction.state;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.NullMarked;

/// Remembers for which locks the listing of a directory has waited long, so that the mount next asks for them together with the
/// directory's lock. The machines that write there then commit in parallel. No clock, no I/O.
///
/// A hint serves once. So a listing costs each writer at most one needless commit.
@NullMarked
public final class LockAhead {
    /// For one operation.
    static final int LOCKS_MAX = 32;
    /// Then all are forgotten.
    private static final int DIRECTORIES_MAX = 256;

    private final Map<Long, Set<Long>> byDirectoryLock = new HashMap<>();

    void remember(long directoryLockId, long lockId) {
        if (byDirectoryLock.size() > DIRECTORIES_MAX) {
            byDirectoryLock.clear();
        }
        var ids = byDirectoryLock.computeIfAbsent(directoryLockId, _ -> new TreeSet<>());
        if (ids.size() < LOCKS_MAX) {
            ids.add(lockId);
        }
    }

    public Set<Long> take(long directoryLockId) {
        var ids = byDirectoryLock.remove(directoryLockId);
        return ids == null ? Set.of() : ids;
    }
}
