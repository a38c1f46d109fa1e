package dev.cairn.transaction;

import dev.cairn.proto.Caller;
import dev.cairn.proto.FileLock;
import dev.cairn.proto.LockUse;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.TreeMap;

/// Which bytes of files are locked by programs, and by whom: the server's of all mounts, and each mount's own, for the next server.
/// An owner has at most one lock on a byte. fcntl(2) and flock(2) do not see each other's.
public final class FileLocks {
    private final TreeMap<Long, List<FileLock>> files = new TreeMap<>();

    /// Locks of others that keep `wanted` from being taken.
    public List<FileLock> inTheWay(FileLock wanted) {
        return files.getOrDefault(wanted.getIno(), List.of()).stream().filter(held -> held.getFlock() == wanted.getFlock()
                && !ofOneOwner(held, wanted) && overlap(held, wanted) && (held.getWrite() || wanted.getWrite())).toList();
    }

    /// Replaces what the owner has on these bytes.
    public void lock(FileLock lock) {
        unlock(lock);
        files.computeIfAbsent(lock.getIno(), _ -> new ArrayList<>()).add(lock);
    }

    /// The owner has nothing on these bytes any more.
    public void unlock(FileLock range) {
        var held = files.get(range.getIno());
        if (held == null) return;
        var left = new ArrayList<FileLock>();
        for (var lock : held) {
            if (!ofOneOwner(lock, range) || !overlap(lock, range)) {
                left.add(lock);
                continue;
            }
            if (lock.getFirst() < range.getFirst()) left.add(lock.toBuilder().setLast(range.getFirst() - 1).build());
            if (lock.getLast() > range.getLast()) left.add(lock.toBuilder().setFirst(range.getLast() + 1).build());
        }
        if (left.isEmpty()) files.remove(range.getIno());
        else files.put(range.getIno(), left);
    }

    /// The mount is gone, and its programs with it.
    public void drop(long rid) {
        files.values().forEach(held -> held.removeIf(lock -> lock.getRid() == rid));
        files.values().removeIf(List::isEmpty);
    }

    public List<FileLock> of(long ino) {
        return Collections.unmodifiableList(files.getOrDefault(ino, List.of()));
    }

    public List<FileLock> all() {
        return files.values().stream().flatMap(List::stream).toList();
    }

    /// The lock for `cairn top`.
    public static LockUse.Builder use(FileLock lock) {
        return LockUse.newBuilder().setIno(lock.getIno()).setCaller(Caller.newBuilder().setPid(lock.getPid())).setFlock(lock.getFlock())
                .setWrite(lock.getWrite()).setFirst(lock.getFirst()).setLast(lock.getLast());
    }

    public static boolean ofOneOwner(FileLock a, FileLock b) {
        return a.getOwner() == b.getOwner() && a.getRid() == b.getRid() && a.getFlock() == b.getFlock();
    }

    private static boolean overlap(FileLock a, FileLock b) {
        return a.getFirst() <= b.getLast() && b.getFirst() <= a.getLast();
    }
}
