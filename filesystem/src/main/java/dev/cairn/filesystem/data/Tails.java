package dev.cairn.filesystem.data;

import java.util.LinkedHashMap;
import java.util.SequencedMap;
import org.jspecify.annotations.NullMarked;
import org.jspecify.annotations.Nullable;

/// Knows the last blocks of the files to which a mount has lately appended, and which of those files are synced after each append.
/// Such an append then takes one round trip to the disks: `docs/design/integrity.md` has the reasons. Safe for many threads.
@NullMarked
public final class Tails {
    /// Each takes up to a block of the heap.
    private static final int FILES_MAX = 256;

    /// @param bytes    the written part of the file's last block, if that is not full
    /// @param appends  since the file's last fsync, counted up to 2
    /// @param isSynced whether that fsync has followed exactly one append
    private record Tail(Object tenure, long dataVersion, byte @Nullable [] bytes, int appends, boolean isSynced) {}

    /// By inode number. The file with the latest append is at the end.
    private final SequencedMap<Long, Tail> tails = new LinkedHashMap<>();

    /// Tells a planned write what is known, before [DataIo#write].
    public void recall(DataPlan plan) {
        var tail = plan.continuesLastBlock() ? find(plan.ino) : null;
        if (tail != null) {
            plan.knownTail = tail.tenure.equals(plan.tenure) && tail.dataVersion == plan.dataVersion ? tail.bytes : null;
            plan.isSyncExpected = tail.isSynced && tail.appends == 0;
        }
    }

    private synchronized @Nullable Tail find(long ino) {
        return tails.get(ino);
    }

    /// The write is a part of its file now.
    public void finished(DataPlan plan) {
        if (plan.continuesLastBlock() && plan.tenure != null) {
            put(plan);
        }
    }

    private synchronized void put(DataPlan plan) {
        var before = tails.get(plan.ino);
        // If another write has finished since the plan, the file is past this version, and no plan will match it.
        tails.putLast(plan.ino, new Tail(plan.tenure, plan.dataVersion + 1, plan.writtenTail,
                before == null || before.appends == 0 ? 1 : 2, before != null && before.isSynced));
        if (tails.size() > FILES_MAX) {
            tails.pollFirstEntry();
        }
    }

    /// A program has called fsync.
    public synchronized void synced(long ino) {
        tails.computeIfPresent(ino, (_, tail) ->
                tail.appends == 0 ? tail : new Tail(tail.tenure, tail.dataVersion, tail.bytes, 0, tail.appends == 1));
    }
}
