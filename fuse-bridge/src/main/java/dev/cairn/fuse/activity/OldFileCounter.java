package dev.cairn.fuse.activity;

import dev.cairn.filesystem.Inode;
import dev.cairn.proto.Caller;
import dev.cairn.proto.OldFileRule;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntFunction;
import java.util.function.LongSupplier;
import org.agrona.collections.LongArrayList;
import org.jspecify.annotations.NullMarked;

/// Counts for each user the old files that are overwritten, truncated or deleted. Its tables have fixed bounds, and stay empty while the
/// guard of snapshots is off. docs/design/guard.md has the design. Safe for all threads.
///
/// A file is judged when a program gets hold of it, and counted when it loses bytes that it had then. So an append does not count, and
/// does not hide a later overwrite either.
@NullMarked
public final class OldFileCounter {
    static final int WATCHED_FILES_MAX = 1 << 16;
    static final int LISTED_FILES_MAX = 1 << 16;
    static final int USERS_MAX = 1 << 14;
    /// After that, the snapshot that was the newest at the judgement is no longer the last one from before the change.
    private static final Duration WATCHED_FOR = Duration.ofHours(1);

    private record Watched(long bytes, int snapshotNr, int tid, int uid, long sinceNanos) {}

    /// What one user has changed since the last report.
    static final class Batch {
        final Caller caller;
        final LongArrayList inos = new LongArrayList();
        long files;
        int snapshotNr = Integer.MAX_VALUE;

        Batch(Caller caller) {
            this.caller = caller;
        }
    }

    private final IntFunction<Caller> identify;
    private final LongSupplier nanos;
    private final Runnable counted;
    private final Map<Long, Watched> watched = new ConcurrentHashMap<>();
    // Guarded by this.
    private Map<Integer, Batch> byUid = new HashMap<>();
    private int listedFiles;

    /// @param counted runs after each file that is counted
    OldFileCounter(IntFunction<Caller> identify, LongSupplier nanos, Runnable counted) {
        this.identify = identify;
        this.nanos = nanos;
        this.counted = counted;
    }

    /// Judges a file that a thread is about to open for writing, truncate or delete. A repeat is harmless.
    public void watch(OldFileRule rule, Inode file, int tid, int uid) {
        if (rule.getSeq() != 0 && file.dataSeq <= rule.getSeq() && file.mtimeSec < rule.getBeforeSeconds() && file.isRegular()
                && file.size > 0) {
            if (watched.size() >= WATCHED_FILES_MAX) {
                watched.clear();
            }
            watched.put(file.ino, new Watched(file.size, rule.getSnapshotNr(), tid, uid, nanos.getAsLong()));
        }
    }

    /// The file loses bytes from this offset on.
    ///
    /// @param tid 0 for the write-back of a mapping, which is blamed on whoever has opened the file
    public void changed(long ino, long offset, int tid, int uid) {
        var file = watched.isEmpty() ? null : watched.get(ino);
        if (file != null && offset < file.bytes && watched.remove(ino, file)
                && nanos.getAsLong() - file.sinceNanos < WATCHED_FOR.toNanos()) {
            count(ino, file.snapshotNr, tid == 0 ? file.tid : tid, tid == 0 ? file.uid : uid);
            counted.run();
        }
    }

    private synchronized void count(long ino, int snapshotNr, int tid, int uid) {
        // The program may have ended by the time of the report.
        var batch = byUid.size() < USERS_MAX ? byUid.computeIfAbsent(uid, _ -> new Batch(identify.apply(tid))) : byUid.get(uid);
        if (batch != null) {
            batch.files++;
            batch.snapshotNr = Math.min(batch.snapshotNr, snapshotNr);
            if (listedFiles < LISTED_FILES_MAX) {
                listedFiles++;
                batch.inos.add(ino);
            }
        }
    }

    /// By uid.
    synchronized Map<Integer, Batch> take() {
        var taken = byUid;
        byUid = new HashMap<>();
        listedFiles = 0;
        return taken;
    }

    int watchedFiles() {
        return watched.size();
    }
}
