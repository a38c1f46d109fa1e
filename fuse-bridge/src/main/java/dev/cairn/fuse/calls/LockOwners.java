package dev.cairn.fuse.calls;

import dev.cairn.proto.FileLock;
import dev.cairn.proto.SavedMount;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/// Decides which locks end when a file is closed. Not thread-safe.
///
/// The kernel does not say whether a lock belongs to a process (F_SETLK) or to an open file (F_OFD_SETLK). FLUSH names the process,
/// so an owner that is left at the RELEASE of its handle is an open file.
final class LockOwners {
    /// `span` covers every byte that its owner has locked through `handle`.
    private record Use(long handle, FileLock span) {
        boolean isOf(long owner, boolean flock) {
            return span.getOwner() == owner && span.getFlock() == flock;
        }
    }

    private final Map<Long, List<Use>> files = new HashMap<>();

    void locks(long handle, FileLock lock) {
        var uses = files.computeIfAbsent(lock.getIno(), _ -> new ArrayList<>());
        for (int i = 0; i < uses.size(); i++) {
            var use = uses.get(i);
            if (use.handle == handle && use.isOf(lock.getOwner(), lock.getFlock())) {
                long first = Math.min(lock.getFirst(), use.span.getFirst());
                uses.set(i, new Use(handle, range(lock, first, Math.max(lock.getLast(), use.span.getLast()))));
                return;
            }
        }
        uses.add(new Use(handle, lock));
    }

    /// The handles through which this lock may have been taken.
    List<Long> handles(FileLock lock) {
        return files.getOrDefault(lock.getIno(), List.of()).stream()
                .filter(use -> use.isOf(lock.getOwner(), lock.getFlock()))
                .filter(use -> use.span.getFirst() <= lock.getLast() && lock.getFirst() <= use.span.getLast()).map(Use::handle).toList();
    }

    /// The handles through which any lock on the file may have been taken.
    List<Long> handles(long ino) {
        return files.getOrDefault(ino, List.of()).stream().map(Use::handle).toList();
    }

    /// A process closes a descriptor. Returns the ranges to unlock.
    List<FileLock> flushed(long ino, long owner) {
        var uses = files.get(ino);
        if (uses == null || !uses.removeIf(use -> use.isOf(owner, false))) {
            return List.of();
        }
        files.remove(ino, List.of());
        return List.of(FileLock.newBuilder().setIno(ino).setOwner(owner).setLast(Long.MAX_VALUE).build());
    }

    /// The last descriptor of an open file is closed. Returns the ranges to unlock.
    List<FileLock> released(long ino, long handle) {
        var uses = files.get(ino);
        if (uses == null) {
            return List.of();
        }
        var ended = uses.stream().filter(use -> use.handle == handle).map(Use::span).toList();
        uses.removeIf(use -> use.handle == handle);
        files.remove(ino, List.of());
        // The owner is the open file's address, and close(2) does not wait for RELEASE: a newer file may be the same owner already.
        for (var use : uses) {
            ended = without(ended, use);
        }
        return ended;
    }

    private static List<FileLock> without(List<FileLock> ranges, Use kept) {
        var left = new ArrayList<FileLock>();
        for (var lock : ranges) {
            if (!kept.isOf(lock.getOwner(), lock.getFlock())) {
                left.add(lock);
                continue;
            }
            if (lock.getFirst() < kept.span.getFirst()) {
                left.add(range(lock, lock.getFirst(), Math.min(lock.getLast(), kept.span.getFirst() - 1)));
            }
            if (lock.getLast() > kept.span.getLast()) {
                left.add(range(lock, Math.max(lock.getFirst(), kept.span.getLast() + 1), lock.getLast()));
            }
        }
        return left;
    }

    private static FileLock range(FileLock lock, long first, long last) {
        return lock.toBuilder().setFirst(first).setLast(last).build();
    }

    void save(SavedMount.Builder saved) {
        files.values().forEach(uses -> uses.forEach(use -> saved.addLockUsesBuilder().setHandle(use.handle).setSpan(use.span)));
    }
}
